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

// addMeters meters the inputs of a node, if it makes labels or series.
func (a *account) addMeters(node parser.Node) {
	switch n := node.(type) {
	case *parser.Call:
		if setsLabel(n) {
			a.inputs[&n.Args[0]] = forNewSeries(func(series labels.Labels) error { return a.chargeLabel(n, series) })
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

// forNewSeries returns a meter that calls charge once for each series.
func forNewSeries(charge func(labels.Labels) error) func(promql.Vector) error {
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

// chargeLabel charges for what label_join or label_replace makes of a series, at most.
func (a *account) chargeLabel(call *parser.Call, series labels.Labels) error {
	name, text := literal(call.Args[1]), literal(call.Args[2])
	size := len(name)
	if call.Func.Name == "label_join" {
		for _, source := range call.Args[3:] {
			size += len(series.Get(literal(source))) + len(text)
		}
	} else { // each $1 of the replacement can stand for the whole source
		size += len(text) + strings.Count(text, "$")*len(series.Get(literal(call.Args[3])))
	}

	size += int(series.ByteSize()) - len(series.Get(name))
	if size > maxSeriesBytes {
		return fmt.Errorf("%w: %s would give a series over %d KiB of labels", ErrExceeded, call.Func.Name, maxSeriesBytes>>10)
	}
	return a.charge(int64(size))
}

// literal returns a string argument. The engine has removed parentheses around it.
func literal(e parser.Expr) string { return e.(*parser.StringLiteral).Val }

// reservation is the room for the points of the series that one node adds.
type reservation struct{ series, steps, charged int64 }

// growth returns the bytes that have been added since the last call.
func (r *reservation) growth() int64 {
	before := r.charged
	r.charged = r.series * min(r.steps, maxReservedSteps) * pointBytes
	return r.charged - before
}

// meterCountValues charges for a series for each value of each group.
func (a *account) meterCountValues(e *parser.AggregateExpr) {
	type result struct{ group, value uint64 }
	seen := map[result]bool{}
	groupOf := grouping(e.Grouping, !e.Without)
	var room reservation

	a.inputs[&e.Expr] = func(step promql.Vector) error {
		for _, sample := range step {
			r := result{groupOf(sample.Metric), math.Float64bits(sample.F)}
			if seen[r] && sample.H == nil {
				continue
			}
			seen[r] = true
			room.series++
			if err := a.charge(int64(sample.Metric.ByteSize()) + int64(len(literal(e.Param))) + valueBytes); err != nil {
				return err
			}
		}
		room.steps++
		return a.charge(room.growth())
	}
}

// meterJoin charges for each pair of series that match. Over time, a series of the "many" side can
// meet several of the "one" side, and each but the first adds a series to the result.
func (a *account) meterJoin(e *parser.BinaryExpr) {
	type side struct{ series, bytes int64 }
	const many, one = 0, 1
	groups := map[uint64][2]side{}
	groupOf := grouping(e.VectorMatching.MatchingLabels, e.VectorMatching.On)
	added := func(g [2]side) int64 { return g[many].series * max(g[one].series-1, 0) }
	var room reservation

	inputs := [2]*parser.Expr{many: &e.LHS, one: &e.RHS}
	if e.VectorMatching.Card == parser.CardOneToMany {
		slices.Reverse(inputs[:])
	}
	for this, input := range inputs {
		chargePairs := forNewSeries(func(series labels.Labels) error {
			key, size := groupOf(series), int64(series.ByteSize())
			g := groups[key]
			room.series -= added(g)
			g[this].series++
			g[this].bytes += size
			room.series += added(g)
			groups[key] = g

			other := g[1-this]
			return a.charge(other.series*size + other.bytes)
		})

		var steps int64
		a.inputs[input] = func(step promql.Vector) error {
			if err := chargePairs(step); err != nil {
				return err
			}
			steps++
			room.steps = max(room.steps, steps)
			return a.charge(room.growth())
		}
	}
}

// grouping returns a function that hashes only the named labels of a series, or all but those.
func grouping(names []string, only bool) func(labels.Labels) uint64 {
	names = slices.Sorted(slices.Values(names))
	var buffer []byte
	return func(series labels.Labels) (hash uint64) {
		if only {
			hash, buffer = series.HashForLabels(buffer, names...)
		} else {
			hash, buffer = series.HashWithoutLabels(buffer, names...)
		}
		return hash
	}
}
