package query

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql/parser"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/telemetry/alert/rule"
)

// repeated wraps an expression in a format, several times.
func repeated(format, expr string, times int) string {
	for range times {
		expr = fmt.Sprintf(format, expr)
	}
	return expr
}

// Without a bound, each of these takes between 100 MB and a few GB.
func TestAnExpressionIsRefusedBeforeItTakesTheMemory(t *testing.T) {
	now := time.Now().Truncate(time.Hour)
	st, sue := unevenDay(t, now)
	s := &service{store: st, engine: NewEngine()}
	evaluator := rule.Evaluator{Engine: s.engine, Storage: st}

	const seed = `label_replace(vector(1), "a", "0123456789", "", "")`
	long := strings.Repeat("x", 15_000)
	const hundred = `last_over_time(count_values("v", vector(time()))[100s:1s] @ end())`
	// many has 10,000 series.
	const many = `count_over_time((` + hundred + ` * on () group_left (w) count_values("w", vector(time())))[100s:1s])`

	for name, expr := range map[string]string{
		"joined labels":        repeated(`label_join(%s, "a", ""`+strings.Repeat(`, "a"`, 10)+`)`, seed, 7),
		"long separators":      `label_join(vector(1), "a", "` + long[:8000] + `"` + strings.Repeat(`,"a"`, 2000) + `)`,
		"replaced labels":      repeated(`label_replace(%s, ("a"), "`+strings.Repeat("$1", 10)+`", "a", "(.*)")`, seed, 7),
		"a label on each":      `label_replace(` + many + `, "a", "` + long + `", "", "")`,
		"a joined label":       many + ` * on () group_left (a) label_replace(vector(1), "a", "` + long + `", "", "")`,
		"an absent label":      `absent(none{a="` + long + `"}) * on () group_right (a) ` + many,
		"a series for a step":  `count_over_time(count_values("v", vector(time()))[3h:1s])`,
		"pairs that change":    `count_over_time((last_over_time(count_values("v", vector(time()))[300s:1s] @ end()) * on () group_left (w) count_values("w", vector(time())))[500s:1s])`,
		"repeated patterns":    `warren_load1{device=~"` + strings.Repeat("x{1000}", 2000) + `"}`,
		"patterns with groups": `label_replace(` + seed + `, "b", "", "a", "` + strings.Repeat("(.?)", 3000) + `")`,
	} {
		t.Run(name, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			err := s.evaluateExpr(t.Context(), sue, expr, period{now.UnixMilli(), now.UnixMilli(), 0}, func(parser.Value, []string) error { return nil })
			runtime.ReadMemStats(&after)
			if !errors.As(err, new(invalidError)) || !strings.Contains(err.Error(), "the expression is too large: ") {
				t.Errorf("the query ends with %.200v", err)
			}
			if taken := (after.TotalAlloc - before.TotalAlloc) >> 20; taken > 100 {
				t.Errorf("the query took %d MiB", taken)
			}

			file, err := rule.Parse(fmt.Appendf(nil, "groups: [{name: g, rules: [{alert: A, expr: %q}]}]", expr))
			if err == nil {
				_, err = evaluator.Matches(t.Context(), file.Rules[0], now)
			}
			if err == nil || !strings.Contains(err.Error(), "the expression is too large: ") {
				t.Errorf("the rule ends with %.200v", err)
			}
		})
	}
}

func TestTheLabelsOfAChartAreBoundedTogether(t *testing.T) {
	now := time.Now().Truncate(time.Hour)
	st, sue := unevenDay(t, now)
	s := &service{store: st, engine: NewEngine()}
	expr := `label_replace(last_over_time(count_values("v", vector(time()))[500s:1s]), "a", "` + strings.Repeat("x", 15_000) + `", "", "")`
	request := &fleetv1.QueryRequest{Limit: 1000}
	for range maxExpressions {
		request.Expressions = append(request.Expressions, expr)
	}
	if _, err := s.evaluateChart(t.Context(), sue, request); err == nil || !strings.Contains(err.Error(), "MiB of labels") {
		t.Errorf("the chart ends with %v", err)
	}
}

func TestBoundedExpressionsAnswerAsTheEngineDoes(t *testing.T) {
	now := time.Now().Truncate(time.Hour)
	st, sue := unevenDay(t, now)
	s := &service{store: st, engine: NewEngine()}
	for _, expr := range []string{
		`label_join(warren_load1, "both", "-", "device", "node")`,
		`label_replace(avg_over_time(warren_load1[1h]), "short", "$1", ("device"), "(.{1,2}).*")`,
		`label_replace(warren_load1 @ end(), "__name__", "renamed", "", "")`,
		`count_values("load", warren_load1)`,
		`count_values without (device) ("load", (warren_load1))`,
		`max_over_time(count_values by (node) ("load", warren_load1)[1h:5m])`,
		`warren_load5 * on (node) group_left (load) count_values by (node) ("load", warren_load1)`,
		`absent(none{a="b"}) + on () group_right (a) warren_load1`,
	} {
		start := now.Add(-6 * time.Hour)
		plain, err := s.engine.NewRangeQuery(t.Context(), st.Queryable(sue), nil, expr, start, now, 10*time.Minute)
		must(t, err)
		want := plain.Exec(t.Context())
		must(t, want.Err)
		must(t, s.evaluateExpr(t.Context(), sue, expr, period{start.UnixMilli(), now.UnixMilli(), 600_000}, func(got parser.Value, _ []string) error {
			if got.String() != want.Value.String() || got.String() == "" {
				t.Errorf("%s\n got %.600s\nwant %.600s", expr, got, want.Value)
			}
			return nil
		}))
	}
}
