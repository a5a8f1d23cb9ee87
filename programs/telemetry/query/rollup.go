package query

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// minRollup is the shortest range and step at which a rollup saves more than it costs.
const minRollup = 10 * time.Minute

// rollups is a storage.Queryable that applies functions such as avg_over_time and rate while it reads, and
// gives the engine one sample for each step. The engine would copy every sample into a ring buffer
// and out again, and then call the same function.
type rollups struct {
	storage.Queryable
	// bySelector is keyed by a selector's first matcher, which the engine passes on to Select.
	bySelector map[*labels.Matcher]rollup
	// from is the earliest time that the statement read before it was rewritten.
	from int64
}

// rollup is a call of a function over a range of milliseconds.
type rollup struct {
	function string
	span     int64
}

// takeOver rewrites the calls in stmt that can be rolled up, so that they only pick the sample of each step.
func (r *rollups) takeOver(stmt *parser.EvalStmt) {
	r.bySelector = map[*labels.Matcher]rollup{}
	r.from, _ = promql.FindMinMaxTime(stmt)
	parser.Inspect(stmt.Expr, func(node parser.Node, path []parser.Node) error {
		call, ok := node.(*parser.Call)
		// absent_over_time looks at all series together, and a subquery has steps of its own.
		isOtherNode := !ok || len(call.Args) != 1
		if isOtherNode || call.Func.Name == "absent_over_time" || slices.ContainsFunc(path, isSubquery) {
			return nil
		}
		matrix, ok := call.Args[0].(*parser.MatrixSelector)
		if !ok || min(matrix.Range, stmt.Interval) < minRollup {
			return nil
		}
		selector, ok := matrix.VectorSelector.(*parser.VectorSelector)
		// Anchored and smoothed selectors read samples outside their range.
		if !ok || selector.Timestamp != nil || selector.Anchored || selector.Smoothed {
			return nil
		}
		r.bySelector[selector.LabelMatchers[0]] = rollup{call.Func.Name, matrix.Range.Milliseconds()}
		matrix.Range = time.Millisecond
		if call.Func.Name != "last_over_time" && call.Func.Name != "first_over_time" { // these keep the metric's name
			call.Func = parser.Functions["max_over_time"]
		}
		return nil
	})
}

func isSubquery(node parser.Node) bool {
	_, ok := node.(*parser.SubqueryExpr)
	return ok
}

func (r *rollups) Querier(from, to int64) (storage.Querier, error) {
	if len(r.bySelector) == 0 {
		return r.Queryable.Querier(from, to)
	}
	q, err := r.Queryable.Querier(r.from, to)
	return rollupQuerier{q, r.bySelector}, err
}

type rollupQuerier struct {
	storage.Querier
	bySelector map[*labels.Matcher]rollup
}

func (q rollupQuerier) Select(ctx context.Context, sorted bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	call, ok := q.bySelector[matchers[0]]
	if !ok {
		return q.Querier.Select(ctx, sorted, hints, matchers...)
	}
	raw := *hints
	raw.Start -= call.span - 1
	raw.Range = call.span
	raw.Func = call.function
	return &rollupSet{SeriesSet: q.Querier.Select(ctx, sorted, &raw, matchers...), rollup: call, steps: period{hints.Start, hints.End, hints.Step}}
}

// rollupSet has the results of a rollup in place of the samples of each series.
type rollupSet struct {
	storage.SeriesSet
	rollup
	steps period

	// These are reused from series to series, which the engine reads one after the other.
	samples         chunkenc.Iterator
	window, results []promql.FPoint
}

func (set *rollupSet) At() storage.Series {
	s := set.SeriesSet.At()
	return &storage.SeriesEntry{Lset: s.Labels(), SampleIteratorFn: func(chunkenc.Iterator) chunkenc.Iterator { return set.apply(s) }}
}

// apply calls the function at each step, with the samples of s that the engine would pass it.
func (set *rollupSet) apply(s storage.Series) chunkenc.Iterator {
	set.samples = s.Iterator(set.samples)
	it := set.samples
	function := promql.FunctionCalls[set.function]
	window := set.window[:0]
	results := set.results[:0]
	in := make(promql.Matrix, 1)
	helper := &promql.EvalNodeHelper{}
	args := parser.Expressions{&parser.MatrixSelector{VectorSelector: &parser.VectorSelector{}, Range: time.Duration(set.span) * time.Millisecond}}
	kind := it.Next()
	for end := set.steps.start; end <= set.steps.end; end += set.steps.step {
		start := end - set.span + 1
		old := 0
		for old < len(window) && window[old].T < start {
			old++
		}
		window = append(window[:0], window[old:]...)
		if kind == chunkenc.ValFloat && it.AtT() < start {
			kind = it.Seek(start)
		}
		for ; kind == chunkenc.ValFloat; kind = it.Next() {
			t, v := it.At()
			if t > end {
				break
			}
			if !value.IsStaleNaN(v) {
				window = append(window, promql.FPoint{T: t, F: v})
			}
		}
		if len(window) == 0 {
			continue
		}
		in[0].Floats = window
		helper.Ts = end
		out, _ := function(nil, in, args, helper) // they warn only of histograms, which the store does not have
		if len(out) > 0 {
			results = append(results, promql.FPoint{T: end, F: out[0].F})
		}
		helper.Out = out[:0]
	}
	set.window = window
	set.results = results
	if it.Err() != nil {
		return it
	}
	return promql.NewStorageSeries(promql.Series{Floats: results}).Iterator(nil)
}
