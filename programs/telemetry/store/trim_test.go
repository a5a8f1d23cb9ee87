package store

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/testing/waittest"
)

func TestControllersKeepWhatRulesReadAndWhatIsUnsent(t *testing.T) {
	p := newPrimary(t, "victoria-metrics", 4*24*time.Hour)
	m, settings := p.mesh, p.mesh.storage
	m.storage = ""
	m.rules = `groups: [{name: g, rules: [{alert: A, expr: "max_over_time(slow:sum[3d] offset 1w) > 1"}]}]`
	p.progress.set(forwardProgress{})
	b := m.add()
	p.hasFilled.Store(true)
	p.live(10*time.Hour, 10*time.Minute) // before the switch
	m.storage = settings
	m.pass(10 * time.Minute)
	m.must(p.forwardOnce())
	recorded := p.Appender(t.Context())
	for _, name := range []string{"slow:sum", "warren:load_per_core:mean1h", "unread:sum"} { // a default rule reads the second
		_, err := recorded.Append(0, labels.FromStrings(nameLabel, name, nodeLabel, "01"), p.now(), 1)
		m.must(err)
	}
	m.must(recorded.Commit())
	p.live(48*time.Hour, 10*time.Minute)
	p.settle()
	m.must(b.forwardOnce())

	const loads, disks = `sum(count_over_time(warren_load1{device="web"}[9d]))`, `sum(count_over_time(warren_disk_free_bytes{device="web",mount="/"}[9d]))`
	kept := func(c *controller, expr string) (n int) {
		text, _ := c.answer(c.admin(), expr, 0, c.own(c.admin()))
		_, _ = fmt.Sscan(text, &n) // no series is 0
		return n
	}
	wantAll := func(when string) {
		t.Helper()
		for _, c := range m.controllers {
			for _, expr := range []string{loads, disks} {
				if got, _ := c.answer(c.tom(), expr, 0, nil); got != fmt.Sprint(p.round-1) {
					t.Errorf("%s, %s on %s is %s of %d", when, expr, c.id, got, p.round-1)
				}
			}
		}
	}
	for _, c := range m.controllers {
		c.compact()
		// Each has the 60 readings from before the switch. DiskFillingUp reads 27 hours.
		l := kept(c, loads) - 60
		d := kept(c, disks) - 60
		r := kept(p.controller, `sum(count_over_time(slow:sum[9d]))`)
		if l < 6 || l > 4*6 || d < 28*6 || d > 30*6 || r != 1 {
			t.Errorf("%s keeps %d loads, %d disks and %d recorded samples", c.id, l, d, r)
		}
	}
	hourly := kept(p.controller, `sum(count_over_time(warren:load_per_core:mean1h[9d]))`)
	unread := kept(p.controller, `sum(count_over_time(unread:sum[9d]))`)
	if hourly != 1 || unread != 0 {
		t.Errorf("%d samples of an hourly series are kept, and %d of one that no rule reads", hourly, unread)
	}
	wantAll("after trimming")
	p.restart()
	p.hasFilled.Store(true)
	wantAll("after a restart")
	before := kept(b, loads)
	m.must(b.newFiller().fillFromPeers(t.Context(), b.view.Load(), b.now()))
	if after := kept(b, loads); after != before {
		t.Errorf("b has copied %d samples again", after-before)
	}
	if got := p.deliver("01"); got != p.round {
		t.Errorf("the receipt is %d of %d", got, p.round)
	}

	p.fail(down)
	p.live(24*time.Hour, 10*time.Minute)
	if p.forwardOnce() == nil {
		t.Fatal("samples were forwarded to a storage that is down")
	}
	m.must(b.forwardOnce())
	b.compact()
	b.wantProblem("has no samples since")
	b.wantProblem("cannot answer queries: it answered 502")
	if got, _ := b.answer(b.tom(), loads, 0, nil); !strings.Contains(got, "older samples are missing") || kept(b, loads) != before+24*6 {
		t.Errorf("in the outage b has %d samples, and answers %s", kept(b, loads), got)
	}
	p.fault.Store(nil)
	wantAll("while the storage is behind")
	p.settle()
	p.compact()
	wantAll("after the outage")
	if got, remote := p.answer(p.tom(), `sum(count_over_time(warren_load1[2d]))`, 0, nil); got != "288" || !remote || len(p.Problems()) > 0 {
		t.Errorf("the storage has %s samples, evaluated remotely: %t; %q", got, remote, p.Problems())
	}

	m.rules = `groups: [{name: g, rules: [{alert: A, expr: "max_over_time(warren_load1[1d]) > 1"}]}]`
	m.pass(0)
	p.compact()
	p.wantProblem("Alert rules read further back")

	m.storage = strings.Replace(settings, "  primary: true\n", "", 1)
	m.pass(0)
	wantAll("after switching off")
	m.storage = ""
	m.pass(0)
	if got, _ := p.answer(p.tom(), loads, 0, nil); !strings.Contains(got, "older samples are missing") {
		t.Errorf("without a remote storage the answer is %s", got)
	}
}

func TestABacklogIsNotDeletedBeforeItIsForwarded(t *testing.T) {
	p := newPrimary(t, "victoria-metrics", 24*time.Hour)
	m := p.mesh
	m.machines = append(m.machines, &fleetv1.Machine{Id: "04", Name: "van"})
	p.live(12*time.Hour, 10*time.Minute)
	p.settle()
	p.deliver("04", minutes(1, 600)...)
	m.must(p.db.CompactOOOHead(t.Context()))
	p.compact()
	m.must(p.remoteWrite(3*time.Hour, "__name__", "late"))
	m.pass(2 * time.Minute)
	p.settle()
	for expr, want := range map[string]string{`warren_load1{device="van"}`: "600", `late`: "1"} {
		if got, remote := p.answer(p.admin(), "sum(count_over_time("+expr+"[11h]))", 0, nil); got != want || !remote {
			t.Errorf("the storage has %s samples of %s, evaluated remotely: %t", got, expr, remote)
		}
	}
	p.fail(down)
	if p.remoteWrite(3*time.Hour, "__name__", "later") == nil {
		t.Error("a late sample was acknowledged that will not be forwarded")
	}
}

func TestANewLeaderForwardsWhatItCopies(t *testing.T) {
	p := newPrimary(t, "victoria-metrics", 24*time.Hour)
	m := p.mesh
	p.live(time.Hour, 10*time.Minute) // none of which is forwarded
	b := m.add()
	m.leader = "b"
	p.live(time.Hour, 10*time.Minute)
	m.must(b.forwardRound(t.Context(), b.view.Load(), false))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); b.runFill(ctx) }()
	waittest.Until(t, "b has copied from a", b.hasFilled.Load)
	cancel()
	<-done
	p.controller = b
	p.settle()
	if got, remote := p.answer(p.tom(), `sum(count_over_time(warren_load1[2h]))`, 0, nil); got != "11" || !remote {
		t.Errorf("the storage has %s samples, evaluated remotely: %t", got, remote)
	}
}

func TestRejectedSamplesStayAndAreToldOf(t *testing.T) {
	p := newPrimary(t, "prometheus", 24*time.Hour)
	m := p.mesh
	m.machines = append(m.machines, &fleetv1.Machine{Id: "04", Name: "van"})
	p.live(12*time.Hour, 10*time.Minute)
	p.settle()
	p.deliver("04", minutes(1, 600)...)
	m.pass(2 * time.Minute)
	p.settle()
	p.compact()
	const count = `sum(count_over_time(warren_load1{device="van"}[11h]))`
	if kept, _ := p.answer(p.admin(), count, 0, p.own(p.admin())); kept != "600" {
		t.Errorf("the controller keeps %s samples", kept)
	}
	if got, _ := p.answer(p.admin(), count, 0, nil); !strings.Contains(got, "may be missing") {
		t.Errorf("an admin reads %s", got)
	}
	if got, _ := p.answer(p.tom(), count, 0, nil); got != "" {
		t.Errorf("tom, who may not read van, reads %s", got)
	}
}

func TestAPollThatFillsAGapStaysAndIsToldOf(t *testing.T) {
	p := newPrimary(t, "victoria-metrics", 24*time.Hour)
	m := p.mesh
	m.watch(fleetv1.Presence_PRESENCE_ONLINE, "ups")
	m.pass(time.Hour)
	p.polled("02", m.backlog(0, 0)...)
	p.settle()
	p.polled("01", m.backlog(29, 20, one("io", 1))...)
	p.live(8*time.Hour, 10*time.Minute)
	p.settle()
	p.compact()
	const count = `sum(count_over_time(io[10h]))`
	kept, _ := p.answer(p.admin(), count, 0, p.own(p.admin()))
	if got, _ := p.answer(p.admin(), count, 0, nil); kept != "10" || !strings.Contains(got, "may be missing") {
		t.Errorf("the controller keeps %s samples, and answers %s", kept, got)
	}
}

// BenchmarkDiskOfAMonth gives the blocks that a controller has for each machine, with and without a primary storage.
func BenchmarkDiskOfAMonth(b *testing.B) {
	const machines, days = 4, 30
	for range b.N {
		p := newPrimary(b, "victoria-metrics", (days+1)*24*time.Hour)
		m, random := p.mesh, rand.New(rand.NewPCG(1, 1))
		m.machines = nil
		for i := range machines {
			m.machines = append(m.machines, &fleetv1.Machine{Id: fmt.Sprintf("%064x", i), Name: fmt.Sprint("pos-", i), Presence: fleetv1.Presence_PRESENCE_ONLINE})
		}
		for p.round < days*24*60 {
			p.round++
			m.pass(time.Minute + time.Duration(random.IntN(9)-4)*time.Millisecond)
			var reading []fleet.Sample
			for _, metric := range series.All()[:40] { // as bench/fleet simulates them
				s := fleet.Sample{Name: metric.Name}
				switch {
				case metric.Name == series.Time, metric.Name == series.Uptime:
					s.Value = float64(m.clock.Unix())
				case metric.Unit == series.Ratio, strings.Contains(metric.Name, "_load"):
					s.Value = float64(random.IntN(5000)) / 10_000
				case metric.Unit == series.Bytes, metric.Unit == series.BytesPerSecond:
					s.Value = float64(1<<36 + random.IntN(1<<20))
				}
				reading = append(reading, s)
				if metric.Label != "" {
					reading[len(reading)-1].LabelValue = "/"
				}
			}
			hourly := p.Appender(b.Context())
			for _, machine := range m.machines {
				p.deliver(machine.GetId(), entry(p.round, 0, reading...))
				for i := 0; p.round%60 == 0 && i < 7; i++ { // as many as the default rules record
					_, err := hourly.Append(0, labels.FromStrings(nameLabel, "warren:logins:sum1h", nodeLabel, machine.GetId(), "i", fmt.Sprint(i)), p.now(), random.Float64())
					m.must(err)
				}
			}
			m.must(hourly.Commit())
		}
		report := func(unit string) {
			var size int64
			for _, block := range p.db.Blocks() {
				size += block.Size()
			}
			b.ReportMetric(float64(size)/machines/1e6, unit)
		}
		p.db.EnableCompactions()
		m.must(p.db.Compact(b.Context()))
		report("MB/machine")
		p.settle()
		p.compact()
		report("MB/machine-with-primary")
	}
}
