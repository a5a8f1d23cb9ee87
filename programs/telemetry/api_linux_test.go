package main

import (
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/rpc"
	"warren/internal/testing/needtest"
	"warren/internal/testing/telemetrytest"
	"warren/internal/testing/waittest"
)

func startWithSamples(t *testing.T) program {
	p := start(t, t.TempDir())
	_, err := p.deliver("01", 1, 3, 3)
	must(t, err)
	_, err = p.deliver("02", 1, 3, 3, fleet.Sample{Name: series.DiskFree, LabelValue: `C:\"ö"`, Value: 1e12})
	must(t, err)
	return p
}

func TestAnswersAreFilteredByScope(t *testing.T) {
	p := startWithSamples(t)
	now := time.Now().Unix()
	for path, secret := range map[string]string{
		"/api/v1/query?query=warren_load1": "vault",
		fmt.Sprintf("/api/v1/query_range?query=warren_load1&start=%d&end=%d&step=1m", now-600, now): "vault",
		`/api/v1/series?match[]={node="02"}`:          "vault",
		"/api/v1/labels":                              "customer",
		"/api/v1/label/customer/values":               "bank",
		"/api/v1/label/node/values?match[]=warren_up": "02",
		"/api/v1/label/__name__/values":               series.DiskFree,
		`/federate?match[]={node!=""}`:                "vault",
	} {
		for caller, may := range map[string]bool{"": true, "0a": true, "0b": false, "stranger": false} {
			p.Caller = caller
			got, err := p.Get(t.Context(), path)
			if err != nil || strings.Contains(got, secret) != may || strings.Contains(got, "ledger") || strings.Contains(got, "null") {
				t.Errorf("%s for %q: %s, %v", path, caller, got, err)
			}
		}
	}
	write := telemetrytest.EncodeWrite(telemetrytest.Sample{Labels: []string{"__name__", "io"}, At: time.Now()})
	p.Caller = "0a"
	must(t, p.Write(t.Context(), write))
	p.Caller = "0b"
	if err := p.Write(t.Context(), write); !strings.HasPrefix(fmt.Sprint(err), "403") {
		t.Errorf("a write by no admin gave %v", err)
	}
	p.want("/api/v1/label/device/values", `["web"]`)
	p.want("/api/v1/query?query=io", `"result":[]`)
}

func TestPrometheusAPI(t *testing.T) {
	p := startWithSamples(t)
	for path, want := range map[string]string{
		"query?query=1%2B1&time=4":                         `{"resultType":"scalar","result":[4,"2"]}`,
		"query?query=time()&time=2020-01-01T00:00:00Z":     `"1577836800"`,
		"query_range?query=1/0&start=1.5&end=2&step=0.5":   `[{"metric":{},"values":[[1.5,"+Inf"],[2,"+Inf"]]}]`,
		"label/device/values?limit=1&start=-9e18&end=9e18": `["vault"],"warnings"`,
		"metadata?metric=warren_up":                        `"type":"gauge"`,
		"status/buildinfo":                                 `"version":"3.`,
		"query?query=sum(":                                 `400 {"status":"error","errorType":"bad_data"`,
		"query?query=1&time=NaN":                           "RFC 3339",
		"query?query=" + strings.Repeat("(", 20_000):       "longer than 16 KiB",
		"query?query=warren_up*on()warren_up":              `422 {"status":"error","errorType":"execution"`,
		"query?query=max_over_time(vector(1)[100y:1ms])":   "subquery",
		"query_range?query=1&start=0&end=1e9&step=1":       "more than 11000 steps",
		"query_range?query=1&start=2&end=1&step=1":         "before the start",
		"query_range?query=1&start=1&end=2&step=0":         "positive",
		"query_range?query=1":                              "needs start, end and step",
		"series":                                           "match[] is missing",
	} {
		p.want("/api/v1/"+path, want)
	}
}

func TestCharts(t *testing.T) {
	p := startWithSamples(t)
	p.Caller = "0b"
	c := fleetv1connect.NewQueryServiceClient(rpc.Client(p, p.URL))
	res, err := c.Query(t.Context(), &fleetv1.QueryRequest{
		Expressions: []string{"warren_load1", "min_over_time(warren_load1[$step])", "7"}, RangeMs: 2.5 * 3600_000, StepMs: 3600_000,
	})
	must(t, err)
	var got string
	for _, r := range res.GetResults() {
		for _, s := range r.GetSeries() {
			got += fmt.Sprint(s.GetLabels()["device"], s.GetValues())
		}
	}
	if want := "web[NaN NaN 3]web[NaN NaN 1][7 7 7]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	p.Caller = "0a"
	res, err = c.Query(t.Context(), &fleetv1.QueryRequest{Expressions: []string{"warren_load1"}, Limit: 1})
	must(t, err)
	if r := res.GetResults()[0]; r.GetTotal() != 2 || len(r.GetSeries()) != 1 || res.GetPoints() != 1 {
		t.Errorf("an instant with a limit gave %v", res)
	}
	if _, err = c.Query(t.Context(), &fleetv1.QueryRequest{Expressions: []string{"warren_load1[1h]"}}); connect.CodeOf(err) != connect.CodeInvalidArgument {
		t.Errorf("a range vector gave %v", err)
	}
}

func TestPrometheusFederatesAndPromtoolQueries(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "prometheus")
	p := startWithSamples(t)
	target, err := url.Parse(p.URL)
	must(t, err)
	fakeNode := httptest.NewServer(&httputil.ReverseProxy{Transport: p, Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }})
	defer fakeNode.Close()
	for _, args := range [][]string{
		{"instant", "warren_load1"}, {"range", "warren_load1"}, {"series", "--match=warren_load1"}, {"labels", "device"},
	} {
		out, err := exec.Command("promtool", "query", args[0], fakeNode.URL, args[1]).CombinedOutput()
		if err != nil || !strings.Contains(string(out), "vault") {
			t.Errorf("promtool query %s: %s, %v", args, out, err)
		}
	}
	prometheus, err := telemetrytest.Prometheus(waittest.Context(t), t.TempDir(), fmt.Sprintf(`
scrape_configs:
  - job_name: warren
    scrape_interval: 2s
    honor_labels: true
    metrics_path: /federate
    params: {'match[]': ['{device!=""}', warren_up]}
    static_configs: [{targets: ['%s']}]
remote_write:
  - url: %s/api/v1/write
    queue_config: {batch_send_deadline: 100ms}
`, fakeNode.Listener.Addr(), fakeNode.URL))
	must(t, err)
	defer prometheus.Kill()
	for s, expr := range map[*telemetrytest.Server]string{
		prometheus: `warren_disk_free_bytes{device="vault", mount="C:\\\"ö\""} == 1e12`,
		p.Server:   `up{job="warren"} == 1`,
	} {
		waittest.Until(t, expr, func() bool {
			got, _ := s.Get(t.Context(), "/api/v1/query?query="+url.QueryEscape(expr))
			return strings.Contains(got, `"value"`)
		})
	}
}

// The program must take the whole way: settings, forwarding, the probe, and each kind of request.
func TestAPrimaryStorageAnswersChartsAndThePrometheusAPI(t *testing.T) {
	needtest.Programs(t, "victoria-metrics")
	vm, err := telemetrytest.VictoriaMetrics(waittest.Context(t), t.TempDir())
	must(t, err)
	defer vm.Kill()
	// Only the storage has these samples.
	then := time.Now().Add(-3 * time.Hour)
	must(t, vm.Write(t.Context(), telemetrytest.EncodeWrite(telemetrytest.Sample{
		Labels: []string{"__name__", series.Load5, "node", "01"}, At: then.Add(-72 * time.Hour),
	})))
	for node, value := range map[string]float64{"01": 5, "02": 700} {
		must(t, vm.Write(t.Context(), telemetrytest.EncodeWrite(telemetrytest.Sample{
			Labels: []string{"__name__", series.Load15, "device", "former", "node", node}, At: then, Value: value,
		})))
	}
	p := startWithSamples(t)
	settings := &fleetv1.Document{Kind: fleet.StorageDocument, Body: fmt.Appendf(nil, "remote: {write: %s/api/v1/write, query: %[1]s, primary: true}", vm.URL)}
	checked, err := fleetv1connect.NewQueryServiceClient(rpc.Client(p, p.URL)).CheckStorage(t.Context(), &fleetv1.CheckStorageRequest{Body: settings.GetBody()})
	if err != nil || !strings.Contains(checked.GetRedacted(), "\n  primary: true\n") { // by which the node holds it back from older controllers
		t.Errorf("the settings are shown as %v, %v", checked, err)
	}
	p.apply(settings)
	p.Caller = "0b"
	chart := func() string {
		res, err := fleetv1connect.NewQueryServiceClient(rpc.Client(p, p.URL)).Query(t.Context(), &fleetv1.QueryRequest{
			Expressions: []string{"sum(max_over_time(warren_load15[1h]))"}, RangeMs: 4 * 3600_000, StepMs: 3600_000, End: then.UnixMilli() + 1000,
		})
		must(t, err)
		var out []any
		for _, s := range res.GetResults()[0].GetSeries() {
			out = append(out, s.GetValues())
		}
		return fmt.Sprint(out, res.GetResults()[0].GetWarnings())
	}
	waittest.Until(t, "the storage evaluates a chart", func() bool {
		_, err := vm.Get(t.Context(), "/internal/force_flush")
		must(t, err)
		got := chart()
		counts, err := vm.Get(t.Context(), "/metrics")
		must(t, err)
		return got == "[[NaN NaN NaN NaN 5]] []" && !strings.Contains(counts, `vm_http_requests_total{path="/api/v1/query_range"} 0`)
	})
	p.want("/api/v1/query?query=max_over_time(warren_load15[4h])", `"result":[{"metric":{"device":"web","node":"01","site":"oslo"},"value"`)
	p.want("/api/v1/series?match[]=warren_load15", `"data":[{"__name__":"warren_load15","device":"web","node":"01","site":"oslo"}]`)
	p.want("/api/v1/label/__name__/values", series.Load15)
	p.want("/api/v1/label/__name__/values", series.Load5) // which has no sample of today
	p.want("/api/v1/query?query=default_rollup(warren_load15[4h])", "400")
	vm.Kill()
	if got := chart(); !strings.Contains(got, "older samples are missing") {
		t.Errorf("without the storage the chart is %s", got)
	}
	p.want("/api/v1/label/__name__/values", "older samples are missing")
	p.want("/api/v1/series?match[]=warren_load15", "older samples are missing")
	p.want("/federate?match[]=warren_load1", `node="01",site="oslo"} 3`)
}
