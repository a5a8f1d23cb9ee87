package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect/v2"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/storage"
	"golang.org/x/time/rate"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/rpc"
)

// The limits on the readings that one machine may send.
const (
	sampleRate  = 100       // samples per second
	sampleBurst = 1_000_000 // samples; a full outbox
	entryCost   = 10        // samples that are charged for each entry, on top of its own
	// maxSeries is the number of series that may be in use at once. A series is in use for
	// seriesIdleTimeout after its last sample, which is about how long the tsdb keeps it in memory.
	maxSeries         = 1000
	seriesIdleTimeout = 3 * hour
	// A machine may change its stream streamBurst times at once, and then once per streamInterval.
	streamBurst    = 20
	streamInterval = 10 * time.Minute

	// entriesPerCommit is small because each series in the tsdb permanently keeps 8 bytes for each
	// sample of its largest commit.
	entriesPerCommit = 4
)

var errFlood = errors.New("this machine sends more samples than a controller takes")

// laneState tracks the deliveries from one lane of a machine's outbox: its readings or its polls.
type laneState struct {
	ledgerOwner                  string // the node label of the lane's ledger
	machine                      string
	sampleLimiter, streamLimiter *rate.Limiter
	seriesLimiter                *rate.Limiter // nil except in a lane of polls
	complaint                    atomic.Pointer[complaint]

	// mu guards the following. It is held from reading the ledger to writing it.
	mu           sync.Mutex
	stream       string // the run of sequence numbers in use; empty until the ledger has been read
	sequence     uint64 // the sequence number of the newest entry
	lastTime     int64  // the time of the newest reading
	filledTo     int64  // the time up to which readings were copied from other controllers
	readingCount uint64 // numbers the readings, to tell which series the previous one had
	series       map[seriesKey]*seriesUse
}

// seriesKey identifies one of a machine's series by its metric name and the value of its one label.
type seriesKey struct{ name, labelValue string }

// seriesUse records when a machine last reported a series.
type seriesUse struct {
	ref         storage.SeriesRef
	lastArrival int64
	lastReading uint64 // the readingCount of the last reading that had this series
}

func (s *Store) readingLane(id string) *laneState {
	return s.ensureLane(id, id, func(lane *laneState) { lane.sampleLimiter = rate.NewLimiter(sampleRate, sampleBurst) })
}

// ensureLane returns the lane with the given ledger. If there is none, it creates one and passes it
// to setLimits.
func (s *Store) ensureLane(ledgerOwner, machine string, setLimits func(*laneState)) *laneState {
	s.lanesMu.Lock()
	defer s.lanesMu.Unlock()
	if s.lanes[ledgerOwner] == nil {
		s.lanes[ledgerOwner] = &laneState{
			ledgerOwner: ledgerOwner, machine: machine, series: map[seriesKey]*seriesUse{}, streamLimiter: rate.NewLimiter(rate.Every(streamInterval), streamBurst),
		}
		setLimits(s.lanes[ledgerOwner])
	}
	return s.lanes[ledgerOwner]
}

// Deliver stores the new readings or polls of a batch. Entries that are malformed
// or past the retention are acknowledged and dropped, so that they block no others.
func (s *Store) Deliver(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	now := s.now()
	laneOf := s.readingLane
	if batch.GetLane() == string(fleet.PolledSamples) {
		laneOf = s.pollLane
	} else if batch.GetLane() != string(fleet.Samples) {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "upgrade the controller", "lane %.40q holds no samples", batch.GetLane())
	}
	if !s.view.Load().mayDeliver(batch.GetNode()) {
		return nil, rpc.Refuse(connect.CodeUnavailable, "again in a moment", "the controller does not expect samples from this machine yet")
	}

	lane := laneOf(batch.GetNode())
	lane.mu.Lock()
	defer lane.mu.Unlock()
	switch err := s.deliverBatch(ctx, lane, batch, now); {
	case errors.Is(err, errFlood):
		lane.complaint.Store(&complaint{now, "sends too many samples and is being slowed down"})
		return nil, rpc.Refuse(connect.CodeResourceExhausted, "again later", "%w", err)
	case err != nil:
		return nil, rpc.Refuse(connect.CodeUnavailable, "warren status, on the controller", "%w", err)
	}
	return &fleetv1.Receipt{Sequence: lane.sequence}, nil
}

// deliverBatch stores the new entries of a batch. The caller holds lane.mu.
func (s *Store) deliverBatch(ctx context.Context, lane *laneState, batch *fleetv1.Batch, now int64) error {
	// If the lane is not at the batch's stream, read that stream's position from the ledger. An
	// empty lane.stream means only that the ledger has not been read, so it does not count as a
	// change of stream.
	if stream := strconv.FormatUint(batch.GetStream(), 16); stream != lane.stream {
		if lane.stream != "" && !lane.streamLimiter.AllowN(time.UnixMilli(now), 1) {
			return errFlood
		}
		if err := s.resumeStream(ctx, lane, stream, now); err != nil {
			return err
		}
	}

	entries := batch.GetEntries()
	if len(entries) == 0 {
		return nil
	}
	if err := s.checkWritable(deliveryReserve); err != nil {
		return err
	}
	if batch.GetLane() == string(fleet.PolledSamples) {
		return s.deliverPolls(ctx, lane, entries, now)
	}

	// Find the readings of this batch that may already have been copied from another controller.
	d := delivery{laneState: lane, now: now, maxAge: uint64(now - s.retentionHorizon())}
	if from := now - int64(min(entries[0].GetAgeMs(), d.maxAge)) - timestampSlack; from <= lane.filledTo {
		stored, err := s.storedSequences(ctx, lane.ledgerOwner, from, lane.filledTo)
		if err != nil {
			return err
		}
		d.copied = stored[lane.stream]
	}

	// Forget the series that are out of use.
	maps.DeleteFunc(lane.series, func(_ seriesKey, u *seriesUse) bool {
		return u.lastReading != lane.readingCount && now-u.lastArrival > seriesIdleTimeout
	})

	for group := range slices.Chunk(entries, entriesPerCommit) {
		if err := s.withTransaction(ctx, deliveryReserve, func(tx *transaction) error { return d.addEntries(tx, group) }); err != nil {
			lane.stream = "" // the lane is ahead of its ledger, so read the ledger again
			return err
		}
		if d.flooded {
			return errFlood
		}
	}
	return nil
}

// resumeStream restores a lane from the tsdb: the highest sequence number of the stream, and the
// series of the machine's newest reading.
func (s *Store) resumeStream(ctx context.Context, lane *laneState, stream string, now int64) error {
	lane.stream = ""
	lane.sequence = 0
	lane.lastTime = 0

	var newest int64
	// Search the last hour first, and the whole retention period only if that finds nothing.
	for _, from := range []int64{now - hour, s.retentionHorizon()} {
		err := s.scanSeries(ctx, from, math.MaxInt64, selectLedger(lane.ledgerOwner), func(r sampleRun) error {
			last := r.samples[len(r.samples)-1].Timestamp
			newest = max(newest, last)
			if r.labels.Get(streamLabel) == stream {
				lane.lastTime = last
				for _, p := range r.samples {
					lane.sequence = max(lane.sequence, sequenceOf(p))
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		if lane.sequence != 0 {
			break
		}
	}

	// Remember the series of the newest reading, so that the next reading can mark the missing ones
	// stale.
	lane.readingCount++
	err := s.scanSeries(ctx, newest, newest, selectDelivered(lane.ledgerOwner), func(r sampleRun) error {
		if m, ok := series.Lookup(r.metricName()); ok && !value.IsStaleNaN(r.samples[0].Value) {
			lane.series[seriesKey{m.Name, r.labels.Get(m.Label)}] = &seriesUse{lastArrival: now, lastReading: lane.readingCount}
		}
		return nil
	})
	if err == nil {
		lane.stream = stream
	}
	return err
}

// delivery stores one batch of readings in the tsdb.
type delivery struct {
	*laneState
	now int64
	// maxAge is the age, in milliseconds, above which an entry is past the retention.
	maxAge uint64
	copied spanSet // the sequence numbers already copied from another controller
	// flooded is set when the machine has exceeded its rate limit.
	flooded bool
}

// addEntries appends the entries that are new. At the rate limit it stops and sets d.flooded.
func (d *delivery) addEntries(tx *transaction, entries []*fleetv1.Entry) error {
	for _, e := range entries {
		if e.GetSequence() <= d.sequence {
			continue
		}

		samples, err := series.Decode(e.GetBody())
		if !d.sampleLimiter.AllowN(time.UnixMilli(d.now), entryCost+len(samples)) {
			d.flooded = true
			return nil
		}

		d.sequence = e.GetSequence()
		switch {
		case err != nil:
			d.complaint.Store(&complaint{d.now, "sent a reading that was dropped: " + err.Error()})
		// A reading that is past the retention is dropped.
		case e.GetAgeMs() > d.maxAge:
		default:
			if err := d.addReading(tx, samples, d.now-int64(e.GetAgeMs())); err != nil {
				return err
			}
		}
	}
	return nil
}

// addReading appends a reading's samples and its ledger sample, and marks stale the series that
// only the previous reading had. If the reading was already copied, it only notes which series are
// in use.
func (d *delivery) addReading(tx *transaction, samples []fleet.Sample, takenAt int64) error {
	d.lastTime = keepInOrder(d.lastTime, takenAt, d.now)
	d.readingCount++
	isStored := d.copied.contains(d.sequence)

	for _, sample := range samples {
		// The machine's clock is stored as an offset from this controller's clock.
		if sample.Name == series.Time {
			offset := sample.Value - float64(takenAt)/float64(second)
			sample = fleet.Sample{Name: series.ClockOffset, Value: math.Round(offset*100) / 100}
		}
		key := seriesKey{sample.Name, sample.LabelValue}
		if use := d.trackSeries(key); use != nil && !isStored {
			if err := d.appendSample(tx, key, use, sample.Value); err != nil {
				return err
			}
		}
	}
	if isStored {
		return nil
	}

	for key, use := range d.series {
		if use.lastReading == d.readingCount-1 {
			if err := d.appendSample(tx, key, use, staleMarker()); err != nil {
				return err
			}
		}
	}
	return d.appendLedger(tx)
}

// appendLedger records the lane's sequence number, as the bits of a sample's value.
func (lane *laneState) appendLedger(tx *transaction) error {
	ledger := labels.FromStrings(nameLabel, ledgerName, nodeLabel, lane.ledgerOwner, streamLabel, lane.stream)
	_, err := tx.Append(0, ledger, lane.lastTime, math.Float64frombits(lane.sequence))
	return err
}

// trackSeries records that the current reading has a series. It returns nil if the series is new
// and exceeds maxSeries. A metric without a label is exempt from that limit.
func (d *delivery) trackSeries(key seriesKey) *seriesUse {
	use := d.series[key]
	if use == nil {
		if key.labelValue != "" && len(d.series) >= maxSeries {
			d.complaint.Store(&complaint{d.now, fmt.Sprintf("has more than %d series, so new ones are dropped", maxSeries)})
			return nil
		}
		use = &seriesUse{}
		d.series[key] = use
	}

	use.lastArrival = d.now
	use.lastReading = d.readingCount
	return use
}

func (d *delivery) appendSample(tx *transaction, key seriesKey, use *seriesUse, v float64) (err error) {
	// The cached reference saves building the labels. It works until the series leaves memory.
	if use.ref != 0 {
		if _, err := tx.Append(use.ref, labels.EmptyLabels(), d.lastTime, v); err == nil {
			return nil
		}
	}

	pairs := []string{nameLabel, key.name, nodeLabel, d.ledgerOwner}
	if m, _ := series.Lookup(key.name); m.Label != "" {
		pairs = append(pairs, m.Label, key.labelValue)
	}
	use.ref, err = tx.Append(0, labels.FromStrings(pairs...), d.lastTime, v)
	return err
}
