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

// minRollupPeriod is the shortest range, and the shortest step, at which a rollup saves more time
// than it costs.
const minRollupPeriod = 10 * time.Minute

// rollupQueryable is a storage.Queryable that applies functions such as avg_over_time and rate
// while it reads, and gives the engine one sample for each step. That is called a rollup. It is
// faster than the engine, which would copy every sample into a ring buffer and out again, and then
// call the same function.
type rollupQueryable struct {
	storage.Queryable
	// bySelector holds the rollups of the query. A selector is identified by the pointer to its
	// first matcher, which the engine passes on to Select.
	bySelector map[*labels.Matcher]rollup
	// minTime is the earliest time that the statement needed before it was rewritten.
	minTime int64
}

// rollup describes a call of a function over a range, such as rate(x[1h]).
type rollup struct {
	function    string
	rangeMillis int64
}

// rewriteCalls finds the calls in stmt that can be rolled up, and records them. It rewrites each
// call so that the engine only picks up the computed sample at each step.
func (r *rollupQueryable) rewriteCalls(stmt *parser.EvalStmt) {
	r.bySelector = map[*labels.Matcher]rollup{}
	r.minTime, _ = promql.FindMinMaxTime(stmt)

	parser.Inspect(stmt.Expr, func(node parser.Node, path []parser.Node) error {
		call, ok := node.(*parser.Call)
		// Skip absent_over_time, which looks at all series together, and calls inside a subquery,
		// which has steps of its own.
		isOtherNode := !ok || len(call.Args) != 1
		if isOtherNode || call.Func.Name == "absent_over_time" || slices.ContainsFunc(path, isSubquery) {
			return nil
		}

		matrix, ok := call.Args[0].(*parser.MatrixSelector)
		if !ok || min(matrix.Range, stmt.Interval) < minRollupPeriod {
			return nil
		}
		selector, ok := matrix.VectorSelector.(*parser.VectorSelector)
		// Anchored and smoothed selectors read samples outside their range.
		if !ok || selector.Timestamp != nil || selector.Anchored || selector.Smoothed {
			return nil
		}

		r.bySelector[selector.LabelMatchers[0]] = rollup{call.Func.Name, matrix.Range.Milliseconds()}
		// A range of 1 ms holds only the computed sample, which max_over_time returns unchanged.
		matrix.Range = time.Millisecond
		// last_over_time and first_over_time are not replaced, since they keep the metric's name.
		if call.Func.Name != "last_over_time" && call.Func.Name != "first_over_time" {
			call.Func = parser.Functions["max_over_time"]
		}
		return nil
	})
}

func isSubquery(node parser.Node) bool {
	_, ok := node.(*parser.SubqueryExpr)
	return ok
}

func (r *rollupQueryable) Querier(from, to int64) (storage.Querier, error) {
	if len(r.bySelector) == 0 {
		return r.Queryable.Querier(from, to)
	}
	q, err := r.Queryable.Querier(r.minTime, to)
	return rollupQuerier{q, r.bySelector}, err
}

// rollupQuerier applies a rollup to each selector that has one.
type rollupQuerier struct {
	storage.Querier
	bySelector map[*labels.Matcher]rollup
}

func (q rollupQuerier) Select(ctx context.Context, sorted bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	call, ok := q.bySelector[matchers[0]]
	if !ok {
		return q.Querier.Select(ctx, sorted, hints, matchers...)
	}

	// The hints describe the rewritten call, so restore the original range and function.
	rawHints := *hints
	rawHints.Start -= call.rangeMillis - 1
	rawHints.Range = call.rangeMillis
	rawHints.Func = call.function
	return &rollupSet{SeriesSet: q.Querier.Select(ctx, sorted, &rawHints, matchers...), rollup: call, steps: period{hints.Start, hints.End, hints.Step}}
}

// rollupSet is a storage.SeriesSet whose series have the results of a rollup in place of their
// samples.
type rollupSet struct {
	storage.SeriesSet
	rollup
	steps period

	// These are reused for each series, since the engine reads one series after the other.
	samples         chunkenc.Iterator
	window, results []promql.FPoint
}

func (set *rollupSet) At() storage.Series {
	s := set.SeriesSet.At()
	return &storage.SeriesEntry{Lset: s.Labels(), SampleIteratorFn: func(chunkenc.Iterator) chunkenc.Iterator { return set.computeSteps(s) }}
}

// computeSteps calls the function at each step, with the samples of s that the engine would pass
// it. It returns an iterator over the results.
func (set *rollupSet) computeSteps(s storage.Series) chunkenc.Iterator {
	set.samples = s.Iterator(set.samples)
	it := set.samples
	function := promql.FunctionCalls[set.function]
	window := set.window[:0]
	results := set.results[:0]

	input := make(promql.Matrix, 1)
	helper := &promql.EvalNodeHelper{}
	args := parser.Expressions{&parser.MatrixSelector{VectorSelector: &parser.VectorSelector{}, Range: time.Duration(set.rangeMillis) * time.Millisecond}}

	valueType := it.Next()
	for end := set.steps.start; end <= set.steps.end; end += set.steps.step {
		// Slide the window forward, so that it holds the samples from start to end.
		start := end - set.rangeMillis + 1
		expired := 0
		for expired < len(window) && window[expired].T < start {
			expired++
		}
		window = append(window[:0], window[expired:]...)

		if valueType == chunkenc.ValFloat && it.AtT() < start {
			valueType = it.Seek(start)
		}
		for ; valueType == chunkenc.ValFloat; valueType = it.Next() {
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

		input[0].Floats = window
		helper.Ts = end
		// The functions warn only about histograms, which the store does not have.
		out, _ := function(nil, input, args, helper)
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
