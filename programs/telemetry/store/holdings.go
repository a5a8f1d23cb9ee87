package store

import (
	"context"
	"io"
	"maps"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"

	"warren/fleet/series"
)

const (
	// derivedReach is how far around it a derived sample stands for those that
	// other controllers derived. They come about a minute apart.
	derivedReach = 45 * second
	// Remote-written series are compared in this many groups.
	digestGroups = 256
	// samplesPerRequest is the size at which samples are sent off.
	samplesPerRequest = 10_000
)

// holdings is what a controller has of some owners in a period, so that another
// can send it the rest.
type holdings struct {
	From   int64              `json:"from"`
	To     int64              `json:"to"`
	Owners map[string]holding `json:"owners"`
}

type holding struct {
	// Entries is a machine's readings, by stream.
	Entries map[string]spans `json:"entries,omitempty"`
	// Watched is when the controller derived samples for a machine, or has polls of a device.
	Watched spans `json:"watched,omitempty"`
	// Digests sum up the remote-written samples, by group. Those have the same
	// times on all controllers.
	Digests map[uint64]uint64 `json:"digests,omitempty"`
}

func (s *Store) holding(ctx context.Context, owner string, from, to int64) (h holding, err error) {
	if owner == writtenOwner {
		h.Digests, err = s.digests(ctx, from, to)
		return h, err
	}
	watch := metricOf(owner, series.Up)
	if isDevice(owner) {
		watch = clockOf(owner)
	} else if h.Entries, err = s.entries(ctx, owner, from-maxAhead, to+maxAhead); err != nil {
		return h, err
	}
	err = s.scan(ctx, from-derivedReach, to+derivedReach, watch, func(r run) error {
		h.Watched = r.times(derivedReach)
		return nil
	})
	return h, err
}

func (s *Store) digests(ctx context.Context, from, to int64) (map[uint64]uint64, error) {
	out := map[uint64]uint64{}
	return out, s.scan(ctx, from, to, selection{owner: writtenOwner}, func(r run) error {
		sum := labels.StableHash(r.labels)
		for _, p := range r.samples {
			sum = (sum ^ uint64(p.Timestamp)) * 0x100000001b3 // the step of FNV-1a
		}
		out[r.group()] += sum
		return nil
	})
}

func (r run) group() uint64 { return labels.StableHash(r.labels) % digestGroups }

// times is all times within reach of a sample.
func (r run) times(reach int64) spans {
	times := make([]uint64, len(r.samples))
	for i, p := range r.samples {
		times[i] = uint64(p.Timestamp)
	}
	return spansOf(times, uint64(reach))
}

// without drops the samples at some times, in place.
func (r run) without(times spans) run {
	r.samples = slices.DeleteFunc(r.samples, func(p prompb.Sample) bool { return times.has(uint64(p.Timestamp)) })
	return r
}

// only keeps the samples at some times, in place.
func (r run) only(times map[int64]bool) run {
	r.samples = slices.DeleteFunc(r.samples, func(p prompb.Sample) bool { return !times[p.Timestamp] })
	return r
}

// lacking adds to times those of the readings in a ledger that are not held.
func lacking(times map[int64]bool, ledger run, held map[string]spans) {
	entries := held[ledger.labels.Get(streamLabel)]
	for _, p := range ledger.samples {
		if !entries.has(sequenceOf(p)) {
			times[p.Timestamp] = true
		}
	}
}

// sendMissing writes, as frames, the samples that another controller lacks.
func (s *Store) sendMissing(ctx context.Context, w io.Writer, theirs holdings) error {
	out := batcher{send: func(runs []run) error { return writeFrame(w, runs) }}
	for owner, held := range theirs.Owners {
		var err error
		switch {
		case owner == writtenOwner:
			err = s.missingWritten(ctx, &out, held, theirs.From, theirs.To)
		case isDevice(owner):
			err = s.missingPolls(ctx, &out, owner, held, theirs.From, theirs.To)
		default:
			err = s.missingOf(ctx, &out, owner, held, theirs.From, theirs.To)
		}
		if err != nil {
			return err
		}
		if err := out.flush(); err != nil {
			return err
		}
	}
	return writeFrame(w, nil)
}

func (s *Store) missingWritten(ctx context.Context, out *batcher, held holding, from, to int64) error {
	ours, err := s.digests(ctx, from, to)
	if err != nil || maps.Equal(ours, held.Digests) {
		return err
	}
	return s.scan(ctx, from, to, selection{owner: writtenOwner}, func(r run) error {
		if g := r.group(); ours[g] != held.Digests[g] {
			out.add(r)
		}
		return out.flushIfFull()
	})
}

func (s *Store) missingOf(ctx context.Context, out *batcher, owner string, held holding, from, to int64) error {
	const readingsPerFrame = 500
	times := map[int64]bool{}
	err := s.scan(ctx, from, to, ledgerOf(owner), func(r run) error {
		lacking(times, r, held.Entries)
		return nil
	})
	if err != nil {
		return err
	}
	// A reading travels in one frame with its ledger sample.
	for some := range slices.Chunk(slices.Sorted(maps.Keys(times)), readingsPerFrame) {
		err := s.scan(ctx, some[0], some[len(some)-1], readingsOf(owner), func(r run) error {
			out.add(r.only(times))
			return nil
		})
		if err != nil {
			return err
		}
		if err := out.flushIfFull(); err != nil {
			return err
		}
	}
	return s.scan(ctx, from, to, derivedOf(owner), func(r run) error {
		out.add(r.without(held.Watched))
		return out.flushIfFull()
	})
}

// missingPolls sends warren_agentless_up last, so that a copy that breaks off is made again.
func (s *Store) missingPolls(ctx context.Context, out *batcher, id string, held holding, from, to int64) error {
	lacks := false
	err := s.scan(ctx, from, to, selection{owner: id, only: func(name string) bool { return name == series.AgentlessUp || !isPolled(name) }}, func(r run) error {
		lacks = lacks || len(r.without(held.Watched).samples) > 0
		return nil
	})
	if err != nil || !lacks {
		return err
	}
	add := func(r run) error {
		out.add(r.without(held.Watched))
		return out.flushIfFull()
	}
	if err := s.scan(ctx, from, to, selection{owner: id, only: func(name string) bool { return name != series.AgentlessUp }}, add); err != nil {
		return err
	}
	return s.scan(ctx, from, to, clockOf(id), add)
}

// batcher collects samples and sends them off together.
type batcher struct {
	send    func([]run) error
	runs    []run
	samples int
}

func (b *batcher) add(r run) {
	if len(r.samples) > 0 {
		b.runs = append(b.runs, r)
		b.samples += len(r.samples)
	}
}

func (b *batcher) flushIfFull() error {
	if b.samples < samplesPerRequest {
		return nil
	}
	return b.flush()
}

func (b *batcher) flush() error {
	runs := b.runs
	if len(runs) == 0 {
		return nil
	}
	b.runs = nil
	b.samples = 0
	return b.send(runs)
}
