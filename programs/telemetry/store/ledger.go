package store

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"warren/fleet/series"
)

// The ledger is a hidden metric that records which readings are stored. It has a series for each
// machine and stream (a run of sequence numbers from the machine's outbox), and a sample at the
// time of each reading. The bits of the sample's value are the reading's sequence number.
const (
	ledgerName  = "warren_ledger"
	streamLabel = "stream"

	// timestampSlack is how far two controllers' timestamps for the same reading may differ. After
	// a restart, a machine knows the ages of its readings only from its wall clock.
	timestampSlack = 25 * hour
)

func sequenceOf(p prompb.Sample) uint64 { return math.Float64bits(p.Value) }

// spanSet is a set of numbers, stored as sorted, disjoint, closed intervals.
type spanSet [][2]uint64

// newSpanSet returns the set of all values within radius of one of the numbers. It sorts numbers in
// place.
func newSpanSet(numbers []uint64, radius uint64) spanSet {
	slices.Sort(numbers)
	var out spanSet
	for _, n := range numbers {
		from := n - min(n, radius)
		if last := len(out) - 1; last >= 0 && from <= out[last][1]+1 {
			out[last][1] = n + radius
		} else {
			out = append(out, [2]uint64{from, n + radius})
		}
	}
	return out
}

func (s spanSet) contains(n uint64) bool {
	i, _ := slices.BinarySearchFunc(s, n, func(span [2]uint64, n uint64) int { return cmp.Compare(span[1], n) })
	return i < len(s) && s[i][0] <= n
}

// storedSequences returns the sequence numbers of a machine's readings in a period, by stream.
func (s *Store) storedSequences(ctx context.Context, id string, from, to int64) (map[string]spanSet, error) {
	out := map[string]spanSet{}
	return out, s.scanSeries(ctx, from, to, selectLedger(id), func(r sampleRun) error {
		numbers := make([]uint64, len(r.samples))
		for i, p := range r.samples {
			numbers[i] = sequenceOf(p)
		}
		out[r.labels.Get(streamLabel)] = newSpanSet(numbers, 0)
		return nil
	})
}

// scanFilter selects series of one owner for scanSeries.
type scanFilter struct {
	owner string
	// labels holds the labels that a series must have, and may be empty.
	labels labels.Labels
	// acceptsName tests the metric's name. If it is nil, every metric passes.
	acceptsName func(name string) bool
}

func selectMetric(id, name string) scanFilter {
	return scanFilter{owner: id, labels: labels.FromStrings(nameLabel, name)}
}

func selectLedger(id string) scanFilter { return selectMetric(id, ledgerName) }

// selectTimeline selects the series that has a sample at the time of each reading or poll.
func selectTimeline(id string) scanFilter {
	if isDevice(id) {
		return selectMetric(id, series.AgentlessUp)
	}
	return selectLedger(id)
}

// selectDelivered selects the series that come from a machine's readings or a device's polls.
func selectDelivered(id string) scanFilter {
	if isDevice(id) {
		return scanFilter{owner: id, acceptsName: isPolled}
	}
	return scanFilter{owner: id, acceptsName: isReadingMetric}
}

// selectDerived selects the owner's other series, such as its presence and the results of rules.
func selectDerived(owner string) scanFilter {
	isDelivered := selectDelivered(owner).acceptsName
	return scanFilter{owner: owner, acceptsName: func(name string) bool { return !isDelivered(name) }}
}

// sampleRun holds samples of one series, oldest first.
type sampleRun struct {
	labels  labels.Labels
	samples []prompb.Sample
}

func (r sampleRun) metricName() string { return r.labels.Get(nameLabel) }

// scanSeries calls visit for each stored series that passes the filter and has samples in the
// period. The period includes both from and to.
func (s *Store) scanSeries(ctx context.Context, from, to int64, filter scanFilter, visit func(sampleRun) error) error {
	if from > to {
		return nil
	}

	q, err := s.db.Querier(from, to)
	if err != nil {
		return err
	}
	defer q.Close()

	matchers := []*labels.Matcher{equalMatcher(nodeLabel, filter.owner)}
	filter.labels.Range(func(l labels.Label) { matchers = append(matchers, equalMatcher(l.Name, l.Value)) })
	var it chunkenc.Iterator
	set := q.Select(ctx, false, nil, matchers...)
	for set.Next() {
		stored := set.At()
		r := sampleRun{labels: stored.Labels()}
		if filter.acceptsName != nil && !filter.acceptsName(r.metricName()) {
			continue
		}

		for it = stored.Iterator(it); it.Next() == chunkenc.ValFloat; {
			if t, v := it.At(); from <= t && t <= to {
				r.samples = append(r.samples, prompb.Sample{Timestamp: t, Value: v})
			}
		}
		if err := cmp.Or(it.Err(), ctx.Err()); err != nil {
			return err
		}

		if len(r.samples) > 0 {
			if err := visit(r); err != nil {
				return err
			}
		}
	}
	return set.Err()
}
