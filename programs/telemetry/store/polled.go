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

// What one poller may send.
const (
	polledRate  = 20_000     // samples a second
	polledBurst = 30_000_000 // more than a full outbox
	// maxPollerSeries may be begun at once, and as many in each seriesMemory.
	maxPollerSeries = 500_000
	// maxDeviceSeries may be in use at once: those of a poll, and as many that have ended.
	maxDeviceSeries = 2 * report.MaxSeries

	// receiptsOwner, followed by a poller's NodeID, owns the ledger of its lane. Each
	// controller keeps that ledger for itself.
	receiptsOwner = "-polled-"
)

func (s *Store) poller(id string) *source {
	return s.sourceNamed(receiptsOwner+id, id, func(src *source) {
		src.samples = rate.NewLimiter(polledRate, polledBurst)
		src.newSeries = seriesLimiter(maxPollerSeries)
	})
}

// histories is what the store remembers of the polls of each device, whoever has made them.
type histories struct {
	mu    sync.Mutex // held from reading a device's polls to writing them
	of    map[string]*history
	swept int64
	// budgets are by the ID that stands for a source with a device set.
	budgets map[string]*budget
}

// A poll either goes on from a device's newest one, or fills a gap before it. Each of these
// two orders has its own previous poll, whose missing series go stale.
const (
	inOrder = iota
	backfill
)

// history is what one device's next poll is compared with.
type history struct {
	id      string
	arrived int64
	// The newest poll: its time, whether it was good, and its poller, which is empty where the
	// poll was read from the tsdb.
	last   int64
	online bool
	by     string
	// seen is the time of each poller's last poll, stored or not.
	seen    map[string]int64
	message int64 // the time of the newest message
	polls   [2]uint64
	series  map[uint64]*polledSeries // by the hash of their labels
}

type polledSeries struct {
	labels  labels.Labels
	arrived int64
	poll    [2]uint64 // the last that had this series, in each order
}

func (h *histories) sweep(now int64) {
	if max(now-h.swept, h.swept-now) < 10*minute {
		return
	}
	h.swept = now
	maps.DeleteFunc(h.of, func(_ string, d *history) bool {
		maps.DeleteFunc(d.series, func(_ uint64, s *polledSeries) bool {
			return s.poll[inOrder] != d.polls[inOrder] && now-s.arrived > seriesMemory
		})
		return now-d.arrived > seriesMemory
	})
}

// history reads a device's newest poll from the tsdb, unless it is remembered.
func (s *Store) history(ctx context.Context, id string, now int64) (*history, error) {
	if h := s.histories.of[id]; h != nil {
		return h, nil
	}
	h := &history{id: id, seen: map[string]int64{}, polls: [2]uint64{1, 1}, series: map[uint64]*polledSeries{}}
	for _, from := range []int64{now - hour, s.horizon()} {
		err := s.scan(ctx, from, now+second, metricOf(id, series.AgentlessUp), func(r run) error {
			newest := r.samples[len(r.samples)-1]
			h.last = newest.Timestamp
			h.online = newest.Value == 1
			return nil
		})
		if err != nil {
			return nil, err
		}
		if h.last != 0 {
			break
		}
	}
	err := s.scan(ctx, h.last, h.last, readingsOf(id), func(r run) error {
		if !value.IsStaleNaN(r.samples[0].Value) && !followsState(r.name()) && r.name() != series.Messages {
			h.series[r.labels.Hash()] = &polledSeries{labels: r.labels, arrived: now, poll: [2]uint64{inOrder: 1}}
		}
		return nil
	})
	if err == nil {
		s.histories.of[id] = h
	}
	return h, err
}

// polledDelivery is one batch of a poller on its way into the tsdb.
type polledDelivery struct {
	*source
	store   *Store
	view    *view
	now     int64
	flooded bool
	builder labels.ScratchBuilder
}

// deliverPolls stores polls whether or not the roster has their device, which may be about to
// appear in it. Readers see only the devices that it has.
func (s *Store) deliverPolls(ctx context.Context, src *source, entries []*fleetv1.Entry, now int64) error {
	s.histories.mu.Lock()
	defer s.histories.mu.Unlock()
	s.histories.sweep(now)
	d := polledDelivery{source: src, store: s, view: s.view.Load(), now: now}
	for some := range slices.Chunk(entries, entriesPerCommit) {
		if err := s.update(ctx, deliveryReserve, func(tx *transaction) error { return d.add(ctx, tx, some) }); err != nil {
			src.stream = "" // what is remembered is ahead of the tsdb
			clear(s.histories.of)
			return err
		}
		if d.flooded {
			return errFlood
		}
	}
	return nil
}

func (d *polledDelivery) complain(format string, args ...any) {
	d.complaint.Store(&complaint{d.now, fmt.Sprintf(format, args...)})
}

func (d *polledDelivery) add(ctx context.Context, tx *transaction, entries []*fleetv1.Entry) error {
	before, maxAge := d.sequence, uint64(d.now-d.store.horizon())
	for _, e := range entries {
		if e.GetSequence() <= d.sequence {
			continue
		}
		r, err := report.Decode(e.GetBody())
		if err != nil {
			r = nil
			d.complain("sent a report that was dropped: %v", err)
		}
		if d.flooded = !d.affords(r); d.flooded {
			break
		}
		d.sequence = e.GetSequence()
		for _, p := range r.GetPolls() {
			if age := min(e.GetAgeMs(), maxAge+1) + uint64(p.GetAgeMs()); age <= maxAge {
				if err := d.addPoll(ctx, tx, p, d.now-int64(age)); err != nil {
					return err
				}
			}
		}
	}
	if d.sequence == before {
		return nil
	}
	d.last = after(d.last, d.now, d.now)
	return d.appendLedger(tx)
}

func (d *polledDelivery) addPoll(ctx context.Context, tx *transaction, p *agentlessv1.Poll, t int64) error {
	id := p.GetDevice()
	if !isDevice(id) {
		d.complain("sent a poll of something that is no device")
		return nil
	}
	if d.view.Machine(id) == nil && d.store.histories.of[id] == nil && !d.mayBeginSeries(id) {
		return nil
	}
	h, err := d.store.history(ctx, id, d.now)
	if err != nil {
		return err
	}
	h.arrived = d.now
	up := staleMarker()
	switch p.GetState() {
	case agentlessv1.PollState_POLL_STATE_UNSPECIFIED:
		if t > h.message-second { // of two in one millisecond, the later counts
			t = after(h.message, t, d.now)
			h.message = t
		}
		return d.addSeries(tx, h, p.GetSeries(), t, func(*polledSeries) {})
	case agentlessv1.PollState_POLL_STATE_ONLINE:
		up = 1
	case agentlessv1.PollState_POLL_STATE_OFFLINE:
		up = 0
	case agentlessv1.PollState_POLL_STATE_UNKNOWN:
	}

	order, period := inOrder, d.view.period(id)
	previous := h.seen[d.machine]
	h.seen[d.machine] = t
	switch other := h.by != d.machine && h.last <= d.now+second; {
	case other && (t <= h.last || h.by == "" && t <= h.last+second):
		// Another poller has gone on meanwhile, or another controller has brought this very poll.
		if covered, err := d.store.hasPoll(ctx, id, t-period*3/5, t+period*3/5); covered || err != nil {
			return err
		}
		order = backfill
		d.store.progress.noteLate(id, t)
	case other && previous <= h.last && t-previous <= 2*period && (h.online || up != 1):
		return nil // two pollers take turns, and this one has no better news
	default:
		t = after(h.last, t, d.now)
		h.last = t
		h.online = up == 1
		h.by = d.machine
	}

	h.polls[order]++
	if err := d.addSeries(tx, h, p.GetSeries(), t, func(s *polledSeries) { s.poll[order] = h.polls[order] }); err != nil {
		return err
	}
	for _, s := range h.series {
		if s.poll[order] == h.polls[order]-1 {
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

// followsState reports whether the store writes a metric by the state of a poll.
func followsState(name string) bool { return name == series.AgentlessUp || name == series.SourceUp }

func (s *Store) hasPoll(ctx context.Context, id string, from, to int64) (found bool, err error) {
	err = s.scan(ctx, from, to, metricOf(id, series.AgentlessUp), func(r run) error {
		for _, p := range r.samples {
			found = found || !value.IsStaleNaN(p.Value)
		}
		return nil
	})
	return found, err
}

// addSeries appends what may be stored, and says in a series of the device how much may not.
// It calls appended for each series.
func (d *polledDelivery) addSeries(tx *transaction, h *history, all []*agentlessv1.Series, t int64, appended func(*polledSeries)) error {
	add := func(l labels.Labels, hash uint64, v float64) error {
		s := h.series[hash]
		if s == nil {
			s = &polledSeries{labels: l}
			h.series[hash] = s
		}
		s.arrived = d.now
		appended(s)
		_, err := tx.Append(0, s.labels, t, v)
		return err
	}
	omitted := max(len(all)-report.MaxSeries, 0)
	if omitted > 0 {
		d.complain("sent a poll of more than %d series, of which the rest was dropped", report.MaxSeries)
	}
	name := d.view.Machine(h.id).GetName()
	for _, s := range all[:len(all)-omitted] {
		if followsState(s.GetName()) {
			continue
		}
		l, err := polledLabels(&d.builder, s, h.id, name)
		hash := l.Hash()
		v := s.GetValue()
		if math.IsNaN(v) {
			v = math.NaN() // and no staleness marker
		}
		switch isNew := h.series[hash] == nil; {
		case err != nil:
			d.complain("sent a series that was dropped: %v", err)
			omitted++
		case isNew && len(h.series) >= maxDeviceSeries:
			d.complain("polls a device that has more than %d series in use, so new ones are dropped", maxDeviceSeries)
			omitted++
		case isNew && !d.mayBeginSeries(h.id):
			omitted++
		default:
			if err := add(l, hash, v); err != nil {
				return err
			}
		}
	}
	if omitted == 0 {
		return nil
	}
	l := labels.FromStrings(nameLabel, series.Omitted, "kind", "sample", nodeLabel, h.id)
	return add(l, l.Hash(), float64(omitted))
}
