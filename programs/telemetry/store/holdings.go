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
	// coverageRadius is the time before and after a derived sample, such as warren_up, in which no
	// other controller's sample of the series is needed. Such samples are about a minute apart.
	coverageRadius = 45 * second
	// digestGroups is the number of groups in which remote-written series are compared.
	digestGroups = 256
	// samplesPerRequest is the number of samples at which a batch is full.
	samplesPerRequest = 10_000
)

// holdings describes the samples that a controller has for some owners in a period, so that another
// controller can send it the rest.
type holdings struct {
	From   int64                    `json:"from"`
	To     int64                    `json:"to"`
	Owners map[string]ownerHoldings `json:"owners"`
}

// ownerHoldings describes the samples that a controller has for one owner.
type ownerHoldings struct {
	// Entries holds the sequence numbers of a machine's readings, by stream.
	Entries map[string]spanSet `json:"entries,omitempty"`
	// Watched holds the periods in which the controller has derived samples for a machine, or has
	// polls of a device.
	Watched spanSet `json:"watched,omitempty"`
	// Digests holds a checksum of the remote-written samples for each group of series. These
	// samples have the same times on all controllers.
	Digests map[uint64]uint64 `json:"digests,omitempty"`
}

func (s *Store) holdingsOf(ctx context.Context, owner string, from, to int64) (h ownerHoldings, err error) {
	if owner == writtenOwner {
		h.Digests, err = s.writtenDigests(ctx, from, to)
		return h, err
	}

	watchedSeries := selectMetric(owner, series.Up)
	if isDevice(owner) {
		watchedSeries = selectTimeline(owner)
	} else if h.Entries, err = s.storedSequences(ctx, owner, from-maxAhead, to+maxAhead); err != nil {
		return h, err
	}
	err = s.scanSeries(ctx, from-coverageRadius, to+coverageRadius, watchedSeries, func(r sampleRun) error {
		h.Watched = r.coveredTimes(coverageRadius)
		return nil
	})
	return h, err
}

// writtenDigests returns, for each digest group, a checksum of the labels and sample times of the
// remote-written series.
func (s *Store) writtenDigests(ctx context.Context, from, to int64) (map[uint64]uint64, error) {
	out := map[uint64]uint64{}
	return out, s.scanSeries(ctx, from, to, scanFilter{owner: writtenOwner}, func(r sampleRun) error {
		sum := labels.StableHash(r.labels)
		for _, p := range r.samples {
			sum = (sum ^ uint64(p.Timestamp)) * 0x100000001b3 // the step of FNV-1a
		}
		out[r.digestGroup()] += sum
		return nil
	})
}

func (r sampleRun) digestGroup() uint64 { return labels.StableHash(r.labels) % digestGroups }

// coveredTimes returns all times that are within radius of one of r's samples.
func (r sampleRun) coveredTimes(radius int64) spanSet {
	times := make([]uint64, len(r.samples))
	for i, p := range r.samples {
		times[i] = uint64(p.Timestamp)
	}
	return newSpanSet(times, uint64(radius))
}

// dropTimes removes the samples at the given times, in place.
func (r sampleRun) dropTimes(times spanSet) sampleRun {
	r.samples = slices.DeleteFunc(r.samples, func(p prompb.Sample) bool { return times.contains(uint64(p.Timestamp)) })
	return r
}

// keepTimes removes all samples except those at the given times, in place.
func (r sampleRun) keepTimes(times map[int64]bool) sampleRun {
	r.samples = slices.DeleteFunc(r.samples, func(p prompb.Sample) bool { return !times[p.Timestamp] })
	return r
}

// addMissingTimes adds to times the time of each reading in ledger whose sequence number is not in
// heldByStream.
func addMissingTimes(times map[int64]bool, ledger sampleRun, heldByStream map[string]spanSet) {
	held := heldByStream[ledger.labels.Get(streamLabel)]
	for _, p := range ledger.samples {
		if !held.contains(sequenceOf(p)) {
			times[p.Timestamp] = true
		}
	}
}

// sendMissing writes, as frames, the samples that another controller lacks.
func (s *Store) sendMissing(ctx context.Context, w io.Writer, theirs holdings) error {
	out := batcher{send: func(runs []sampleRun) error { return writeFrame(w, runs) }}
	for owner, held := range theirs.Owners {
		var err error
		switch {
		case owner == writtenOwner:
			err = s.batchMissingWritten(ctx, &out, held, theirs.From, theirs.To)
		case isDevice(owner):
			err = s.batchMissingPolls(ctx, &out, owner, held, theirs.From, theirs.To)
		default:
			err = s.batchMissingReadings(ctx, &out, owner, held, theirs.From, theirs.To)
		}

		if err != nil {
			return err
		}
		if err := out.flush(); err != nil {
			return err
		}
	}
	// An empty frame ends the answer.
	return writeFrame(w, nil)
}

// batchMissingWritten adds to out all remote-written series of the groups whose digests differ.
func (s *Store) batchMissingWritten(ctx context.Context, out *batcher, held ownerHoldings, from, to int64) error {
	ours, err := s.writtenDigests(ctx, from, to)
	if err != nil || maps.Equal(ours, held.Digests) {
		return err
	}

	return s.scanSeries(ctx, from, to, scanFilter{owner: writtenOwner}, func(r sampleRun) error {
		if g := r.digestGroup(); ours[g] != held.Digests[g] {
			out.add(r)
		}
		return out.flushIfFull()
	})
}

// batchMissingReadings adds to out a machine's readings and derived samples that are not in held.
func (s *Store) batchMissingReadings(ctx context.Context, out *batcher, owner string, held ownerHoldings, from, to int64) error {
	const readingsPerFrame = 500
	missingTimes := map[int64]bool{}
	err := s.scanSeries(ctx, from, to, selectLedger(owner), func(r sampleRun) error {
		addMissingTimes(missingTimes, r, held.Entries)
		return nil
	})
	if err != nil {
		return err
	}

	// Each reading has to be in the same frame as its ledger sample.
	for group := range slices.Chunk(slices.Sorted(maps.Keys(missingTimes)), readingsPerFrame) {
		err := s.scanSeries(ctx, group[0], group[len(group)-1], selectDelivered(owner), func(r sampleRun) error {
			out.add(r.keepTimes(missingTimes))
			return nil
		})
		if err != nil {
			return err
		}
		if err := out.flushIfFull(); err != nil {
			return err
		}
	}

	return s.scanSeries(ctx, from, to, selectDerived(owner), func(r sampleRun) error {
		out.add(r.dropTimes(held.Watched))
		return out.flushIfFull()
	})
}

// batchMissingPolls adds to out a device's samples that are not in held. It adds
// warren_agentless_up last, because that series marks the polls as present. An interrupted copy is
// therefore repeated.
func (s *Store) batchMissingPolls(ctx context.Context, out *batcher, id string, held ownerHoldings, from, to int64) error {
	anyMissing := false
	err := s.scanSeries(ctx, from, to, scanFilter{owner: id, acceptsName: func(name string) bool { return name == series.AgentlessUp || !isPolled(name) }}, func(r sampleRun) error {
		anyMissing = anyMissing || len(r.dropTimes(held.Watched).samples) > 0
		return nil
	})
	if err != nil || !anyMissing {
		return err
	}

	addRun := func(r sampleRun) error {
		out.add(r.dropTimes(held.Watched))
		return out.flushIfFull()
	}
	if err := s.scanSeries(ctx, from, to, scanFilter{owner: id, acceptsName: func(name string) bool { return name != series.AgentlessUp }}, addRun); err != nil {
		return err
	}
	return s.scanSeries(ctx, from, to, selectTimeline(id), addRun)
}

// batcher collects samples and sends them off together.
type batcher struct {
	send        func([]sampleRun) error
	runs        []sampleRun
	sampleCount int
}

func (b *batcher) add(r sampleRun) {
	if len(r.samples) > 0 {
		b.runs = append(b.runs, r)
		b.sampleCount += len(r.samples)
	}
}

func (b *batcher) flushIfFull() error {
	if b.sampleCount < samplesPerRequest {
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
	b.sampleCount = 0
	return b.send(runs)
}
