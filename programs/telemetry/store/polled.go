package store

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"golang.org/x/time/rate"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	report "warren/fleet/source"
)

// The limits on the polls that one poller may send.
const (
	polledRate  = 20_000     // samples per second
	polledBurst = 30_000_000 // samples; more than a full outbox
	// maxPollerSeries is the number of new series that a poller may start at once, and again in
	// each seriesIdleTimeout.
	maxPollerSeries = 500_000
	// maxDeviceSeries is the number of series that one device may have in use: those of a full
	// poll, and as many again that have ended.
	maxDeviceSeries = 2 * report.MaxSeries

	// pollLedgerPrefix, followed by a poller's NodeID, is the owner of the ledger for the poller's
	// lane. Controllers do not copy this ledger from each other.
	pollLedgerPrefix = "-polled-"
)

func (s *Store) pollLane(id string) *laneState {
	return s.ensureLane(pollLedgerPrefix+id, id, func(lane *laneState) {
		lane.sampleLimiter = rate.NewLimiter(polledRate, polledBurst)
		lane.seriesLimiter = newSeriesLimiter(maxPollerSeries)
	})
}

// pollHistories caches the recent polls of each device, whichever poller made them.
type pollHistories struct {
	mu        sync.Mutex // held from reading a device's polls to writing them
	byDevice  map[string]*pollHistory
	lastSweep int64
	// budgets is keyed by the roster's ID for a source with a device set.
	budgets map[string]*deviceSetBudget
}

// A poll either follows the device's newest poll (inOrder), or fills a gap before it (backfill).
// Each order has its own previous poll. A series of that poll goes stale if the new poll lacks it.
const (
	inOrder = iota
	backfill
)

// pollHistory holds the facts about a device's earlier polls that are needed to store its next
// poll.
type pollHistory struct {
	id          string
	lastArrival int64
	// These describe the newest stored poll. newestPoller is empty if that poll was read from the
	// tsdb.
	newestTime   int64
	newestOnline bool
	newestPoller string
	// lastPollBy maps a poller's ID to the time of its last poll, whether or not that was stored.
	lastPollBy    map[string]int64
	newestMessage int64 // the time of the newest message, such as a trap
	// pollCount numbers the polls, separately for inOrder and for backfill.
	pollCount [2]uint64
	series    map[uint64]*polledSeries // by the hash of their labels
}

// polledSeries records when a series of a device was last reported.
type polledSeries struct {
	labels      labels.Labels
	lastArrival int64
	lastPoll    [2]uint64 // the pollCount of the last poll that had this series, for each order
}

// sweepIdle forgets the devices and series that are out of use. It runs at most every ten minutes.
func (h *pollHistories) sweepIdle(now int64) {
	if max(now-h.lastSweep, h.lastSweep-now) < 10*minute {
		return
	}

	h.lastSweep = now
	maps.DeleteFunc(h.byDevice, func(_ string, device *pollHistory) bool {
		maps.DeleteFunc(device.series, func(_ uint64, s *polledSeries) bool {
			return s.lastPoll[inOrder] != device.pollCount[inOrder] && now-s.lastArrival > seriesIdleTimeout
		})
		return now-device.lastArrival > seriesIdleTimeout
	})
}

// loadPollHistory returns a device's history. If that is not cached, it reads the device's newest
// poll from the tsdb.
func (s *Store) loadPollHistory(ctx context.Context, id string, now int64) (*pollHistory, error) {
	if h := s.histories.byDevice[id]; h != nil {
		return h, nil
	}

	h := &pollHistory{id: id, lastPollBy: map[string]int64{}, pollCount: [2]uint64{1, 1}, series: map[uint64]*polledSeries{}}
	// Search the last hour first, and the whole retention period only if that finds nothing.
	for _, from := range []int64{now - hour, s.retentionHorizon()} {
		err := s.scanSeries(ctx, from, now+second, selectMetric(id, series.AgentlessUp), func(r sampleRun) error {
			newest := r.samples[len(r.samples)-1]
			h.newestTime = newest.Timestamp
			h.newestOnline = newest.Value == 1
			return nil
		})
		if err != nil {
			return nil, err
		}
		if h.newestTime != 0 {
			break
		}
	}

	// Remember the series of that poll, so that the next poll can mark the missing ones stale.
	err := s.scanSeries(ctx, h.newestTime, h.newestTime, selectDelivered(id), func(r sampleRun) error {
		if !value.IsStaleNaN(r.samples[0].Value) && !isPollStateMetric(r.metricName()) && r.metricName() != series.Messages {
			h.series[r.labels.Hash()] = &polledSeries{labels: r.labels, lastArrival: now, lastPoll: [2]uint64{inOrder: 1}}
		}
		return nil
	})
	if err == nil {
		s.histories.byDevice[id] = h
	}
	return h, err
}

// polledDelivery stores one batch of polls in the tsdb.
type polledDelivery struct {
	*laneState
	store *Store
	view  *view
	now   int64
	// flooded is set when the poller has exceeded its rate limit.
	flooded bool
	// filledGaps maps a device's ID to the period in which polls of the open transaction fill gaps.
	filledGaps map[string]interval
	builder    labels.ScratchBuilder
}

// deliverPolls stores the polls in a batch's entries. It also stores polls of a device that is not
// in the roster, since the device may be about to appear there. Readers see only the roster's
// devices.
func (s *Store) deliverPolls(ctx context.Context, lane *laneState, entries []*fleetv1.Entry, now int64) error {
	s.histories.mu.Lock()
	defer s.histories.mu.Unlock()

	s.histories.sweepIdle(now)
	d := polledDelivery{laneState: lane, store: s, view: s.view.Load(), now: now, filledGaps: map[string]interval{}}
	for group := range slices.Chunk(entries, entriesPerCommit) {
		if err := s.withTransaction(ctx, deliveryReserve, func(tx *transaction) error { return d.addEntries(ctx, tx, group) }); err != nil {
			// The lane and the histories are ahead of the tsdb, so they have to be read again.
			lane.stream = ""
			clear(s.histories.byDevice)
			return err
		}

		s.progress.recordLatePolls(d.filledGaps)
		clear(d.filledGaps)
		if d.flooded {
			return errFlood
		}
	}
	return nil
}

func (d *polledDelivery) complain(format string, args ...any) {
	d.complaint.Store(&complaint{d.now, fmt.Sprintf(format, args...)})
}

// addEntries appends the polls of the new entries, and one ledger sample for all of them. At the
// rate limit it stops and sets d.flooded.
func (d *polledDelivery) addEntries(ctx context.Context, tx *transaction, entries []*fleetv1.Entry) error {
	oldSequence, maxAge := d.sequence, uint64(d.now-d.store.retentionHorizon())
	for _, e := range entries {
		if e.GetSequence() <= d.sequence {
			continue
		}

		polled, err := report.Decode(e.GetBody())
		if err != nil {
			polled = nil
			d.complain("sent a report that was dropped: %v", err)
		}
		if d.flooded = !d.chargeReport(polled); d.flooded {
			break
		}

		d.sequence = e.GetSequence()
		for _, p := range polled.GetPolls() {
			// Drop a poll that is past the retention. The entry's age is capped so that the sum
			// cannot overflow.
			if age := min(e.GetAgeMs(), maxAge+1) + uint64(p.GetAgeMs()); age <= maxAge {
				if err := d.addPoll(ctx, tx, p, d.now-int64(age)); err != nil {
					return err
				}
			}
		}
	}

	if d.sequence == oldSequence {
		return nil
	}
	d.lastTime = keepInOrder(d.lastTime, d.now, d.now)
	return d.appendLedger(tx)
}

// addPoll appends a poll that was made at time t, unless another poller's polls already cover that
// time.
func (d *polledDelivery) addPoll(ctx context.Context, tx *transaction, p *agentlessv1.Poll, t int64) error {
	id := p.GetDevice()
	if !isDevice(id) {
		d.complain("sent a poll of something that is no device")
		return nil
	}
	// A device that is neither in the roster nor cached costs one new series, so that a poller
	// cannot make up any number of devices.
	if d.view.Machine(id) == nil && d.store.histories.byDevice[id] == nil && !d.chargeNewSeries(id) {
		return nil
	}

	history, err := d.store.loadPollHistory(ctx, id, d.now)
	if err != nil {
		return err
	}
	history.lastArrival = d.now

	// up is the value for warren_agentless_up. It stays a staleness marker if the poll's state is
	// unknown.
	up := staleMarker()
	switch p.GetState() {
	// An entry without a state is not a poll but a message from the device, such as a trap.
	case agentlessv1.PollState_POLL_STATE_UNSPECIFIED:
		// Move a recent message just past the previous one. Of two samples in the same millisecond,
		// the later would be dropped.
		if t > history.newestMessage-second {
			t = keepInOrder(history.newestMessage, t, d.now)
			history.newestMessage = t
		}
		return d.addSeries(tx, history, p.GetSeries(), t, func(*polledSeries) {})
	case agentlessv1.PollState_POLL_STATE_ONLINE:
		up = 1
	case agentlessv1.PollState_POLL_STATE_OFFLINE:
		up = 0
	case agentlessv1.PollState_POLL_STATE_UNKNOWN:
	}

	// Decide whether the poll is the device's newest, fills a gap, or is redundant. Another poller
	// leads if this one did not make the newest stored poll. A newest poll in the future does not
	// count, since the clock was then set back.
	order, reportInterval := inOrder, d.view.reportInterval(id)
	previousTime := history.lastPollBy[d.machine]
	history.lastPollBy[d.machine] = t
	switch otherPollerLeads := history.newestPoller != d.machine && history.newestTime <= d.now+second; {
	case otherPollerLeads && (t <= history.newestTime || history.newestPoller == "" && t <= history.newestTime+second):
		// Another poller has stored later polls, or this very poll was copied from another
		// controller.
		if covered, err := d.store.hasPoll(ctx, id, t-reportInterval*3/5, t+reportInterval*3/5); covered || err != nil {
			return err
		}
		order = backfill
		d.filledGaps[id] = d.filledGaps[id].extendedBy(interval{t, t})
	case otherPollerLeads && previousTime <= history.newestTime && t-previousTime <= 2*reportInterval && (history.newestOnline || up != 1):
		// Two pollers take turns: the other one has polled since this one's last poll, which was
		// recent. This poll is dropped, as it does not report a recovery.
		return nil
	default:
		t = keepInOrder(history.newestTime, t, d.now)
		history.newestTime = t
		history.newestOnline = up == 1
		history.newestPoller = d.machine
	}

	history.pollCount[order]++
	if err := d.addSeries(tx, history, p.GetSeries(), t, func(s *polledSeries) { s.lastPoll[order] = history.pollCount[order] }); err != nil {
		return err
	}

	// Mark stale the series that the previous poll had and this poll lacks.
	for _, s := range history.series {
		if s.lastPoll[order] == history.pollCount[order]-1 {
			if _, err := tx.Append(0, s.labels, t, staleMarker()); err != nil {
				return err
			}
		}
	}

	if d.view.isSource(id) {
		if _, err := tx.Append(0, labels.FromStrings(nameLabel, series.SourceUp, nodeLabel, id), t, up); err != nil {
			return err
		}
	}
	_, err = tx.Append(0, labels.FromStrings(nameLabel, series.AgentlessUp, nodeLabel, id), t, up)
	return err
}

// isPollStateMetric reports whether the store itself writes a metric, from the state of each poll.
func isPollStateMetric(name string) bool {
	return name == series.AgentlessUp || name == series.SourceUp
}

// hasPoll reports whether the period has a stored poll that found the device online or offline.
func (s *Store) hasPoll(ctx context.Context, id string, from, to int64) (found bool, err error) {
	err = s.scanSeries(ctx, from, to, selectMetric(id, series.AgentlessUp), func(r sampleRun) error {
		for _, p := range r.samples {
			found = found || !value.IsStaleNaN(p.Value)
		}
		return nil
	})
	return found, err
}

// addSeries appends a sample for each polled series that is valid and within the limits, and calls
// onAppend for it. The number of dropped series is stored in the device's warren_series_omitted.
func (d *polledDelivery) addSeries(tx *transaction, history *pollHistory, polled []*agentlessv1.Series, t int64, onAppend func(*polledSeries)) error {
	appendSample := func(l labels.Labels, hash uint64, v float64) error {
		s := history.series[hash]
		if s == nil {
			s = &polledSeries{labels: l}
			history.series[hash] = s
		}
		s.lastArrival = d.now
		onAppend(s)
		_, err := tx.Append(0, s.labels, t, v)
		return err
	}

	omitted := max(len(polled)-report.MaxSeries, 0)
	if omitted > 0 {
		d.complain("sent a poll of more than %d series, of which the rest was dropped", report.MaxSeries)
	}

	deviceName := d.view.Machine(history.id).GetName()
	for _, s := range polled[:len(polled)-omitted] {
		if isPollStateMetric(s.GetName()) {
			continue
		}
		l, err := polledLabels(&d.builder, s, history.id, deviceName)
		hash := l.Hash()
		v := s.GetValue()
		if math.IsNaN(v) {
			v = math.NaN() // an ordinary NaN, so that a poller cannot send a staleness marker
		}

		switch isNew := history.series[hash] == nil; {
		case err != nil:
			d.complain("sent a series that was dropped: %v", err)
			omitted++
		case isNew && len(history.series) >= maxDeviceSeries:
			d.complain("polls a device that has more than %d series in use, so new ones are dropped", maxDeviceSeries)
			omitted++
		case isNew && !d.chargeNewSeries(history.id):
			omitted++
		default:
			if err := appendSample(l, hash, v); err != nil {
				return err
			}
		}
	}

	if omitted == 0 {
		return nil
	}
	l := labels.FromStrings(nameLabel, series.Omitted, "kind", "sample", nodeLabel, history.id)
	return appendSample(l, l.Hash(), float64(omitted))
}
