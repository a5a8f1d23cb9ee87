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

// The ledger has a series for each machine and stream, and a sample at the time of
// each reading. The bits of its value are the sequence number.
const (
	ledgerName  = "warren_ledger"
	streamLabel = "stream"

	// datingSlack is how far apart two controllers may date one reading: a machine
	// that was restarted knows ages only by its wall clock.
	datingSlack = 25 * hour
)

func sequenceOf(p prompb.Sample) uint64 { return math.Float64bits(p.Value) }

// spans is a set of numbers, as sorted, disjoint, closed intervals.
type spans [][2]uint64

// spansOf holds everything within reach of one of the numbers, which it sorts.
func spansOf(numbers []uint64, reach uint64) spans {
	slices.Sort(numbers)
	var out spans
	for _, n := range numbers {
		from := n - min(n, reach)
		if last := len(out) - 1; last >= 0 && from <= out[last][1]+1 {
			out[last][1] = n + reach
		} else {
			out = append(out, [2]uint64{from, n + reach})
		}
	}
	return out
}

func (s spans) has(n uint64) bool {
	i, _ := slices.BinarySearchFunc(s, n, func(span [2]uint64, n uint64) int { return cmp.Compare(span[1], n) })
	return i < len(s) && s[i][0] <= n
}

// entries returns the sequence numbers of a machine's readings in a period, by stream.
func (s *Store) entries(ctx context.Context, id string, from, to int64) (map[string]spans, error) {
	out := map[string]spans{}
	return out, s.scan(ctx, from, to, ledgerOf(id), func(r run) error {
		numbers := make([]uint64, len(r.samples))
		for i, p := range r.samples {
			numbers[i] = sequenceOf(p)
		}
		out[r.labels.Get(streamLabel)] = spansOf(numbers, 0)
		return nil
	})
}

// selection picks series of one owner: all, or those with some labels, or those whose
// name passes a test.
type selection struct {
	owner string
	with  labels.Labels
	only  func(name string) bool
}

func metricOf(id, name string) selection {
	return selection{owner: id, with: labels.FromStrings(nameLabel, name)}
}

func ledgerOf(id string) selection { return metricOf(id, ledgerName) }

// clockOf selects the series that has a sample at the time of each reading or poll.
func clockOf(id string) selection {
	if isDevice(id) {
		return metricOf(id, series.AgentlessUp)
	}
	return ledgerOf(id)
}

func readingsOf(id string) selection {
	if isDevice(id) {
		return selection{owner: id, only: isPolled}
	}
	return selection{owner: id, only: inReading}
}

func derivedOf(owner string) selection {
	read := readingsOf(owner).only
	return selection{owner: owner, only: func(name string) bool { return !read(name) }}
}

// run is some samples of one stored series, oldest first.
type run struct {
	labels  labels.Labels
	samples []prompb.Sample
}

func (r run) name() string { return r.labels.Get(nameLabel) }

// scan visits the stored series that have samples from from to to, inclusive.
func (s *Store) scan(ctx context.Context, from, to int64, sel selection, visit func(run) error) error {
	if from > to {
		return nil
	}
	q, err := s.db.Querier(from, to)
	if err != nil {
		return err
	}
	defer q.Close()
	matchers := []*labels.Matcher{equal(nodeLabel, sel.owner)}
	sel.with.Range(func(l labels.Label) { matchers = append(matchers, equal(l.Name, l.Value)) })
	var it chunkenc.Iterator
	set := q.Select(ctx, false, nil, matchers...)
	for set.Next() {
		one := set.At()
		r := run{labels: one.Labels()}
		if sel.only != nil && !sel.only(r.name()) {
			continue
		}
		for it = one.Iterator(it); it.Next() == chunkenc.ValFloat; {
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
