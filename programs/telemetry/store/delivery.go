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

// What one machine may send.
const (
	sampleRate  = 100       // a second
	sampleBurst = 1_000_000 // a full outbox
	entryCost   = 10        // samples that an entry counts for beside its own
	// maxSeries may be in use at once. A series is in use for seriesMemory after its
	// last sample, which is about how long the tsdb keeps it in memory.
	maxSeries    = 1000
	seriesMemory = 3 * hour
	streamBurst  = 20
	streamEvery  = 10 * time.Minute

	// Each series keeps 8 bytes for good for each sample of its largest commit.
	entriesPerCommit = 4
)

var errFlood = errors.New("this machine sends more samples than a controller takes")

// source is a machine's lane of readings, or of polls.
type source struct {
	id               string // the owner of its ledger
	machine          string
	samples, streams *rate.Limiter
	newSeries        *rate.Limiter // of a poller
	complaint        atomic.Pointer[complaint]

	// mu is held from reading the machine's ledger to writing it.
	mu       sync.Mutex
	stream   string // empty until the ledger has been read
	sequence uint64 // of the newest entry
	last     int64  // the time of the newest reading
	filledTo int64  // the time of the newest reading that came from a controller
	readings uint64 // counts them, to tell which series the previous one had
	series   map[seriesKey]*seriesUse
}

type seriesKey struct{ name, thing string }

type seriesUse struct {
	ref     storage.SeriesRef
	arrived int64
	reading uint64 // the last that had this series
}

func (s *Store) source(id string) *source {
	return s.sourceNamed(id, id, func(src *source) { src.samples = rate.NewLimiter(sampleRate, sampleBurst) })
}

// sourceNamed passes a source that is new to setLimits.
func (s *Store) sourceNamed(id, machine string, setLimits func(*source)) *source {
	s.sourcesMu.Lock()
	defer s.sourcesMu.Unlock()
	if s.sources[id] == nil {
		s.sources[id] = &source{
			id: id, machine: machine, series: map[seriesKey]*seriesUse{}, streams: rate.NewLimiter(rate.Every(streamEvery), streamBurst),
		}
		setLimits(s.sources[id])
	}
	return s.sources[id]
}

// Deliver stores the new readings or polls of a batch. Entries that are malformed
// or past the retention are acknowledged and dropped, so that they block no others.
func (s *Store) Deliver(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	now := s.now()
	sourceOf := s.source
	if batch.GetLane() == string(fleet.PolledSamples) {
		sourceOf = s.poller
	} else if batch.GetLane() != string(fleet.Samples) {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "upgrade the controller", "lane %.40q holds no samples", batch.GetLane())
	}
	if !s.view.Load().has(batch.GetNode()) {
		return nil, rpc.Refuse(connect.CodeUnavailable, "again in a moment", "the controller does not expect samples from this machine yet")
	}
	src := sourceOf(batch.GetNode())
	src.mu.Lock()
	defer src.mu.Unlock()
	switch err := s.deliver(ctx, src, batch, now); {
	case errors.Is(err, errFlood):
		src.complaint.Store(&complaint{now, "sends too many samples and is being slowed down"})
		return nil, rpc.Refuse(connect.CodeResourceExhausted, "again later", "%w", err)
	case err != nil:
		return nil, rpc.Refuse(connect.CodeUnavailable, "warren status, on the controller", "%w", err)
	}
	return &fleetv1.Receipt{Sequence: src.sequence}, nil
}

func (s *Store) deliver(ctx context.Context, src *source, batch *fleetv1.Batch, now int64) error {
	if stream := strconv.FormatUint(batch.GetStream(), 16); stream != src.stream {
		if src.stream != "" && !src.streams.AllowN(time.UnixMilli(now), 1) {
			return errFlood
		}
		if err := s.resume(ctx, src, stream, now); err != nil {
			return err
		}
	}
	entries := batch.GetEntries()
	if len(entries) == 0 {
		return nil
	}
	if err := s.writable(deliveryReserve); err != nil {
		return err
	}
	if batch.GetLane() == string(fleet.PolledSamples) {
		return s.deliverPolls(ctx, src, entries, now)
	}
	d := delivery{source: src, now: now, maxAge: uint64(now - s.horizon())}
	if from := now - int64(min(entries[0].GetAgeMs(), d.maxAge)) - datingSlack; from <= src.filledTo {
		filled, err := s.entries(ctx, src.id, from, src.filledTo)
		if err != nil {
			return err
		}
		d.filled = filled[src.stream]
	}
	maps.DeleteFunc(src.series, func(_ seriesKey, u *seriesUse) bool {
		return u.reading != src.readings && now-u.arrived > seriesMemory
	})
	for some := range slices.Chunk(entries, entriesPerCommit) {
		if err := s.update(ctx, deliveryReserve, func(tx *transaction) error { return d.add(tx, some) }); err != nil {
			src.stream = "" // what it remembers is ahead of the ledger
			return err
		}
		if d.flooded {
			return errFlood
		}
	}
	return nil
}

// resume reads how far a stream has come, and which series the machine had last.
func (s *Store) resume(ctx context.Context, src *source, stream string, now int64) error {
	src.stream = ""
	src.sequence = 0
	src.last = 0
	var newest int64
	for _, from := range []int64{now - hour, s.horizon()} {
		err := s.scan(ctx, from, math.MaxInt64, ledgerOf(src.id), func(r run) error {
			last := r.samples[len(r.samples)-1].Timestamp
			newest = max(newest, last)
			if r.labels.Get(streamLabel) == stream {
				src.last = last
				for _, p := range r.samples {
					src.sequence = max(src.sequence, sequenceOf(p))
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		if src.sequence != 0 {
			break
		}
	}
	src.readings++
	err := s.scan(ctx, newest, newest, readingsOf(src.id), func(r run) error {
		if m, ok := series.Lookup(r.name()); ok && !value.IsStaleNaN(r.samples[0].Value) {
			src.series[seriesKey{m.Name, r.labels.Get(m.Label)}] = &seriesUse{arrived: now, reading: src.readings}
		}
		return nil
	})
	if err == nil {
		src.stream = stream
	}
	return err
}

// delivery is one batch on its way into the tsdb.
type delivery struct {
	*source
	now     int64
	maxAge  uint64
	filled  spans // entries that another controller has brought already
	flooded bool
}

func (d *delivery) add(tx *transaction, entries []*fleetv1.Entry) error {
	for _, e := range entries {
		if e.GetSequence() <= d.sequence {
			continue
		}
		samples, err := series.Decode(e.GetBody())
		if !d.samples.AllowN(time.UnixMilli(d.now), entryCost+len(samples)) {
			d.flooded = true
			return nil
		}
		d.sequence = e.GetSequence()
		switch {
		case err != nil:
			d.complaint.Store(&complaint{d.now, "sent a reading that was dropped: " + err.Error()})
		case e.GetAgeMs() > d.maxAge:
		default:
			if err := d.addReading(tx, samples, d.now-int64(e.GetAgeMs())); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *delivery) addReading(tx *transaction, samples []fleet.Sample, taken int64) error {
	d.last = after(d.last, taken, d.now)
	d.readings++
	held := d.filled.has(d.sequence)
	for _, sample := range samples {
		if sample.Name == series.Time {
			offset := sample.Value - float64(taken)/float64(second)
			sample = fleet.Sample{Name: series.ClockOffset, Value: math.Round(offset*100) / 100}
		}
		key := seriesKey{sample.Name, sample.Thing}
		if use := d.use(key); use != nil && !held {
			if err := d.append(tx, key, use, sample.Value); err != nil {
				return err
			}
		}
	}
	if held {
		return nil
	}
	for key, use := range d.series {
		if use.reading == d.readings-1 {
			if err := d.append(tx, key, use, staleMarker()); err != nil {
				return err
			}
		}
	}
	return d.appendLedger(tx)
}

func (src *source) appendLedger(tx *transaction) error {
	ledger := labels.FromStrings(nameLabel, ledgerName, nodeLabel, src.id, streamLabel, src.stream)
	_, err := tx.Append(0, ledger, src.last, math.Float64frombits(src.sequence))
	return err
}

// use notes that the current reading has a series. It is nil for one too many.
func (d *delivery) use(key seriesKey) *seriesUse {
	use := d.series[key]
	if use == nil {
		if key.thing != "" && len(d.series) >= maxSeries {
			d.complaint.Store(&complaint{d.now, fmt.Sprintf("has more than %d series, so new ones are dropped", maxSeries)})
			return nil
		}
		use = &seriesUse{}
		d.series[key] = use
	}
	use.arrived = d.now
	use.reading = d.readings
	return use
}

func (d *delivery) append(tx *transaction, key seriesKey, use *seriesUse, v float64) (err error) {
	// The reference saves building the labels, until the series leaves memory.
	if use.ref != 0 {
		if _, err := tx.Append(use.ref, labels.EmptyLabels(), d.last, v); err == nil {
			return nil
		}
	}
	pairs := []string{nameLabel, key.name, nodeLabel, d.id}
	if m, _ := series.Lookup(key.name); m.Label != "" {
		pairs = append(pairs, m.Label, key.thing)
	}
	use.ref, err = tx.Append(0, labels.FromStrings(pairs...), d.last, v)
	return err
}
