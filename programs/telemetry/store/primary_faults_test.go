package store

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/testing/waittest"
)

func TestAFaultyPrimaryStorageLeaksNothingAndIsNamed(t *testing.T) {
	p := newPrimary(t, "victoria-metrics", 24*time.Hour)
	m := p.mesh
	p.live(8*time.Hour, 10*time.Minute)
	p.settle()
	p.compact()
	var asked atomic.Int32
	says := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, strings.ReplaceAll(body, "NOW", fmt.Sprint(m.clock.Add(-90*time.Second).Unix())))
		}
	}
	answers := func(metric string) http.HandlerFunc {
		return says(200, `{"status":"success","data":{"result":[{"metric":{`+metric+`},"values":[[NOW,"777"]]}]}}`)
	}
	for _, c := range []struct {
		name, expr string
		fault      http.HandlerFunc
		problem    string
	}{
		{"another machine", "warren_load1", answers(`"__name__":"warren_load1","node":"02","customer":"bank"`), "not asked for"},
		{"no machine", "warren_load1", answers(`"__name__":"warren_load1","device":"bank"`), "not asked for"},
		{"another customer's sum", "sum by (customer) (warren_load1)", answers(`"customer":"bank"`), "not asked for"},
		{"an error that names series", "warren_load1", says(422, `{"status":"error","error":"bank"}`), "422"},
		{"a login page", "warren_load1", says(200, `<html>bank`), "cannot answer"},
		{"other JSON", "warren_load1", says(200, `{}`), "not that of a Prometheus API"},
		{"no answer", "warren_load1", func(_ http.ResponseWriter, r *http.Request) {
			asked.Add(1)
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		}, "does not answer in time"},
		{"no end of the answer", "warren_load1", func(w http.ResponseWriter, r *http.Request) {
			asked.Add(1)
			_, _ = io.Copy(io.Discard, r.Body)
			_, _ = io.WriteString(w, `{"status":"success","data":{"result":[`)
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}, "does not answer in time"},
	} {
		asked.Store(0)
		p.fault.Store(nil)
		p.remoteClient.Timeout = time.Minute
		p.live(20*time.Minute, 10*time.Minute)
		p.settle()
		p.fail(c.fault)
		if c.problem == "does not answer in time" {
			p.remoteClient.Timeout = 100 * time.Millisecond
		}
		for range 3 {
			got, remote := p.answer(p.tom(), c.expr, 6*time.Hour, nil)
			if remote || strings.Contains(got, "bank") || strings.Contains(got, "777") || !strings.Contains(got, "older samples") {
				t.Errorf("with %s, tom reads %s", c.name, got)
			}
		}
		if asked.Load() > 1 {
			t.Errorf("a storage that hangs was asked %d times", asked.Load())
		}
		p.maintainPrimary(t.Context(), &trimmer{Store: p.Store}, p.view.Load())
		p.wantProblem(c.problem)
		if !p.PrimaryFails() {
			t.Errorf("%s raises no alert", c.name)
		}
		p.want("count(warren_load1)", "2") // as rules read it
	}

	// A storage that takes samples and shows none, as under another tenant, is left nothing.
	p.remoteClient.Timeout = time.Minute
	p.fail(says(200, `{"status":"success","data":{"result":[]}}`))
	p.live(8*time.Hour, 10*time.Minute)
	m.must(p.forwardOnce())
	p.compact()
	p.wantProblem("does not show the samples")
	if got, _ := p.answer(p.tom(), `sum(count_over_time(warren_load1[8h]))`, 0, nil); got != "48" {
		t.Errorf("the controller has %s samples", got)
	}
	if got, _ := p.answer(p.tom(), `sum(count_over_time(warren_load1[1d]))`, 0, nil); !strings.Contains(got, "older samples may be missing") {
		t.Errorf("a day gives %s", got)
	}

	// A probe that has no sample to look for does not clear it.
	m.machines[0] = &fleetv1.Machine{Id: "01", Name: "web", Customer: "shop"}
	p.live(time.Hour, 10*time.Minute)
	m.must(p.forwardOnce())
	p.compact()
	p.wantProblem("does not show the samples")
}

func TestGroupsOfAnotherCustomerAreNotShown(t *testing.T) {
	p := newPrimary(t, "victoria-metrics", 24*time.Hour)
	m := p.mesh
	m.machines[1] = &fleetv1.Machine{Id: "02", Name: "db", Customer: "bank", Site: "zurich", Tags: []string{"safe"}}
	m.machines = append(m.machines, &fleetv1.Machine{Id: "04", Name: "van", Customer: "bank", Site: "oslo"}) // tom's machine is there too
	p.live(time.Hour, time.Minute)
	p.settle()
	for label, theirs := range map[string]string{"device": "db", "site": "zurich", "tags": ",safe,"} {
		expr := "sum by (" + label + ") (warren_load1)"
		p.fault.Store(nil)
		p.agrees(p.tom(), expr, 40*time.Minute, true)
		p.fail(func(w http.ResponseWriter, r *http.Request) {
			_, _ = fmt.Fprintf(w, `{"status":"success","data":{"result":[{"metric":{%q:%q},"values":[[%s,"777"]]}]}}`, label, theirs, r.FormValue("end"))
		})
		p.agrees(p.tom(), expr, 40*time.Minute, false)
	}
}

func TestAPrimaryStorageShowsNoPastOfAnotherCustomer(t *testing.T) {
	p := newPrimary(t, "victoria-metrics", 24*time.Hour)
	m := p.mesh
	p.live(time.Hour, 10*time.Minute)
	p.settle()
	m.pass(time.Minute)
	m.machines[0] = &fleetv1.Machine{
		Id: "01", Name: "web", Presence: fleetv1.Presence_PRESENCE_ONLINE,
		Customer: "mill", Moves: []*fleetv1.CustomerMove{{Time: m.clock.UnixMilli(), From: "shop"}},
	}
	p.live(8*time.Hour, 10*time.Minute)
	p.settle()
	p.compact()
	const count = `sum(count_over_time(warren_load1{node="01"}[535m]))` // all of which the storage has
	admins, _ := p.answer(p.admin(), count, 0, nil)
	toms, _ := p.answer(p.tom(), count, 0, nil)
	if admins != "53" || toms != "47" {
		t.Errorf("an admin reads %s samples, and the new customer's technician %s", admins, toms)
	}
}

func TestASlowPrimaryStorageHoldsUpNoDeliveryAndNoRule(t *testing.T) {
	p := newPrimary(t, "victoria-metrics", 24*time.Hour)
	m := p.mesh
	p.live(8*time.Hour, 10*time.Minute)
	p.settle()
	p.compact()
	p.live(time.Hour, 10*time.Minute)
	var asked atomic.Int32
	p.fail(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if asked.Add(1) == 1 {
			<-r.Context().Done()
		}
	})
	p.remoteClient.Timeout = 0
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	forwarded := make(chan error, 1)
	go func() { forwarded <- p.forwardRound(ctx, p.view.Load(), true) }()
	waittest.Until(t, "a write hangs", func() bool { return asked.Load() == 1 })

	p.deliver("01", entry(p.round+1, 0, fleet.Sample{Name: series.Load5, Value: 7}))
	if got, _ := p.answer(p.admin(), `count(last_over_time(warren_load1[1d]))`, 0, p.Store); got != "2" || asked.Load() != 1 {
		t.Errorf("a rule reads %s series, after %d requests to the storage", got, asked.Load())
	}
	giveUp()
	if <-forwarded == nil {
		t.Error("a write without an answer counts as taken")
	}

	p.fault.Store(nil)
	m.pass(5 * time.Minute)
	p.settle()
	for expr, want := range map[string]string{series.Load1: "54", series.Load5: "1"} {
		if got, remote := p.answer(p.tom(), "sum(count_over_time("+expr+"[545m]))", 0, nil); got != want || !remote {
			t.Errorf("the storage has %s samples of %s, evaluated remotely: %t", got, expr, remote)
		}
	}
}

func tomsQuerier(t testing.TB) *querier {
	c := newMesh(t).add()
	return &querier{store: c.Store, view: c.view.Load(), scope: c.tom()}
}

func FuzzEverySelectorIsConfined(f *testing.F) {
	for _, seed := range []string{
		`a`, `{node="02"} or {node=~".+"}`, `max_over_time((a / scalar(b offset 1h))[1d:] @ 5)`, `topk(scalar(a), b)`, `with{or="}"}`,
		`a{b="\"} or a{c=\""}`, `a # {node="02"}`, `{"a b", "c d"="e"}`, `WITH (x = a) x`, `a{node="01" or node="02"}`, `-a ^ on () group_right (x) b`,
	} {
		f.Add(seed)
	}
	q, promQL := tomsQuerier(f), parser.NewParser(parser.Options{})
	f.Fuzz(func(t *testing.T, text string) {
		expr, err := promQL.ParseExpr(text)
		if err != nil || !q.confineExpr(expr) {
			return
		}
		keepsLabel(expr, nodeLabel)
		dropsName(expr)
		sent, err := promQL.ParseExpr(expr.String())
		if err != nil {
			return // the storage refuses it too
		}
		for _, matchers := range parser.ExtractSelectors(sent) {
			if own := matchersOn(matchers, nodeLabel); len(own) != 1 || own[0].Type != labels.MatchRegexp || own[0].Value != "01" && own[0].Value != "-" {
				t.Errorf("%s became %s", text, sent)
			}
		}
	})
}

func FuzzAnswersStayInScopeAndRange(f *testing.F) {
	f.Add(`{"result":[{"metric":{"node":"01"},"values":[[60,"1"]]},{"metric":{"node":"01","site":"x"},"values":[[120,"NaN"],[60,"2"]]}]}`)
	f.Add(`{"result":[{"metric":{"node":"01"},"values":[[61,"1"],[-5,"1"],[9e9,"1"]]}]}`)
	f.Add(`{"result":[{"metric":{"node":"02"},"values":[[60,"1"]]},null]}`)
	q := tomsQuerier(f)
	f.Fuzz(func(t *testing.T, body string) {
		var data queryAnswer
		if jsonInto(&data)(strings.NewReader(body)) != nil {
			return
		}
		matrix, _ := q.checkAnswer(&parser.VectorSelector{}, data, minute, 2*minute, minute)
		for _, s := range matrix {
			if s.Metric.Get(nodeLabel) != "01" || s.Metric.Get("site") != "oslo" ||
				slices.ContainsFunc(s.Floats, func(p promql.FPoint) bool { return p.T != minute && p.T != 2*minute }) {
				t.Errorf("%s gave %s", body, s)
			}
		}
	})
}

func TestAnchoredAndSmoothedSelectorsAreEvaluatedLocally(t *testing.T) {
	for text, remote := range map[string]bool{`rate(a[1h])`: true, `rate(a[1h] anchored)`: false, `a smoothed`: false} {
		expr, err := parser.NewParser(parser.Options{}).ParseExpr(text)
		if err != nil {
			t.Fatal(err)
		}
		if got := tomsQuerier(t).confineExpr(expr); got != remote {
			t.Errorf("%s goes to the remote storage: %t, want %t", text, got, remote)
		}
	}
}
