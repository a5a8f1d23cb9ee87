package store

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/testing/waittest"
)

// forwardDropping forwards to a storage that acknowledges everything, but drops some series.
func (p *primary) forwardDropping(drops func(sampleRun) bool) {
	p.fail(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		runs, err := decodeRuns(body, maxWriteBytes)
		storage := Remote{Write: p.remote.URL + "/api/v1/write"}
		if err != nil || storage.writeSamples(r.Context(), p.remoteClient, slices.DeleteFunc(runs, drops)) != nil {
			down(w, r)
		}
	})
	p.mesh.must(p.forwardOnce())
	p.fault.Store(nil)
}

func (p *primary) refuseQueries(pattern *regexp.Regexp) {
	p.fail(func(w http.ResponseWriter, r *http.Request) {
		if pattern.MatchString(r.FormValue("query")) {
			w.WriteHeader(http.StatusUnprocessableEntity)
			return
		}
		answer, _ := p.remote.Get(r.Context(), r.URL.Path+"?"+r.Form.Encode())
		fmt.Fprint(w, answer)
	})
}

func (p *primary) countKept(selector string) string {
	kept, _ := p.answer(p.admin(), "sum(count_over_time("+selector+"))", 0, p.own(p.admin()))
	return kept
}

func TestSamplesThatWereAcknowledgedAndDroppedStay(t *testing.T) {
	waittest.Long(t)
	for _, program := range []string{"victoria-metrics", "prometheus"} {
		t.Run(program, func(t *testing.T) {
			p := newPrimary(t, program, 24*time.Hour)
			p.live(time.Hour, 10*time.Minute)
			p.settle()
			p.mesh.must(p.remoteWrite(0, "__name__", "wide"))
			p.live(10*time.Minute, 10*time.Minute)
			p.forwardDropping(func(r sampleRun) bool { return r.labels.Get(deviceLabel) == "db" || r.metricName() == "wide" })
			p.live(8*time.Hour, 10*time.Minute)
			p.settle()
			p.compact()

			for selector, want := range map[string]string{
				`warren_load1{device="db"}[1d] offset 7h`:  "12",
				`warren_load1{device="web"}[1d] offset 7h`: "",
				`wide[1d]`: "1",
			} {
				if got := p.countKept(selector); got != want {
					t.Errorf("the controller keeps %q samples of %s, want %q", got, selector, want)
				}
			}
			p.wantProblem("does not show all")

			trims := &trimmer{Store: p.Store}
			for _, warns := range []bool{false, true} {
				trims.lastWindow = 0
				p.mesh.must(trims.trimSamples(t.Context(), p.view.Load()))
				if got, _ := p.answer(p.admin(), `sum(count_over_time(warren_load1[9h]))`, 0, nil); strings.Contains(got, "may be missing") != warns {
					t.Errorf("a query gives %q, want a warning: %t", got, warns)
				}
			}
		})
	}
}

func TestALossThatGoesOnIsStillReported(t *testing.T) {
	waittest.Long(t)
	p := newPrimary(t, "victoria-metrics", 48*time.Hour)
	p.live(time.Hour, 10*time.Minute)
	p.settle()
	m := p.progress.clone()
	m.Lacking["02"] = interval{p.now() - minute, p.now()}
	p.progress.set(m)

	p.live(8*time.Hour, 10*time.Minute)
	p.forwardDropping(func(r sampleRun) bool { return r.labels.Get(deviceLabel) == "db" })
	p.live(8*time.Hour, 10*time.Minute)
	p.settle()
	p.compact()
	p.wantProblem("does not show all")
	if got, _ := p.answer(p.admin(), `sum(count_over_time(warren_load1[12h]))`, 0, nil); !strings.Contains(got, "may be missing") {
		t.Errorf("a query of the later loss gives %q", got)
	}

	p.live(4*time.Hour, 10*time.Minute)
	p.settle()
	p.compact()
	if len(p.Problems()) > 0 {
		t.Errorf("after the loss has ended: %q", p.Problems())
	}
}

func TestDaysOfSamplesAreCountedWithinALimitOfTheStorage(t *testing.T) {
	waittest.Long(t)
	p := newPrimary(t, "victoria-metrics", 72*time.Hour)
	p.live(time.Hour, 10*time.Minute)
	p.settle()
	p.live(48*time.Hour, 10*time.Minute)
	p.settle()
	p.refuseQueries(regexp.MustCompile(`\[\d{6,}s\]`))
	p.compact()
	if got := p.countKept(`warren_load1[3d] offset 7h`); got != "" || len(p.Problems()) > 0 {
		t.Errorf("the controller keeps %q samples: %q", got, p.Problems())
	}
}

func TestADroppedBacklogStaysAmongManyMachines(t *testing.T) {
	waittest.Long(t)
	p := newPrimary(t, "victoria-metrics", 24*time.Hour)
	m := p.mesh
	var vans []string
	for i := range ownersPerSelector + 1 {
		vans = append(vans, fmt.Sprintf("%04x", i))
		m.machines = append(m.machines, &fleetv1.Machine{Id: vans[i], Name: fmt.Sprint("van-", i)})
	}
	p.live(12*time.Hour, 10*time.Minute)
	p.settle()
	p.compact()

	for _, van := range vans {
		p.deliver(van, minutes(1, 600)...)
	}
	m.must(p.db.CompactOOOHead(t.Context()))
	p.forwardDropping(func(r sampleRun) bool { return r.labels.Get(deviceLabel) == "van-7" })
	waittest.Until(t, "only one machine's backlog is left", func() bool {
		p.settle()
		p.compact()
		return p.countKept(`warren_load1{device!="van-7"}[1d] offset 7h`) == ""
	})
	if got := p.countKept(`warren_load1{device="van-7"}[1d]`); got != "598" {
		t.Errorf("the controller keeps %q samples", got)
	}
}

func TestNothingIsDeletedThatCannotBeCounted(t *testing.T) {
	waittest.Long(t)
	p := newPrimary(t, "victoria-metrics", 24*time.Hour)
	p.live(8*time.Hour, 10*time.Minute)
	p.settle()
	p.refuseQueries(regexp.MustCompile("count_over_time"))
	p.compact()
	const oldest = `warren_load1[1d] offset 7h`
	if got := p.countKept(oldest); got != "10" {
		t.Errorf("the controller keeps %q samples", got)
	}
	p.wantProblem("could not be counted")

	p.fault.Store(nil)
	p.compact()
	if got := p.countKept(oldest); got != "" || len(p.Problems()) > 0 {
		t.Errorf("afterwards it keeps %q samples: %q", got, p.Problems())
	}
}
