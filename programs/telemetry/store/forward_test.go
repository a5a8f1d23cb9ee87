package store

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"

	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/testing/needtest"
	"warren/internal/testing/telemetrytest"
	"warren/internal/testing/waittest"
)

func (c *controller) forwardOnce() error {
	return c.forwardRound(c.mesh.Context(), c.view.Load(), true)
}

func TestForwardingSurvivesOutagesAndANewLeader(t *testing.T) {
	var down atomic.Bool
	loads := make(chan float64, 100)
	fakeRemote := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		runs, err := decodeRuns(body, maxWriteBytes)
		if err != nil || down.Load() || r.Header.Get("Authorization") != "Bearer sesame" || r.Header.Get("X-Scope-OrgID") != "acme" {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		for _, r := range runs {
			for _, p := range r.samples {
				if r.metricName() != series.Up {
					loads <- p.Value
				}
			}
		}
	}))
	defer fakeRemote.Close()
	m := newMesh(t)
	m.storage = fmt.Sprintf("remote: {write: %q, bearer_token: sesame, tenant: acme}", fakeRemote.URL)
	a, b := m.add(), m.add()
	for i, event := range []func(){
		func() {},
		func() { down.Store(true) },
		func() { down.Store(false); a.restart() },
		func() { m.leader = "b" },
		func() { m.leader = "" },
		func() { m.leader = "a" },
	} {
		event()
		m.pass(3 * time.Hour)
		for _, c := range []*controller{a, b} {
			m.pass(20 * time.Millisecond)
			c.deliver("01", minutes(i, i)...)
		}
		m.pass(time.Second)
		for _, c := range []*controller{a, b, a} {
			if err := c.forwardOnce(); (err != nil) != (down.Load() && c == a) {
				t.Errorf("round %d on %s gave %v", i, c.id, err)
			}
		}
	}
	var got []float64
	for len(loads) > 0 {
		got = append(got, <-loads)
	}
	if !slices.Equal(got, []float64{0, 1, 2, 3, 4, 5}) {
		t.Errorf("the remote storage got %v", got)
	}
}

func TestAHangingRemoteIsLeftAlone(t *testing.T) {
	fakeRemote := httptest.NewUnstartedServer(nil)
	defer fakeRemote.Close()
	m := newMesh(t)
	m.storage = fmt.Sprintf("remote: {query: 'http://%s'}", fakeRemote.Listener.Addr())
	c := m.add()
	c.remoteClient.Timeout = time.Millisecond
	c.deliver("01", minutes(1, 3)...)
	for i, skipped := range []bool{false, true, false} {
		got := c.eval(fleet.Scope{All: true}, loadCount)
		if !strings.HasPrefix(got, "3; older samples") || strings.Contains(got, "a moment ago") != skipped {
			t.Errorf("query %d gave %s", i, got)
		}
		m.pass(40 * time.Second)
	}
}

func TestVictoriaMetricsKeepsWhatExpires(t *testing.T) {
	needtest.Programs(t, "victoria-metrics")
	m := newMesh(t)
	vm, err := telemetrytest.VictoriaMetrics(waittest.Context(t), t.TempDir())
	m.must(err)
	defer vm.Kill()
	m.storage = fmt.Sprintf("retention: 1d\nremote:\n  write: %s/api/v1/write\n  query: %[1]s\n", vm.URL)
	m.pass(-72 * time.Hour)
	c := m.add()
	c.deliver("01", minutes(1, 3)...)
	c.deliver("02", minutes(1, 3)...)
	m.must(c.remoteWrite(2*time.Minute, "__name__", "io"))
	m.must(c.forwardOnce())
	m.machines[0].Name = "shop"
	m.pass(48 * time.Hour)
	c.deliver("01", minutes(4, 4)...)
	m.must(c.forwardOnce())
	waittest.Until(t, "old and new samples are read together", func() bool {
		_, err := vm.Get(t.Context(), "/internal/force_flush")
		m.must(err)
		return c.eval(fleet.Scope{All: true}, loadCount+" + count_over_time(io[3d])") == "8"
	})
	const want = `{device="shop", node="01", site="oslo"} => 10`
	c.want(`sum_over_time(warren_load1{device="shop"}[3d])`, want)
	if got := c.eval(c.view.Load().ScopeOf("tom"), `sum_over_time({__name__=~"io|warren_load1"}[3d])`); got != want {
		t.Errorf("tom reads %s", got)
	}
	vm.Kill()
	if got := c.eval(fleet.Scope{All: true}, loadCount); !strings.HasPrefix(got, "1; older samples are missing") {
		t.Errorf("without the remote storage: %s", got)
	}
}

// toPrometheus is a controller that writes to Debian's Prometheus, and began to six hours ago.
func toPrometheus(t *testing.T, config string) (c *controller, count func(device string) string) {
	needtest.Programs(t, "prometheus")
	m := newMesh(t)
	prometheus, err := telemetrytest.Prometheus(waittest.Context(t), t.TempDir(), config)
	m.must(err)
	t.Cleanup(prometheus.Kill)
	m.storage = fmt.Sprintf("remote: {write: %s/api/v1/write}", prometheus.URL)
	m.pass(-6 * time.Hour)
	c = m.add()
	m.must(c.forwardOnce())
	return c, func(device string) string {
		query := url.QueryEscape(fmt.Sprintf("count_over_time(warren_load1{device=%q}[1d])", device))
		answer, err := prometheus.Get(t.Context(), fmt.Sprintf("/api/v1/query?time=%d&query=%s", m.clock.Unix()+60, query))
		m.must(err)
		_, value, _ := strings.Cut(answer, `"value":`)
		return strings.Join(regexp.MustCompile(`"\d+"`).FindAllString(value, -1), "")
	}
}

func TestPrometheusLosesOnlyWhatIsTooOld(t *testing.T) {
	for config, want := range map[string]struct{ kept, lost string }{
		"": {`"62"`, "238"},
		"storage: {tsdb: {out_of_order_time_window: 90m}}": {`"92"`, "208"},
	} {
		c, count := toPrometheus(t, config)
		m := c.mesh
		m.pass(6 * time.Hour)
		c.deliver("01", minutes(1, 1)...)
		m.must(c.forwardOnce())
		// db has been cut off for five hours.
		m.pass(time.Minute + time.Second)
		c.deliver("01", minutes(2, 2)...)
		c.deliver("02", minutes(1, 300)...)
		m.must(c.forwardOnce())
		m.must(c.forwardOnce())
		if web, db := count("web"), count("db"); web != `"2"` || db != want.kept {
			t.Errorf("with %q Prometheus has %s samples of web and %s of db", config, web, db)
		}
		if got := fmt.Sprint(c.Problems()); !strings.Contains(got, "rejected "+want.lost+" samples of db from") || !strings.Contains(got, "as too old") {
			t.Errorf("with %q the problems are %s", config, got)
		}
		m.pass(2 * time.Hour)
		if len(c.Problems()) > 0 {
			t.Errorf("later the problems are %q", c.Problems())
		}
	}
}

func TestPrometheusGetsAllMachinesAfterAnOutage(t *testing.T) {
	c, count := toPrometheus(t, "")
	c.mesh.pass(6 * time.Hour)
	for _, node := range []string{"01", "02"} {
		entries := minutes(1, 300)
		for i, e := range entries { // enough for several requests
			samples := []fleet.Sample{{Name: series.Load1, Value: 1}}
			for mount := range 60 {
				samples = append(samples, fleet.Sample{Name: series.DiskFree, LabelValue: fmt.Sprint("/", mount), Value: float64(i)})
			}
			e.Body = series.Encode(samples)
		}
		c.deliver(node, entries...)
	}
	c.mesh.must(c.forwardOnce())
	if web, db := count("web"), count("db"); web != `"300"` || db != `"300"` || len(c.Problems()) > 0 {
		t.Errorf("Prometheus has %s samples of web and %s of db: %q", web, db, c.Problems())
	}
}

func TestPrometheusRefusingOneMachineCostsNoOther(t *testing.T) {
	c, count := toPrometheus(t, "")
	m := c.mesh
	ahead := sampleRun{labels.FromStrings(nameLabel, series.Load1, "device", "db", nodeLabel, "02"), []prompb.Sample{{Timestamp: c.now() + 10*minute}}}
	m.must(c.view.Load().settings.Remote.writeSamples(t.Context(), c.remoteClient, []sampleRun{ahead}))
	m.pass(5 * time.Minute)
	c.deliver("01", minutes(1, 3)...)
	c.deliver("02", minutes(1, 3)...)
	m.must(c.forwardOnce())
	if got := fmt.Sprint(c.Problems()); count("web") != `"3"` || !strings.Contains(got, "3 samples of db") || !strings.Contains(got, "400 Bad Request") {
		t.Errorf("Prometheus has %s samples of web: %s", count("web"), got)
	}
}

func TestARoundWaitsForARateLimitUnlessThatTakesLong(t *testing.T) {
	for retryAfter, wantRequests := range map[string]int32{"": 2, "3600": 1} {
		var requests atomic.Int32
		fakeRemote := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if requests.Add(1) == 1 {
				w.Header().Set("Retry-After", retryAfter)
				w.WriteHeader(http.StatusTooManyRequests)
			}
		}))
		t.Cleanup(fakeRemote.Close)
		m := newMesh(t)
		m.storage = fmt.Sprintf("remote: {write: %q}", fakeRemote.URL)
		c := m.add()
		c.deliver("01", minutes(1, 3)...)

		if err := c.forwardOnce(); requests.Load() != wantRequests || (err == nil) != (wantRequests == 2) {
			t.Errorf("with Retry-After %q, the round ends after %d requests with %v", retryAfter, requests.Load(), err)
		}
	}
}
