package budget

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"
)

const (
	// MaxBytes bounds the memory for the labels and series that one expression creates.
	MaxBytes = 64 << 20
	// maxSeriesBytes bounds the labels of a series to which label_join or label_replace adds a
	// label.
	maxSeriesBytes = 16 << 10
	// meterFunction is the name of the PromQL function that calls a meter. The parser does not know
	// it, so no user's expression can call it.
	meterFunction = "warren:meter"
)

// ErrExceeded is the error for an expression that would take too much memory.
var ErrExceeded = errors.New("the expression is too large")

// meters maps each metered parser.Expr of the running queries to its meter, a func(promql.Vector)
// error. A meter is given the samples of each step, and fails once the query is over budget.
var meters sync.Map //nolint:gochecknoglobals // the engine gives a function nothing but its arguments

func init() { //nolint:gochecknoinits // engines read this table without a lock
	promql.FunctionCalls[meterFunction] = func(input []promql.Vector, _ promql.Matrix, args parser.Expressions, step *promql.EvalNodeHelper) (promql.Vector, annotations.Annotations) {
		meter, _ := meters.Load(args[0])
		if err := meter.(func(promql.Vector) error)(input[0]); err != nil {
			panic(err) // this is how a function fails; the engine returns the error
		}
		return append(step.Out, input[0]...), nil
	}
}

// MakesLabels reports whether a statement can give a series a label that no stored series has.
func MakesLabels(statement parser.Statement) (makesLabels bool) {
	var hasAbsent, hasJoin bool
	parser.Inspect(statement, func(node parser.Node, _ []parser.Node) error {
		switch n := node.(type) {
		case *parser.Call:
			makesLabels = makesLabels || setsLabel(n)
			hasAbsent = hasAbsent || n.Func.Name == "absent" || n.Func.Name == "absent_over_time"
		case *parser.AggregateExpr:
			makesLabels = makesLabels || n.Op == parser.COUNT_VALUES
		case *parser.BinaryExpr:
			hasJoin = hasJoin || isJoin(n)
		}
		return nil
	})

	return makesLabels || hasAbsent && hasJoin // absent makes only one series, of its selector's labels
}

func setsLabel(call *parser.Call) bool {
	return call.Func.Name == "label_join" || call.Func.Name == "label_replace"
}

// isJoin reports whether an operator has group_left or group_right.
func isJoin(e *parser.BinaryExpr) bool {
	return e.VectorMatching != nil && (e.VectorMatching.Card == parser.CardManyToOne || e.VectorMatching.Card == parser.CardOneToMany)
}

// Exec is like q.Exec, but fails with ErrExceeded before the query creates too many labels or
// series.
func Exec(ctx context.Context, q promql.Query) *promql.Result {
	if !MakesLabels(q.Statement()) {
		return q.Exec(ctx)
	}

	a := &account{meterByInput: map[*parser.Expr]func(promql.Vector) error{}}
	parser.Inspect(q.Statement(), func(node parser.Node, _ []parser.Node) error {
		a.addMeters(node)
		return nil
	})

	// Wrap each metered input in a call of meterFunction.
	for input, meter := range a.meterByInput {
		meters.Store(*input, meter)
		defer meters.Delete(*input)
		*input = &parser.Call{
			Func:     &parser.Function{Name: meterFunction, ArgTypes: []parser.ValueType{parser.ValueTypeVector}, ReturnType: parser.ValueTypeVector},
			Args:     parser.Expressions{*input},
			PosRange: (*input).PositionRange(),
		}
	}

	return q.Exec(ctx)
}

// account adds up the bytes of the labels and series that one query creates. It needs no lock,
// because the engine evaluates a query in one goroutine.
type account struct {
	// meterByInput maps each place in the syntax tree that needs a meter to that meter. A meter is
	// called once for each step.
	meterByInput map[*parser.Expr]func(promql.Vector) error
	spentBytes   int64
}

func (a *account) charge(bytes int64) error {
	a.spentBytes += bytes
	if a.spentBytes > MaxBytes {
		return fmt.Errorf("%w: the labels and series that it makes would take over %d MiB", ErrExceeded, MaxBytes>>20)
	}
	return nil
}
