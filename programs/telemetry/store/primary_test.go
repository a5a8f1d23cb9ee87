package store

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/testing/needtest"
	"warren/internal/testing/telemetrytest"
	"warren/internal/testing/waittest"
)

// primary is a controller whose primary storage is a real process, behind a proxy that can fail.
type primary struct {
	*controller
	remote *telemetrytest.Server
	// fault answers in the place of the storage, unless it is nil.
	fault atomic.Pointer[http.HandlerFunc]
	round uint64
}

func newPrimary(t testing.TB, program string, ago time.Duration) *primary {
	needtest.Programs(t, program)
	m, p := newMesh(t), &primary{}
	var err error
	if program == "prometheus" {
		p.remote, err = telemetrytest.Prometheus(waittest.Context(t), t.TempDir(), "")
	} else {
		p.remote, err = telemetrytest.VictoriaMetrics(waittest.Context(t), t.TempDir())
	}
	m.must(err)
	t.Cleanup(p.remote.Kill)
	target, err := url.Parse(p.remote.URL)
	m.must(err)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch fault := p.fault.Load(); {
		case r.Header.Get("Authorization") != "Bearer sesame" || r.Header.Get("X-Scope-OrgID") != "acme":
			w.WriteHeader(http.StatusUnauthorized)
		case fault != nil:
			(*fault)(w, r)
		default:
			forward.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(proxy.Close)
	m.storage = fmt.Sprintf("remote:\n  write: %s/api/v1/write\n  query: %[1]s\n  bearer_token: sesame\n  tenant: acme\n  primary: true\n", proxy.URL)
	m.machines[0].Customer, m.machines[1].Customer = "shop", "bank"
	m.clock = m.clock.Add(7*time.Second - ago)
	p.controller = m.add()
	m.must(p.forwardOnce())
	return p
}

func (p *primary) fail(answer http.HandlerFunc) { p.fault.Store(&answer) }

func down(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }

// live passes time, in which web and db take a reading at each interval.
func (p *primary) live(d, every time.Duration) {
	for range d / every {
		p.mesh.pass(every)
		p.round++
		for _, c := range p.mesh.controllers {
			for i, node := range []string{"01", "02"} {
				v := float64(100*i) + float64(p.round%7)
				c.deliver(node, entry(p.round, time.Duration(c.id[0]-'a')*time.Millisecond, fleet.Sample{Name: series.Load1, Value: v},
					fleet.Sample{Name: series.DiskFree, LabelValue: "/", Value: 2 * v}, fleet.Sample{Name: series.DiskFree, LabelValue: "/var", Value: 3*v + 1}))
			}
		}
	}
}

// settle forwards, waits until the storage shows it, and probes.
func (p *primary) settle() {
	m := p.mesh
	m.must(p.forwardOnce())
	_, _ = p.remote.Get(m.Context(), "/internal/force_flush") // only VictoriaMetrics has and needs it
	waittest.Until(m.TB, "the storage passes the probe", func() bool {
		err := p.probePrimary(m.Context(), p.view.Load())
		return err == nil || errors.Is(err, errUnproven)
	})
	p.probeResult.Store(new(error))
}

// compact moves all samples into blocks, as the tsdb does in its own time, and tends the storage.
func (c *controller) compact() {
	c.db.EnableCompactions()
	c.mesh.must(c.db.Compact(c.mesh.Context()))
	c.db.DisableCompactions()
	c.maintainPrimary(c.mesh.Context(), &trimmer{Store: c.Store}, c.view.Load())
}

// answer evaluates as package query does, over the last span, and reports whether the remote storage has done it.
// With only, the controller's engine reads from there.
func (c *controller) answer(scope fleet.Scope, expr string, span time.Duration, only storage.Queryable) (text string, remote bool) {
	c.mesh.Helper()
	ctx := c.mesh.Context()
	end := c.mesh.clock.Add(-90 * time.Second)
	from := only
	if from == nil {
		from = c.Queryable(scope)
	}
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 1e7, Timeout: time.Hour, EnableAtModifier: true})
	q, err := engine.NewInstantQuery(ctx, from, nil, expr, end)
	if span > 0 {
		q, err = engine.NewRangeQuery(ctx, from, nil, expr, end.Add(-span), end, span/4)
	}
	c.mesh.must(err)
	defer q.Close()
	var v parser.Value
	var lines []string
	if only == nil {
		v, lines = c.Evaluate(ctx, scope, expr, q.Statement().(*parser.EvalStmt))
	}
	if remote = v != nil; !remote {
		result := q.Exec(ctx)
		c.mesh.must(result.Err)
		v = result.Value
		lines, _ = result.Warnings.AsStrings(expr, 0, 0)
	}
	switch v := v.(type) {
	case promql.Vector:
		for _, s := range v {
			lines = append(lines, fmt.Sprintf("%s %.6g", s.Metric, s.F))
		}
	case promql.Matrix:
		for _, s := range v {
			line := s.Metric.String()
			for _, p := range s.Floats {
				line += fmt.Sprintf(" %.6g@%d", p.F, p.T-end.UnixMilli())
			}
			lines = append(lines, line)
		}
	}
	slices.Sort(lines)
	return strings.TrimPrefix(strings.Join(lines, "; "), "{} "), remote
}

// own reads within a scope what is on the controller.
func (c *controller) own(scope fleet.Scope) storage.Queryable {
	return storage.QueryableFunc(func(from, to int64) (storage.Querier, error) { return c.newQuerier(scope, from, to, true) })
}

func (c *controller) admin() fleet.Scope {
	return c.view.Load().Scope(http.Header{fleet.UnfilteredHeader: {"1"}})
}

func (c *controller) tom() fleet.Scope { return c.view.Load().ScopeOf("tom") }

// agrees compares an answer with that of the controller's own engine and samples.
func (c *controller) agrees(scope fleet.Scope, expr string, span time.Duration, wantRemote bool) string {
	c.mesh.Helper()
	want, _ := c.answer(scope, expr, span, c.own(scope))
	if got, remote := c.answer(scope, expr, span, nil); got != want || remote != wantRemote {
		c.mesh.Errorf("%.200s over %s for %q, evaluated remotely: %t\n got %.900s\nwant %.900s", expr, span, scope.Name, remote, got, want)
	}
	return want
}

// Prometheus stands in for Mimir, whose API and language are the same.
func TestAPrimaryStorageAnswersAsTheControllerDoes(t *testing.T) {
	for _, program := range []string{"victoria-metrics", "prometheus"} {
		t.Run(program, func(t *testing.T) {
			p := newPrimary(t, program, 3*time.Hour)
			m, rows := p.mesh, sensors(3)
			m.list(rows...)
			for range 90 {
				p.live(time.Minute, time.Minute)
				p.polled("01", append(m.heard(0, rows, 2), m.backlog(0, 0, one("io", 1, "device", "sda"))...)...)
				m.must(p.remoteWrite(0, "__name__", "outside", "site", "oslo"))
			}
			p.settle()
			for expr, remote := range map[string]bool{
				`warren_load1`: true,
				`warren_load1{site="oslo"} or warren_load1{device=~"d.*"} offset 10m`:            true,
				`max_over_time(warren_disk_free_bytes{customer!="bank",mount="/"}[20m])`:         true,
				`sum by (site) (avg_over_time(warren_load1[20m]))`:                               true,
				`sum without (mount) (warren_disk_free_bytes) / on (node) (warren_load1 + 1)`:    true,
				`warren_disk_free_bytes / on (node) group_left () (warren_load1 + 1) > 1`:        true,
				`topk(1, warren_disk_free_bytes)`:                                                true,
				`sum(count_over_time((max by (node) (last_over_time(warren_up[90s])))[20m:1m]))`: true,
				`warren_load1 * scalar(count(warren_load1))`:                                     true,
				`count({__name__=~"warren_load1|warren_disk_free_bytes"})`:                       true,
				`label_replace(warren_load1, "where", "$1", "site", "(.*)")`:                     true,
				`count(warren_load1{node="02"}) or vector(0)`:                                    true,
				`warren_sensor_value{site="bern",name="v1"} or warren_load1`:                     true,
				`warren_sensor_value{device="s1.plant"} or warren_load1`:                         true,
				`io{device="sda"} or outside{site="oslo"} or warren_load1`:                       true,
				`label_replace(warren_load1{device="web"}, "node", "02", "", "")`:                false,
				`count_values("customer", warren_load1)`:                                         false,
				`absent(warren_load1{node="03"})`:                                                false,
				`scalar(count(warren_load1))`:                                                    false,
			} {
				for _, scope := range []fleet.Scope{p.admin(), p.tom()} {
					if p.agrees(scope, expr, 40*time.Minute, remote) == "" {
						t.Errorf("%s gives %q nothing to compare", expr, scope.Name)
					}
				}
			}
			p.agrees(p.tom(), `sum_over_time(warren_load1[1h])`, 0, true)
			p.agrees(p.tom(), `warren_load1`, 0, false) // the present
			p.agrees(p.tom(), `warren_load1`, 4*time.Minute, false)
			p.agrees(fleet.Scope{}, `count({__name__=~".+"})`, time.Hour, true)
			p.agrees(fleet.Scope{Name: "max", All: true}, `warren_load1 or warren_sensor_value`, time.Hour, true)

			// web moves to another customer, whose technician must not learn of the first.
			m.machines[0].Name = "till"
			m.machines[0].Site = ""
			m.machines[0].Customer = "mill"
			p.live(30*time.Minute, time.Minute)
			p.settle()
			p.agrees(p.tom(), `warren_load1{device="till"}`, 100*time.Minute, true)
			p.agrees(p.tom(), `count_over_time(warren_load1[100m])`, 0, false)
			for _, expr := range []string{`sum by (customer) (warren_load1)`, `sum without (node) (warren_load1)`, `label_join(warren_load1, "a", "", "customer")`} {
				if got, remote := p.answer(p.tom(), expr, 100*time.Minute, nil); strings.Contains(got, "shop") || !strings.Contains(got, "mill") || !remote {
					t.Errorf("%s gives tom %s", expr, got)
				}
			}
			m.machines = m.machines[:1] // db is revoked
			m.pass(0)
			p.agrees(p.admin(), `count(warren_load1)`, 20*time.Minute, true)
		})
	}
}

func TestScopesOfThousands(t *testing.T) {
	p := newPrimary(t, "victoria-metrics", 3*time.Hour)
	m := p.mesh
	for i := range 2000 {
		machine := &fleetv1.Machine{Id: fmt.Sprintf("%064x", i), Name: fmt.Sprint("pos-", i), Site: fmt.Sprint("site-", i%20)}
		m.machines = append(m.machines, machine)
		if i%2 == 0 {
			m.tomReads = append(m.tomReads, machine.GetId())
		}
	}
	m.pass(time.Hour)
	for _, machine := range m.machines[3:] {
		p.deliver(machine.GetId(), minutes(1, 4)...)
	}
	m.pass(2 * time.Minute)
	p.settle()
	for expr, want := range map[string]string{``: "8000", `{site="site-1"}`: "400", `{site!="site-1"}`: "7600", `{site!~"|site-1"}`: "7600"} {
		if got := p.agrees(p.admin(), `sum(count_over_time(warren_load1`+expr+`[30m]))`, 0, true); got != want {
			t.Errorf("%s has %s samples", expr, got)
		}
	}
	// A thousand IDs are more than VictoriaMetrics takes by default. The samples are then read in parts.
	p.live(6*time.Hour, 10*time.Minute)
	p.settle()
	p.compact()
	const count = `sum(count_over_time(warren_load1{device=~"pos.*"}[390m]))`
	if kept, _ := p.answer(p.tom(), count, 0, p.own(p.tom())); kept != "" {
		t.Errorf("the controller still has %s samples", kept)
	}
	if got, remote := p.answer(p.tom(), count, 0, nil); got != "4000" || remote {
		t.Errorf("tom reads %s samples, evaluated remotely: %t", got, remote)
	}
	p.wantProblem("-search.maxQueryLen")
}

func TestLookUpsFindWhatOnlyThePrimaryStorageHas(t *testing.T) {
	for _, program := range []string{"victoria-metrics", "prometheus"} {
		p := newPrimary(t, program, 24*time.Hour)
		p.mesh.pass(time.Minute)
		p.round++
		p.deliver("01", entry(p.round, 0, fleet.Sample{Name: series.DiskSize, LabelValue: "/shop", Value: 1}))
		p.deliver("02", entry(p.round, 0, fleet.Sample{Name: series.DiskSize, LabelValue: "/bank", Value: 1}))
		p.live(8*time.Hour, 10*time.Minute)
		p.settle()
		p.compact()
		lookUp := func(from storage.Queryable) string {
			q, err := from.Querier(p.now()-day, p.now())
			p.mesh.must(err)
			defer q.Close()
			size := equalMatcher(nameLabel, series.DiskSize)
			mounts, _, err := q.LabelValues(t.Context(), "mount", nil, size)
			p.mesh.must(err)
			devices, _, err := q.LabelValues(t.Context(), deviceLabel, nil, size)
			p.mesh.must(err)
			names, warnings, err := q.LabelNames(t.Context(), nil, size)
			p.mesh.must(err)
			found := 0
			for set := q.Select(t.Context(), true, &storage.SelectHints{Start: p.now() - day, End: p.now(), Func: "series"}, size); set.Next(); {
				found++
			}
			return fmt.Sprint(mounts, devices, len(names), found, len(warnings))
		}
		got := []string{lookUp(p.own(p.admin())), lookUp(p.Queryable(p.admin())), lookUp(p.Queryable(p.tom()))}
		p.fail(down)
		got = append(got, lookUp(p.Queryable(p.tom())))
		if want := []string{"[] [] 0 0 0", "[/bank /shop] [db web] 6 2 0", "[/shop] [web] 6 1 0", "[] [] 0 0 1"}; !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", program, got, want)
		}
	}
}
