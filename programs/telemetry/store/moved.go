package store

import (
	"slices"

	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	fleetv1 "warren/api/warren/fleet/v1"
)

// moveLag is how long after its signature a move may take to reach the rules and the machine, in
// milliseconds. Samples of that time can still be about the earlier customer.
const moveLag = 10_000

// hidesPastSince reports whether one of the reader's machines has belonged to a hidden customer at
// or after a time.
func (q *querier) hidesPastSince(from int64) bool {
	if seesAll := q.scope.Name == "" || !q.scope.Confined(); seesAll && !q.scope.PresentCustomer {
		return false
	}
	return slices.ContainsFunc(q.view.GetMachines(), func(m *fleetv1.Machine) bool { return q.movedSince(m, from) })
}

func (q *querier) movedSince(m *fleetv1.Machine, from int64) bool {
	return q.scope.HidesPastSince(m, max(from, 0)-moveLag) && q.scope.Has(m.GetId())
}

// withoutHiddenPast leaves out the samples from when a machine belonged to a hidden customer. It
// is nil where none is left, since the labels alone can tell of that customer.
func (q *querier) withoutHiddenPast(s storage.Series, m *fleetv1.Machine) storage.Series {
	var points []promql.FPoint
	it := s.Iterator(nil)
	for it.Next() == chunkenc.ValFloat {
		t, v := it.At()
		endsHidden := len(points) == 0 && value.IsStaleNaN(v)
		if !endsHidden && !q.scope.HidesPast(m, t) && !q.scope.HidesPast(m, t-moveLag) {
			points = append(points, promql.FPoint{T: t, F: v})
		}
	}
	if err := it.Err(); err != nil {
		q.warnings.Add(err)
	}
	if len(points) == 0 {
		return nil
	}
	return promql.NewStorageSeries(promql.Series{Metric: s.Labels(), Floats: points})
}
