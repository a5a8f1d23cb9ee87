package store

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"warren/fleet"
	"warren/fleet/series"
	"warren/scripts/telemetrytest"
	"warren/scripts/waittest"
)

func (c *controller) forwardOnce() error { return c.forward(c.mesh.Context(), c.view.Load(), true) }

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
				if r.name() != series.Up {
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
	c.outside.Timeout = time.Millisecond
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
	if _, err := exec.LookPath("victoria-metrics"); err != nil {
		t.Skip("victoria-metrics is missing: scripts/setup.sh fleet")
	}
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
