package main

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
	"warren/node/fault"
)

func newQuery(a *app) *cobra.Command {
	var since, step string
	cmd := &cobra.Command{
		Use:   "query PROMQL",
		Short: "Query the history of your machines with PromQL",
		Long: `Evaluate a PromQL expression over the machines that you may read: now, or with
--since over a period. Series have the labels device, site, customer and tags.`,
		Example: `  warren query 'topk(5, warren_cpu_used_ratio)'
  warren query 'warren_disk_free_bytes{device="web-1"}' --since 7d
  warren query 'avg by (site) (warren_load5)' --since 1h --step 1m --json
  warren query '{device="web-1"}'`,
		Args:              exactArgs("PROMQL"),
		ValidArgsFunction: a.completeArgs(oneOf(client.MetricNames()...)),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			period, err := queryPeriod(since, step, time.Now())
			if err != nil {
				return err
			}
			// Samples are dated by the controller's clock, so it places the period.
			times, err := c.Query.Query(ctx, period)
			if err != nil {
				return err
			}
			endpoint := "query"
			form := url.Values{"query": {args[0]}}
			if start, step := times.GetStart(), times.GetStepMs(); step > 0 {
				endpoint = "query_range"
				for name, ms := range map[string]int64{"start": start, "step": step, "end": start + step*int64(times.GetPoints()-1)} {
					form.Set(name, strconv.FormatFloat(float64(ms)/1000, 'f', 3, 64))
				}
			}
			data, warnings, err := c.Prometheus(ctx, endpoint, form)
			if err != nil {
				return err
			}
			for _, w := range warnings {
				a.say("warning: %s", printable(w))
			}
			if a.json {
				// JSON of query: It is the `data` of Prometheus' HTTP API, with all labels, such as
				// `{"resultType": "vector", "result": [{"metric": {"__name__": "warren_up", "device": "web-1",
				// "node": "…"}, "value": [1795766400, "1"]}]}`. For a period, `resultType` is `matrix` and each
				// series has `values`. No match is not an error.
				return a.printJSON(data)
			}
			return a.printQuery(data, args[0])
		}),
	}
	cmd.Flags().StringVar(&since, "since", "", "evaluate from a duration ago (1h, 7d) or a time (2026-11-27T08:00:00Z) until now")
	cmd.Flags().StringVar(&step, "step", "", "time between points (1m for an hour, more for long periods); alone it implies --since 1h")
	return cmd
}

func queryPeriod(since, step string, now time.Time) (*fleetv1.QueryRequest, error) {
	const mostSteps = 11_000
	if since == "" && step == "" {
		return &fleetv1.QueryRequest{}, nil
	}
	from, err := sinceOf(cmp.Or(since, "1h"), now)
	if err != nil {
		return nil, err
	}
	length := now.Sub(time.UnixMilli(from)).Truncate(time.Millisecond)
	if length <= 0 {
		return nil, fault.New(fault.Invalid, "--since %q is not in the past", since).Try("--since 1h")
	}
	every := max(time.Second, min(length/60, time.Minute).Truncate(time.Second), (length / 360).Truncate(time.Minute))
	if step != "" {
		if every, err = parseSpan(step); err != nil || every < time.Millisecond {
			return nil, fault.New(fault.Invalid, "--step %q is not a positive duration", step).Try("--step 1m")
		}
	}
	if length/every > mostSteps {
		return nil, fault.New(fault.Invalid, "--step %s gives more than %d points", step, mostSteps).Try("a longer --step, or none")
	}
	return &fleetv1.QueryRequest{RangeMs: length.Milliseconds(), StepMs: every.Milliseconds()}, nil
}

// queryPoint is a [time, "value"] pair of the Prometheus API.
type queryPoint struct {
	at   float64
	text string
}

func (p *queryPoint) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, &[]any{&p.at, &p.text}) }

func (p *queryPoint) value() float64 {
	v, _ := strconv.ParseFloat(p.text, 64)
	return v
}

type querySeries struct {
	Metric map[string]string
	Value  queryPoint
	Values []queryPoint
}

func (a *app) printQuery(raw json.RawMessage, expr string) error {
	var data struct {
		ResultType string
		Result     json.RawMessage
	}
	if err := json.Unmarshal(raw, &data); err != nil {
		return err
	}
	if data.ResultType == "scalar" || data.ResultType == "string" {
		var p queryPoint
		if err := json.Unmarshal(data.Result, &p); err != nil {
			return err
		}
		return writeLines(a.out, []string{printable(p.text)})
	}
	var found []querySeries
	if err := json.Unmarshal(data.Result, &found); err != nil {
		return err
	}
	if len(found) == 0 {
		a.say("No series match. To see which metrics there are: warren query 'count by (__name__) ({device!=\"\"})'")
		return nil
	}
	names := queryColumns(found)
	var heading []string
	rows := make([][]string, len(found))
	for _, name := range names {
		heading = append(heading, strings.ToUpper(strings.Replace(name, "__name__", "metric", 1)))
		for j, s := range found {
			rows[j] = append(rows[j], dash(s.Metric[name]))
		}
	}
	if data.ResultType == "matrix" {
		heading = append(heading, "MIN", "MAX", "LAST", "TREND")
		axis := axisOf(found)
		for i, s := range found {
			rows[i] = append(rows[i], axis.cells(s.Values)...)
		}
	} else {
		heading = append(heading, "VALUE")
		for i, s := range found {
			rows[i] = append(rows[i], queryNumber(s.Value.value()))
		}
	}
	if !slices.ContainsFunc([]string{"sort", "topk", "bottomk"}, func(f string) bool { return strings.Contains(expr, f) }) {
		slices.SortFunc(rows, slices.Compare)
	}
	return a.table(heading, rows)
}

// queryColumns are the labels worth showing: not those that follow from a
// machine's name, nor a metric's name that all series share.
func queryColumns(found []querySeries) []string {
	shown := map[string]bool{}
	for _, s := range found {
		machine := s.Metric["device"] != "" && s.Metric["node"] != ""
		for name, value := range s.Metric {
			implied := machine && slices.Contains([]string{"node", "site", "customer", "tags"}, name)
			if !implied && (name != "__name__" || value != found[0].Metric[name]) {
				shown[name] = true
			}
		}
	}
	var first []string
	if shown["device"] {
		first = append(first, "device")
		delete(shown, "device")
	}
	return append(first, slices.Sorted(maps.Keys(shown))...)
}

// queryNumber has four significant digits, and all before the point.
func queryNumber(v float64) string {
	if size := math.Abs(v); size >= 1000 && size < 1e18 {
		return strconv.FormatFloat(v, 'f', 0, 64)
	}
	return strconv.FormatFloat(v, 'g', 4, 64)
}

// trendAxis is the time axis that the sparklines of a table share.
type trendAxis struct {
	from, to float64
	width    int
}

func axisOf(found []querySeries) trendAxis {
	const widest = 30
	x, step := trendAxis{from: math.Inf(1), to: math.Inf(-1)}, math.Inf(1)
	for _, s := range found {
		for i, p := range s.Values {
			x.from = min(x.from, p.at)
			x.to = max(x.to, p.at)
			if i > 0 {
				step = min(step, p.at-s.Values[i-1].at)
			}
		}
	}
	x.width = int(min(math.Round((x.to-x.from)/step)+1, widest))
	return x
}

// cells are a series' minimum, maximum, last value and sparkline. Each bar is the
// peak of its time, and a dot is a gap.
func (x trendAxis) cells(points []queryPoint) []string {
	bars := []rune("▁▂▃▄▅▆▇█")
	last := points[len(points)-1].value()
	points = slices.DeleteFunc(points, func(p queryPoint) bool { return math.IsNaN(p.value()) || math.IsInf(p.value(), 0) })
	low := last
	high := last
	if len(points) > 0 {
		low, high = math.Inf(1), math.Inf(-1)
	}
	for _, p := range points {
		low, high = min(low, p.value()), max(high, p.value())
	}
	line := slices.Repeat([]rune{'·'}, x.width)
	for _, p := range points {
		i := nearestOf(x.width, p.at, x.from, x.to)
		line[i] = max(line[i], bars[nearestOf(len(bars), p.value(), low, high)])
	}
	return []string{queryNumber(low), queryNumber(high), queryNumber(last), string(line)}
}

// nearestOf is which of n even marks from low to high is nearest to v.
func nearestOf(n int, v, low, high float64) int {
	share := (v - low) / (high - low)
	if math.IsNaN(share) {
		return 0
	}
	return int(math.Round(share * float64(n-1)))
}
