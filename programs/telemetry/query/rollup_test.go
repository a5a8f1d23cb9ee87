package query

import (
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/testing/faulttest"
	"warren/programs/telemetry/store"
)

// unevenDay returns a store with a day of readings up to now, with gaps, staleness markers, and samples
// on and beside the full minutes. sue reads two of its three machines, of which one was another customer's.
func unevenDay(t *testing.T, now time.Time) (st *store.Store, sue fleet.Scope) {
	st, err := store.Open(store.Config{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return now }})
	must(t, err)
	t.Cleanup(func() { must(t, st.Close()) })
	moves := []*fleetv1.CustomerMove{{Time: now.Add(-14*time.Hour - 5*time.Minute).UnixMilli(), From: "north"}}
	// The warren_up of an online machine starts the head at the present. Otherwise the day would
	// start a compaction, which in the tsdb races with the creation of the first chunk file.
	web := &fleetv1.Machine{Id: "01", Name: "web", Presence: fleetv1.Presence_PRESENCE_ONLINE}
	roster := fleet.NewRoster(&fleetv1.Roster{
		Machines: []*fleetv1.Machine{web, {Id: "02", Name: "db", Moves: moves}, {Id: "03", Name: "vault"}},
		Readers:  []*fleetv1.Reader{{Name: "sue", Machines: []string{"01", "02"}, Confined: true}},
	})
	st.Apply(roster)
	random := faulttest.Rand(t)
	for _, m := range roster.GetMachines() {
		batch := &fleetv1.Batch{Node: m.GetId(), Lane: string(fleet.Samples), Stream: 1}
		for ago := 24 * 60; ago > 0; ago-- {
			if random.IntN(200) == 0 && ago > 90 {
				ago -= random.IntN(90)
			}
			reading := []fleet.Sample{{Name: series.Load5, Value: float64(ago)}, {Name: series.Load1, Value: math.Round(10 * random.Float64())}}
			if random.IntN(10) == 0 {
				reading = reading[:1]
			}
			batch.Entries = append(batch.Entries, &fleetv1.Entry{
				Sequence: uint64(len(batch.GetEntries()) + 1), AgeMs: uint64(ago*60_000 + random.IntN(3) - 1), Body: series.Encode(reading),
			})
		}
		_, err := st.Deliver(t.Context(), batch)
		must(t, err)
	}
	return st, roster.ScopeOf("sue")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestRollupsAnswerAsTheEngineDoes(t *testing.T) {
	now := time.Now().Truncate(time.Hour)
	st, sue := unevenDay(t, now)
	s := &service{store: st, engine: NewEngine()}
	// Each expression has the number of its calls that are rolled up.
	expressions := map[string]int{
		`max by (device) (min_over_time((warren_load1[1h] offset 17m)))`:                     1,
		`sum_over_time(warren_load1[3h]) / count_over_time(warren_load1[10m] offset -1h)`:    2,
		`rate(warren_load1[30m] offset 1h) + warren_load1 + max_over_time(warren_load1[5m])`: 1,
		`timestamp(last_over_time(warren_load1[20m]))`:                                       1,
		`avg_over_time({__name__=~"warren_load.*"}[1h])`:                                     1, // an error, since the names are dropped
		`avg_over_time(warren_load1[1h] @ end())`:                                            0,
		`avg_over_time(warren_load1[1h:7m])`:                                                 0,
		`sum_over_time(max_over_time(warren_load1[1h])[2h:13m])`:                             0,
		`increase(warren_load1[1h] anchored)`:                                                0,
		`rate(warren_load1[1h] smoothed)`:                                                    0,
		`quantile_over_time(0.5, warren_load1[1h])`:                                          0,
		`absent_over_time(warren_load1{device="none"}[1h])`:                                  0,
	}
	for name, f := range parser.Functions {
		if slices.Equal(f.ArgTypes, []parser.ValueType{parser.ValueTypeMatrix}) && !f.Experimental && name != "absent_over_time" {
			expressions[name+"(warren_load1[40m])"] = 1
		}
	}
	for expr, calls := range expressions {
		for _, step := range []time.Duration{10 * time.Minute, 40 * time.Minute, 3 * time.Hour} {
			start := now.Add(-14 * time.Hour)
			prepare := func() promql.Query {
				q, err := s.engine.NewRangeQuery(t.Context(), st.Queryable(sue), nil, expr, start, now, step)
				must(t, err)
				return q
			}
			var rewritten rollupQueryable
			rewritten.rewriteCalls(prepare().Statement().(*parser.EvalStmt))
			if len(rewritten.bySelector) != calls {
				t.Errorf("%s has %d rollups, want %d", expr, len(rewritten.bySelector), calls)
			}
			result := prepare().Exec(t.Context())
			want := fmt.Sprint(result.Value, result.Err)
			var answer parser.Value
			err := s.evaluateExpr(t.Context(), sue, expr, period{start.UnixMilli(), now.UnixMilli(), step.Milliseconds()}, func(v parser.Value, _ []string) error {
				answer = promql.String{V: v.String()}
				return nil
			})
			if got := fmt.Sprint(answer, err); got != want || strings.Contains(got, "vault") {
				t.Errorf("%s in steps of %s\n got %.600s\nwant %.600s", expr, step, got, want)
			}
		}
	}
}
