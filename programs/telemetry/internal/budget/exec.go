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
	// MaxBytes bounds what one expression makes.
	MaxBytes = 64 << 20
	// maxSeriesBytes bounds the labels of one series that is given a label.
	maxSeriesBytes = 16 << 10
	// meterFunction is unknown to the parser, so no expression can name it.
	meterFunction = "warren:meter"
)

// ErrExceeded is the error for an expression that would take too much memory.
var ErrExceeded = errors.New("the expression is too large")

// meters has a func(promql.Vector) error for each wrapped parser.Expr of the running queries.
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
func MakesLabels(statement parser.Statement) (found bool) {
	var hasAbsent, hasJoin bool
	parser.Inspect(statement, func(node parser.Node, _ []parser.Node) error {
		switch n := node.(type) {
		case *parser.Call:
			found = found || setsLabel(n)
			hasAbsent = hasAbsent || n.Func.Name == "absent" || n.Func.Name == "absent_over_time"
		case *parser.AggregateExpr:
			found = found || n.Op == parser.COUNT_VALUES
		case *parser.BinaryExpr:
			hasJoin = hasJoin || isJoin(n)
		}
		return nil
	})
	return found || hasAbsent && hasJoin // absent makes only one series, of its selector's labels
}

func setsLabel(call *parser.Call) bool {
	return call.Func.Name == "label_join" || call.Func.Name == "label_replace"
}

// isJoin reports whether an operator has group_left or group_right.
func isJoin(e *parser.BinaryExpr) bool {
	return e.VectorMatching != nil && (e.VectorMatching.Card == parser.CardManyToOne || e.VectorMatching.Card == parser.CardOneToMany)
}

// Exec runs a query like its own Exec, but fails with ErrExceeded before it makes too much.
func Exec(ctx context.Context, q promql.Query) *promql.Result {
	if !MakesLabels(q.Statement()) {
		return q.Exec(ctx)
	}

	a := &account{inputs: map[*parser.Expr]func(promql.Vector) error{}}
	parser.Inspect(q.Statement(), func(node parser.Node, _ []parser.Node) error {
		a.addMeters(node)
		return nil
	})

	for input, meter := range a.inputs {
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

// account adds up what one query makes. The engine evaluates a query in one goroutine.
type account struct {
	// inputs has the meter for each place in the statement that needs one. It is called once a step.
	inputs map[*parser.Expr]func(promql.Vector) error
	spent  int64
}

func (a *account) charge(bytes int64) error {
	a.spent += bytes
	if a.spent > MaxBytes {
		return fmt.Errorf("%w: the labels and series that it makes would take over %d MiB", ErrExceeded, MaxBytes>>20)
	}
	return nil
}
