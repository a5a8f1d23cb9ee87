package store

import (
	"slices"

	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	fleetv1 "warren/api/warren/fleet/v1"
)

// moveLag is how long, in milliseconds, a machine's signed move to another customer may take to
// reach the rules and the machine. Samples from that time can still be about the former customer.
const moveLag = 10_000

// hidesPastSince reports whether, at or after the time from, one of the reader's machines belonged
// to a former customer that is hidden from the reader.
func (q *querier) hidesPastSince(from int64) bool {
	// Nothing is hidden from a reader who is not confined to some customers, unless the scope asks
	// for only the time under each machine's present customer.
	if seesAll := q.scope.Name == "" || !q.scope.Confined(); seesAll && !q.scope.PresentCustomer {
		return false
	}
	return slices.ContainsFunc(q.view.GetMachines(), func(m *fleetv1.Machine) bool { return q.hasHiddenPast(m, from) })
}

// hasHiddenPast is hidesPastSince for the one machine m.
func (q *querier) hasHiddenPast(m *fleetv1.Machine, from int64) bool {
	return q.scope.HidesPastSince(m, max(from, 0)-moveLag) && q.scope.Has(m.GetId())
}

// withoutHiddenPast returns s without the samples from the time when m belonged to a hidden
// customer. It returns nil if no sample is left, since even the labels can reveal something about
// that customer.
func (q *querier) withoutHiddenPast(s storage.Series, m *fleetv1.Machine) storage.Series {
	var points []promql.FPoint
	it := s.Iterator(nil)
	for it.Next() == chunkenc.ValFloat {
		t, v := it.At()
		isLeadingStaleMarker := len(points) == 0 && value.IsStaleNaN(v)
		if !isLeadingStaleMarker && !q.scope.HidesPast(m, t) && !q.scope.HidesPast(m, t-moveLag) {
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
