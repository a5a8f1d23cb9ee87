package budget

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
)

const (
	// The engine reserves pointBytes in each new series for each step, up to maxReservedSteps.
	pointBytes       = 16
	maxReservedSteps = 5000
	// valueBytes is the length of the longest number that count_values writes.
	valueBytes = 330
)

// addMeters adds meters to the inputs of a syntax node, if the node creates labels or series.
func (a *account) addMeters(node parser.Node) {
	switch n := node.(type) {
	case *parser.Call:
		if setsLabel(n) {
			a.meterByInput[&n.Args[0]] = oncePerSeries(func(series labels.Labels) error { return a.chargeLabel(n, series) })
		}
	case *parser.AggregateExpr:
		if n.Op == parser.COUNT_VALUES {
			a.meterCountValues(n)
		}
	case *parser.BinaryExpr:
		if isJoin(n) {
			a.meterJoin(n)
		}
	}
}

// oncePerSeries returns a meter that calls charge when it sees a series for the first time.
func oncePerSeries(charge func(labels.Labels) error) func(promql.Vector) error {
	seen := map[uint64]bool{}
	return func(step promql.Vector) error {
		for _, sample := range step {
			if hash := sample.Metric.Hash(); !seen[hash] {
				seen[hash] = true
				if err := charge(sample.Metric); err != nil {
					return err
				}
			}
		}
		return nil
	}
}

// chargeLabel charges for the largest set of labels that a call of label_join or label_replace can
// make from series.
func (a *account) chargeLabel(call *parser.Call, series labels.Labels) error {
	// text is the separator of label_join, or the replacement of label_replace.
	name, text := stringLiteral(call.Args[1]), stringLiteral(call.Args[2])
	size := len(name)
	if call.Func.Name == "label_join" {
		for _, source := range call.Args[3:] {
			size += len(series.Get(stringLiteral(source))) + len(text)
		}
	} else { // each $1 of the replacement can stand for the whole source
		size += len(text) + strings.Count(text, "$")*len(series.Get(stringLiteral(call.Args[3])))
	}

	size += int(series.ByteSize()) - len(series.Get(name))
	if size > maxSeriesBytes {
		return fmt.Errorf("%w: %s would give a series over %d KiB of labels", ErrExceeded, call.Func.Name, maxSeriesBytes>>10)
	}
	return a.charge(int64(size))
}

// stringLiteral returns the value of a string argument. The engine has already removed any
// parentheses around it.
func stringLiteral(e parser.Expr) string { return e.(*parser.StringLiteral).Val }

// reservation tracks the memory that the engine reserves for the points of the series that one
// operation adds. charged is the number of bytes that have been charged so far.
type reservation struct{ series, steps, charged int64 }

// takeGrowth returns by how many bytes the reservation has grown since the last call.
func (r *reservation) takeGrowth() int64 {
	before := r.charged
	r.charged = r.series * min(r.steps, maxReservedSteps) * pointBytes
	return r.charged - before
}

// meterCountValues meters count_values, which creates one series for each distinct value in each
// group.
func (a *account) meterCountValues(e *parser.AggregateExpr) {
	type outputSeries struct{ group, value uint64 }
	seen := map[outputSeries]bool{}
	groupOf := groupHasher(e.Grouping, !e.Without)
	var reserved reservation

	a.meterByInput[&e.Expr] = func(step promql.Vector) error {
		for _, sample := range step {
			output := outputSeries{groupOf(sample.Metric), math.Float64bits(sample.F)}
			// A value that was seen before adds no series. Histograms are not told apart, so each
			// one is charged.
			if seen[output] && sample.H == nil {
				continue
			}
			seen[output] = true
			reserved.series++
			if err := a.charge(int64(sample.Metric.ByteSize()) + int64(len(stringLiteral(e.Param))) + valueBytes); err != nil {
				return err
			}
		}

		reserved.steps++
		return a.charge(reserved.takeGrowth())
	}
}

// meterJoin meters a join, charging for each pair of matching series. Over time, a series of the
// "many" side can match several series of the "one" side, and each match after the first adds a
// series to the result.
func (a *account) meterJoin(e *parser.BinaryExpr) {
	type sideTotals struct{ series, bytes int64 }
	// many and one are the indexes of the two sides.
	const many, one = 0, 1
	// groups is keyed by the hash of the matching labels.
	groups := map[uint64][2]sideTotals{}
	groupOf := groupHasher(e.VectorMatching.MatchingLabels, e.VectorMatching.On)
	extraSeries := func(g [2]sideTotals) int64 { return g[many].series * max(g[one].series-1, 0) }
	var reserved reservation

	inputs := [2]*parser.Expr{many: &e.LHS, one: &e.RHS}
	if e.VectorMatching.Card == parser.CardOneToMany {
		slices.Reverse(inputs[:])
	}

	for side, input := range inputs {
		chargePairs := oncePerSeries(func(series labels.Labels) error {
			key, size := groupOf(series), int64(series.ByteSize())
			g := groups[key]
			reserved.series -= extraSeries(g)
			g[side].series++
			g[side].bytes += size
			reserved.series += extraSeries(g)
			groups[key] = g

			// The new series pairs with each series of the other side, and each pair may have the
			// labels of both.
			other := g[1-side]
			return a.charge(other.series*size + other.bytes)
		})

		var steps int64
		a.meterByInput[input] = func(step promql.Vector) error {
			if err := chargePairs(step); err != nil {
				return err
			}
			steps++
			reserved.steps = max(reserved.steps, steps)
			return a.charge(reserved.takeGrowth())
		}
	}
}

// groupHasher returns a function that hashes the labels of a series: only the named labels if
// onlyNamed is true, and otherwise all labels except those.
func groupHasher(names []string, onlyNamed bool) func(labels.Labels) uint64 {
	names = slices.Sorted(slices.Values(names))
	var buffer []byte
	return func(series labels.Labels) (hash uint64) {
		if onlyNamed {
			hash, buffer = series.HashForLabels(buffer, names...)
		} else {
			hash, buffer = series.HashWithoutLabels(buffer, names...)
		}
		return hash
	}
}
