package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect/v2"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/programs/telemetry/internal/budget"
	"warren/programs/telemetry/store"
)

// The limits of a request.
const (
	queryTimeout     = time.Minute
	maxConcurrent    = 4
	maxSamples       = 20_000_000 // in memory at once
	maxExprBytes     = 16 << 10
	maxPoints        = 11_000 // in one series
	maxSubquerySteps = 200_000
	maxExpressions   = 32
	maxValues        = 1_000_000 // in an answer for charts
	maxMillis        = 1 << 43   // the latest time; times past the year 2248 overflow in nanoseconds

	// lookback is how far back an instant selector looks for a series' newest sample.
	lookback = 5 * time.Minute
)

// NewEngine returns a PromQL engine with this package's limits.
func NewEngine() *promql.Engine {
	return promql.NewEngine(promql.EngineOpts{
		MaxSamples: maxSamples, Timeout: queryTimeout, LookbackDelta: lookback,
		EnableAtModifier: true, EnableNegativeOffset: true,
		NoStepSubqueryIntervalFn: func(int64) int64 { return time.Minute.Milliseconds() },
		Parser:                   parser.NewParser(parser.Options{}),
	})
}

type service struct {
	store  *store.Store
	engine *promql.Engine
	// slots is a semaphore that admits maxConcurrent queries.
	slots chan struct{}
}

// Register adds QueryService, /api/v1/ and /federate to mux.
func Register(mux *http.ServeMux, st *store.Store, engine *promql.Engine) {
	s := &service{st, engine, make(chan struct{}, maxConcurrent)}
	mux.Handle(rpc.Service(fleetv1connect.RegisterQueryServiceHandler).Handler(s, rpc.ReadLimit(1<<20), rpc.CompressFrom(16<<10)))
	s.registerAPI(mux)
}

// invalidError marks a request that is wrong, whatever data the store holds.
type invalidError struct{ error }

func invalidf(format string, args ...any) error { return invalidError{fmt.Errorf(format, args...)} }

func isTimeout(err error) bool {
	return errors.As(err, new(promql.ErrQueryTimeout)) || errors.Is(err, context.DeadlineExceeded)
}

// runWithinLimits waits for a free query slot, and then calls do. Both together may take
// queryTimeout.
func (s *service) runWithinLimits(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
		return do(ctx)
	case <-ctx.Done():
		return fmt.Errorf("wait for other queries: %w", ctx.Err())
	}
}

// period holds the times at which an expression is evaluated, in Unix milliseconds. A step of 0
// means a single evaluation at end.
type period struct{ start, end, step int64 }

func (p period) pointCount() int64 { return (p.end-p.start)/max(p.step, 1) + 1 }

// evaluateExpr evaluates expr within scope, and passes the value to use. The value is valid only
// until use returns.
func (s *service) evaluateExpr(ctx context.Context, scope fleet.Scope, expr string, p period, use func(v parser.Value, warnings []string) error) (err error) {
	var q promql.Query
	queryable := &rollupQueryable{Queryable: s.store.Queryable(scope)}
	if len(expr) > maxExprBytes {
		return invalidf("the expression is longer than %d KiB", maxExprBytes>>10)
	}
	if err := budget.CheckPatterns(expr); err != nil {
		return invalidError{err}
	}

	switch {
	case p.end < p.start:
		return invalidf("the end is before the start")
	case p.pointCount() > maxPoints+1:
		return invalidf("the range has more than %d steps; choose a longer step", maxPoints)
	case p.step == 0:
		q, err = s.engine.NewInstantQuery(ctx, queryable, nil, expr, time.UnixMilli(p.end))
	default:
		q, err = s.engine.NewRangeQuery(ctx, queryable, nil, expr, time.UnixMilli(p.start), time.UnixMilli(p.end), time.Duration(p.step)*time.Millisecond)
	}
	if err != nil {
		return invalidError{err}
	}
	defer q.Close()

	if err := checkSubqueries(q.Statement(), p); err != nil {
		return err
	}

	// Let a primary remote storage evaluate the expression if it can.
	if stmt, ok := q.Statement().(*parser.EvalStmt); ok {
		if !budget.MakesLabels(stmt) { // a remote storage would create labels without a limit
			if v, warnings := s.store.Evaluate(ctx, scope, expr, stmt); v != nil {
				return use(v, warnings)
			}
		}
		queryable.rewriteCalls(stmt)
	}

	result := budget.Exec(ctx, q)
	if errors.Is(result.Err, budget.ErrExceeded) {
		return invalidError{result.Err}
	}
	if result.Err != nil {
		return result.Err
	}
	warnings, _ := result.Warnings.AsStrings(expr, 10, 0)
	return use(result.Value, warnings)
}

// checkSubqueries returns an error if a subquery has too many steps. The limit on samples does not
// cover this, because the engine allocates room for all steps of a series before it counts samples.
func checkSubqueries(statement parser.Statement, p period) (err error) {
	parser.Inspect(statement, func(node parser.Node, path []parser.Node) error {
		sub, ok := node.(*parser.SubqueryExpr)
		if !ok {
			return nil
		}

		span := p.end - p.start + sub.Range.Milliseconds()
		for _, outer := range path {
			if outer, ok := outer.(*parser.SubqueryExpr); ok {
				span += outer.Range.Milliseconds()
			}
		}
		if span/cmp.Or(sub.Step.Milliseconds(), time.Minute.Milliseconds()) > maxSubquerySteps {
			err = invalidf("a subquery has more than %d steps; choose a longer step", maxSubquerySteps)
		}
		return err
	})
	return err
}

// Query implements QueryService. It evaluates the expressions of a chart.
func (s *service) Query(ctx context.Context, req *fleetv1.QueryRequest) (*fleetv1.QueryResponse, error) {
	var out *fleetv1.QueryResponse
	err := s.runWithinLimits(ctx, func(ctx context.Context) (err error) {
		out, err = s.evaluateChart(ctx, s.store.Scope(rpc.RequestHeader(ctx)), req)
		return err
	})

	switch {
	case err == nil:
		return out, nil
	case errors.As(err, new(invalidError)):
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "warren query --help", "%w", err)
	case isTimeout(err):
		return nil, rpc.Refuse(connect.CodeUnavailable, "fewer machines or a shorter range", "%w", err)
	}
	return nil, rpc.Refuse(connect.CodeInvalidArgument, "fewer machines or a shorter range", "%w", err)
}

// evaluateChart evaluates a chart's expressions. Each series gets one value for each step, which is
// NaN where the series has no sample.
func (s *service) evaluateChart(ctx context.Context, scope fleet.Scope, req *fleetv1.QueryRequest) (*fleetv1.QueryResponse, error) {
	scope.PresentCustomer = req.GetPresentCustomer()
	span := req.GetRangeMs()
	step := req.GetStepMs()
	end := cmp.Or(req.GetEnd(), time.Now().UnixMilli())
	if min(span, step, end) < 0 || max(span, step, end) > maxMillis {
		return nil, invalidf("the range, step or end is out of bounds")
	}
	if len(req.GetExpressions()) > maxExpressions {
		return nil, invalidf("a request may have %d expressions", maxExpressions)
	}

	p := period{start: end, end: end}
	if span > 0 {
		// By default there are about 360 steps, each a whole number of seconds.
		p.step = cmp.Or(step, max(span/360/1000, 1)*1000)
		p.start -= span - span%p.step
	}

	out := &fleetv1.QueryResponse{Start: p.start, StepMs: p.step, Points: uint32(p.pointCount())}
	var valueCount, labelBytes int64
	for _, expr := range req.GetExpressions() {
		// The placeholder $step stands for the chart's step, but for at least two minutes.
		expr = strings.ReplaceAll(expr, "$step", fmt.Sprintf("%dms", max(p.step, 2*time.Minute.Milliseconds())))
		err := s.evaluateExpr(ctx, scope, expr, p, func(v parser.Value, warnings []string) error {
			matrix, err := asMatrix(v, p)
			if err != nil {
				return err
			}

			result := &fleetv1.QueryResult{Total: uint32(len(matrix)), Warnings: warnings}
			for _, found := range matrix[:min(result.GetTotal(), cmp.Or(req.GetLimit(), 100))] {
				if valueCount += p.pointCount(); valueCount > maxValues {
					return fmt.Errorf("the answer has more than %d values", maxValues)
				}
				if labelBytes += int64(found.Metric.ByteSize()); labelBytes > budget.MaxBytes {
					return fmt.Errorf("the answer has more than %d MiB of labels", budget.MaxBytes>>20)
				}

				values := slices.Repeat([]float64{math.NaN()}, int(p.pointCount()))
				for _, point := range found.Floats {
					values[(point.T-p.start)/max(p.step, 1)] = point.F
				}
				result.Series = append(result.Series, &fleetv1.QuerySeries{Labels: found.Metric.Map(), Values: values})
			}
			out.Results = append(out.Results, result)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// asMatrix converts a query's result to a matrix, or returns an error if it cannot be charted.
func asMatrix(v parser.Value, p period) (promql.Matrix, error) {
	switch v := v.(type) {
	case promql.Scalar:
		return promql.Matrix{{Floats: []promql.FPoint{{T: p.end, F: v.V}}}}, nil
	case promql.Vector:
		out := make(promql.Matrix, len(v))
		for i, sample := range v {
			out[i] = promql.Series{Metric: sample.Metric, Floats: []promql.FPoint{{T: p.end, F: sample.F}}}
		}
		return out, nil
	case promql.Matrix:
		if p.step != 0 {
			return v, nil
		}
	}
	return nil, invalidf("a %s cannot be charted", parser.DocumentedType(v.Type()))
}

// CheckStorage implements QueryService. It validates a storage document, and describes its effect.
func (*service) CheckStorage(_ context.Context, req *fleetv1.CheckStorageRequest) (*fleetv1.CheckStorageResponse, error) {
	settings, err := store.ParseSettings(req.GetBody())
	if err != nil {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "correct the file; warren storage show prints the settings in force", "%w", err)
	}
	summary, redacted, err := settings.Describe()
	return &fleetv1.CheckStorageResponse{Summary: summary, Redacted: redacted}, err
}
