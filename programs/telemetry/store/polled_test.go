package store

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"golang.org/x/time/rate"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	report "warren/fleet/source"
	"warren/internal/testing/needtest"
	"warren/internal/testing/telemetrytest"
	"warren/internal/testing/waittest"
)

const (
	good    = agentlessv1.PollState_POLL_STATE_ONLINE
	failed  = agentlessv1.PollState_POLL_STATE_OFFLINE
	message = agentlessv1.PollState_POLL_STATE_UNSPECIFIED

	upCount = "sum(count_over_time(warren_agentless_up[1d]))"
)

func deviceID(name string) string { return fleet.DeviceID(fmt.Sprintf("%016x", name), "") }

// watch puts devices into the roster, all in one state and polled once a minute.
func (m *fakeMesh) watch(presence fleetv1.Presence, names ...string) {
	wire := &fleetv1.AgentlessDevices{Readers: []*fleetv1.Reader{{Name: "eve", Machines: []string{fleet.SourceOf(deviceID("ups"))}}}}
	for _, name := range names {
		wire.Devices = append(wire.Devices, &fleetv1.Machine{
			Id: deviceID(name), Name: name, Site: "oslo", Presence: presence, Since: m.clock.UnixMilli(),
			Polled: &fleetv1.PolledDevice{EveryMs: 60_000, Unpolled: presence == fleetv1.Presence_PRESENCE_UNSPECIFIED},
		})
	}
	m.agentless = fleet.NewAgentless(wire)
	m.pass(0)
}

func watching(t *testing.T, names ...string) (*fakeMesh, *controller) {
	m := newMesh(t)
	m.watch(fleetv1.Presence_PRESENCE_ONLINE, names...)
	return m, m.add()
}

func one(name string, value float64, labels ...string) *agentlessv1.Series {
	return &agentlessv1.Series{Name: name, Labels: labels, Value: value}
}

func poll(device string, state agentlessv1.PollState, all ...*agentlessv1.Series) *agentlessv1.Poll {
	return &agentlessv1.Poll{Device: deviceID(device), State: state, Series: all}
}

func (m *fakeMesh) report(age time.Duration, polls ...*agentlessv1.Poll) *fleetv1.Entry {
	body, err := report.Encode(&agentlessv1.Report{Polls: polls})
	m.must(err)
	m.reports++
	return &fleetv1.Entry{Sequence: base + m.reports, AgeMs: uint64(age.Milliseconds()), Body: body}
}

// backlog is a good poll of "ups" in each minute, from oldest to newest minutes ago.
func (m *fakeMesh) backlog(oldest, newest int, all ...*agentlessv1.Series) (out []*fleetv1.Entry) {
	for ago := oldest; ago >= newest; ago-- {
		out = append(out, m.report(time.Duration(ago)*time.Minute, poll("ups", good, all...)))
	}
	return out
}

func (c *controller) polled(poller string, entries ...*fleetv1.Entry) uint64 {
	c.mesh.Helper()
	receipt, err := c.Deliver(c.mesh.Context(), &fleetv1.Batch{Node: poller, Lane: string(fleet.PolledSamples), Stream: 1, Entries: entries})
	c.mesh.must(err)
	return receipt.GetSequence()
}

func TestPollsArriveOnceAndBesideThePollersOwnReadings(t *testing.T) {
	m, c := watching(t, "ups")
	c.deliver("01", minutes(1, 3)...)
	backlog := m.backlog(99, 0, one(series.Battery, 0.5))
	c.polled("01", backlog[:60]...)
	c.restart()
	if polls, readings := c.polled("01"), c.deliver("01"); polls != base+60 || readings != base+3 {
		t.Errorf("after a restart the receipts are %d and %d, want 60 and 3", polls-base, readings-base)
	}
	c.polled("01", backlog...)
	c.want(upCount, "100")
	c.want(loadCount, "3")
	c.want("sum by (device, site) (count_over_time(warren_battery_ratio[1d]))", `{device="ups", site="oslo"} => 100`)
	c.want(`count({node=~"-.*"} or warren_ledger or warren_up{device="ups"})`, "")
}

func TestADeviceThatIsNotInTheRosterLosesAndBlocksNothing(t *testing.T) {
	m, c := watching(t, "ups")
	c.polled("01", m.report(0, poll("new", good), poll("removed", good), poll("ups", failed)))
	c.want("sum by (device) (warren_agentless_up)", `{device="ups"} => 0`)
	m.watch(fleetv1.Presence_PRESENCE_ONLINE, "new")
	c.want("sum by (device) (warren_agentless_up)", `{device="new"} => 1`)
}

func TestOnlyAFullPollEndsItsSeries(t *testing.T) {
	m, c := watching(t, "printer")
	jam := one(series.PrinterFault, 1, "fault", "jammed")
	c.polled("01", m.report(time.Minute, poll("printer", good, jam)), m.report(0, poll("printer", message, one(series.Messages, 2, "kind", "error"))))
	c.want("sum(warren_printer_fault) + sum(warren_agentless_up)", "2")
	c.restart()
	m.pass(time.Minute)
	c.polled("01", m.report(0, poll("printer", good)))
	c.want("warren_printer_fault", "")
	c.want("sum(warren_messages)", "2")
	m.pass(time.Minute)
	c.polled("01", m.report(0, poll("printer", agentlessv1.PollState_POLL_STATE_UNKNOWN, one(series.AgentlessUp, 1))))
	c.want("warren_agentless_up", "")
}

func TestAnUnknownDeviceIsNotUpAndItsBacklogStaysWhole(t *testing.T) {
	m, c := watching(t, "ups")
	c.polled("01", m.backlog(1, 0)...)
	m.pass(90 * time.Second)
	m.watch(fleetv1.Presence_PRESENCE_UNSPECIFIED, "ups")
	c.want("warren_agentless_up", "")
	c.want("sum(warren_agentless_up offset 1m) + sum(warren_agentless_unpolled)", "2")
	m.pass(150 * time.Second)
	c.polled("01", m.backlog(3, 0)...)
	m.watch(fleetv1.Presence_PRESENCE_ONLINE, "ups")
	c.want("sum(count_over_time(warren_agentless_up[5m:5s]))", "60")
	c.want("warren_agentless_unpolled", "")
}

func TestOfTwoPollersInAPartitionOneIsKept(t *testing.T) {
	m, c := watching(t, "ups")
	for range 10 {
		c.polled("01", m.report(0, poll("ups", good, one(series.Battery, 1))))
		m.pass(20 * time.Second)
		c.polled("02", m.report(0, poll("ups", failed)))
		m.pass(40 * time.Second)
	}
	c.want("sum(count_over_time(warren_agentless_up[8m30s])) + sum(min_over_time(warren_agentless_up[8m30s]))", "9")
	c.want("sum(warren_battery_ratio)", "1")
	m.pass(20 * time.Second) // the first one has died
	c.polled("02", m.report(0, poll("ups", failed)))
	c.want("sum(warren_agentless_up) + absent(sum(warren_battery_ratio))", "1")
}

func TestALateBacklogFillsOnlyTheGapBeforeATakeOver(t *testing.T) {
	m, c := watching(t, "ups")
	c.polled("01", m.backlog(30, 21, one(series.Battery, 1), one(series.OnBattery, 1))...)
	late := append(m.backlog(20, 16, one(series.Battery, 1), one(series.OnBattery, 1)), m.backlog(15, 5, one(series.Battery, 1))...)
	c.polled("02", m.backlog(9, 0, one(series.Battery, 0.5))...)
	m.pass(7 * time.Second)
	c.polled("01", late...)
	c.want(upCount, "31")
	c.want("sum(changes(warren_battery_ratio[1h]))", "1")
	c.want("warren_on_battery offset 14m", "")
	c.want("sum(warren_battery_ratio)", "0.5")
}

func TestAPollerForgesNothing(t *testing.T) {
	m, c := watching(t, "ups", "nas")
	forged := []*agentlessv1.Series{
		one("ALERTS", 1), one(series.Up, 1), one(ledgerName, 1), one(series.Unpolled, 1), one("warren:logins:sum1h", 1), one("", 1), one("a\x1b", 1),
		one("a", 1, "node", "01"), one("a", 1, "site", "rome"), one("a", 1, "tags", ",x,"), one("a", 1, "__name__", "b"),
		one("a", 1, "b"), one("a", 1, "b", "1", "b", "2"), one("a", 1, "b", "\n"), one("a", 1, "b", strings.Repeat("x", maxLabelBytes)),
		one(series.Battery, 1, "device", "nas"), one(series.OnBattery, 1, "severity", "info"),
	}
	ancient := m.report(0, poll("nas", good))
	ancient.AgeMs = math.MaxUint64
	c.polled("01", ancient, &fleetv1.Entry{Sequence: base + 2, Body: []byte{0xff}})
	m.reports++
	c.polled("01", m.report(0, &agentlessv1.Poll{Device: "02", State: good}, poll("ups", failed, append(forged, one(series.AgentlessUp, 1, "a", "b"), one("kept", 1))...)))
	c.want(`sum by (__name__, device) ({__name__=~".+", device!="web"})`,
		`{__name__="kept", device="ups"} => 1; {__name__="warren_agentless_up", device="ups"} => 0; {__name__="warren_series_omitted", device="ups"} => `+fmt.Sprint(len(forged)))
	c.wantProblem("web sent a series that was dropped")
}

func TestPollersHaveBudgets(t *testing.T) {
	m, c := watching(t, "ups", "nas")
	many := func(first, n int) (out []*agentlessv1.Series) {
		for i := range n {
			out = append(out, one("a", 1, "i", fmt.Sprint(first+i)))
		}
		return out
	}
	c.polled("01", m.report(3*time.Minute, poll("ups", good, many(0, report.MaxSeries+5)...)))
	c.want("count(a) + sum(warren_series_omitted)", fmt.Sprint(report.MaxSeries+5))
	c.wantProblem("web sent a poll of more than 10000 series")
	c.polled("01", m.report(2*time.Minute, poll("ups", good, many(report.MaxSeries, report.MaxSeries)...)))
	c.want("sum(warren_series_omitted)", "1")
	c.wantProblem("more than 20000 series in use")

	c.pollLane("02").seriesLimiter = rate.NewLimiter(0, 3)
	c.polled("02", m.report(0, poll("nas", good, many(0, 10)...)))
	c.want(`sum(warren_series_omitted{device="nas"})`, "7")
	c.pollLane("02").sampleLimiter = rate.NewLimiter(0, 0)
	_, err := c.Deliver(t.Context(), &fleetv1.Batch{Node: "02", Lane: string(fleet.PolledSamples), Stream: 1, Entries: m.backlog(0, 0)})
	if connect.CodeOf(err) != connect.CodeResourceExhausted {
		t.Errorf("a flood gave %v", err)
	}
}

func TestAnExportersSeriesKeepTheirOwnDeviceLabel(t *testing.T) {
	m, c := watching(t, "nas")
	c.polled("01", m.report(0, poll("nas", good, one("node_load1", 2), one("node_bytes", 3, "device", "eth0"), one("node_bytes", 4, "device", "eth1"))))
	c.want(`sum(node_load1{device="nas", site="oslo"})`, "2")
	c.want(`sum by (device, site) (node_bytes{device="eth0"})`, `{device="eth0", site="oslo"} => 3`)
	c.want(`sum(node_bytes{device!~"eth0|nas"})`, "4")
	c.record(nameLabel, "rate", nodeLabel, deviceID("nas"), "device", "eth0", "site", "oslo")
	c.record(nameLabel, "rate", nodeLabel, deviceID("nas"), "device", "nas", "site", "oslo")
	c.want("sum by (device) (rate)", `{device="eth0"} => 1; {device="nas"} => 1`)
}

func TestReadingEveryMemberShowsNothingOfASource(t *testing.T) {
	m, c := watching(t, "ups", "nas")
	c.polled("01", m.report(0, poll("ups", good, one("of_ups", 1)), poll("nas", good, one("of_nas", 1, "secret", "x"))))
	c.record(nameLabel, "total")
	m.must(c.remoteWrite(0, "__name__", "written"))
	roster := fleet.NewRoster(&fleetv1.Roster{Readers: []*fleetv1.Reader{
		{Node: "1", Name: "ann", All: true, Admin: true}, {Node: "2", Name: "eve", All: true}, {Node: "3", Name: "max", All: true},
	}}).WithAgentless(m.agentless)
	for reader, want := range map[string]string{
		"ann": "[of_nas of_ups total warren_agentless_up warren_up written] [nas ups web]",
		"eve": "[of_ups warren_agentless_up warren_up written] [ups web]",
		"max": "[warren_up written] [web]",
	} {
		q, err := c.Queryable(roster.ScopeOf(reader)).Querier(0, c.now()+minute)
		m.must(err)
		names, _, err := q.LabelValues(t.Context(), nameLabel, nil)
		m.must(err)
		devices, _, err := q.LabelValues(t.Context(), deviceLabel, nil)
		m.must(err)
		m.must(q.Close())
		if got := fmt.Sprint(names, devices); got != want {
			t.Errorf("%s sees %s, want %s", reader, got, want)
		}
	}
}

func TestANewControllerIsFilledWithPollsWithoutDoubles(t *testing.T) {
	m, a := watching(t, "ups")
	backlog := m.backlog(299, 0, one("node_bytes", 1, "device", "eth0"))
	a.polled("01", backlog...)
	a.record(nameLabel, "ups:mean", nodeLabel, deviceID("ups"))
	m.pass(300 * time.Millisecond) // each dates the polls differently
	b := m.add()
	b.polled("01", backlog[100:200]...) // the outbox no longer has the first 100
	b.fill()
	b.polled("01", backlog[200:]...)
	for _, c := range m.controllers {
		c.fill()
		c.want(upCount, "300")
		c.want(`sum(count_over_time(node_bytes{device="eth0"}[1d])) + sum(count_over_time(ups:mean[1d]))`, "301")
	}
	m.fillBytes = 0
	b.fill()
	if m.fillBytes > 500 {
		t.Errorf("controllers that agree sent %d bytes of samples", m.fillBytes)
	}
}

func TestPollsGoToRemoteStorageAndComeBack(t *testing.T) {
	needtest.Programs(t, "victoria-metrics")
	m := newMesh(t)
	vm, err := telemetrytest.VictoriaMetrics(waittest.Context(t), t.TempDir())
	m.must(err)
	defer vm.Kill()
	m.storage = fmt.Sprintf("retention: 1d\nremote:\n  write: %s/api/v1/write\n  query: %[1]s\n", vm.URL)
	m.pass(-72 * time.Hour)
	m.watch(fleetv1.Presence_PRESENCE_ONLINE, "ups")
	c := m.add()
	m.must(c.forwardOnce())
	m.pass(time.Hour)
	m.must(c.forwardOnce())
	c.polled("01", m.backlog(29, 0, one("io", 1, "device", "sda"), one("io", 1))...) // after an outage
	m.must(c.forwardOnce())
	m.pass(48 * time.Hour)
	c.polled("01", m.backlog(0, 0)...)
	waittest.Until(t, "the old polls are read back", func() bool {
		_, err := vm.Get(t.Context(), "/internal/force_flush")
		m.must(err)
		return c.eval(fleet.Scope{All: true}, `sum by (device) (count_over_time(io{site="oslo"}[3d]))`) == `{device="sda"} => 30; {device="ups"} => 30`
	})
	c.want(`sum(count_over_time(io{device="sda"}[3d]))`, "30")
	if got := c.eval(fleet.Scope{Name: "max", All: true}, "count_over_time(io[3d])"); got != "" {
		t.Errorf("without a grant on the source one reads %s", got)
	}
}

func TestAGapThatIsFilledDuringForwardingCountsAsLacking(t *testing.T) {
	m, c := watching(t, "ups")
	arrived := make(chan struct{})
	release := make(chan struct{})
	holdFirst := sync.OnceFunc(func() {
		close(arrived)
		<-release
	})
	fakeStorage := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { holdFirst() }))
	defer fakeStorage.Close()
	m.storage = fmt.Sprintf("remote:\n  write: %s\n", fakeStorage.URL)
	m.pass(0)
	c.polled("02", m.backlog(1, 0)...)
	c.polled("01", m.backlog(4, 4)...) // fills a gap in time to be sent

	forwarded := make(chan error)
	go func() { forwarded <- c.forwardOnce() }()
	<-arrived
	c.polled("01", m.backlog(3, 3)...)
	close(release)
	m.must(<-forwarded)

	m.must(c.forwardOnce())
	unsent := c.now() - 3*minute
	if got := c.progress.peek().Lacking[deviceID("ups")]; got != (interval{unsent, unsent}) {
		t.Errorf("the remote storage is known to lack %v, want only the poll at %d", got, unsent)
	}
}

// BenchmarkAMinuteOfPolls takes 2,000 interfaces of 8 series on 40 switches, and 1,000 probes.
func BenchmarkAMinuteOfPolls(b *testing.B) {
	m := newMesh(b)
	var names []string
	var polls []*agentlessv1.Poll
	for i := range 1040 {
		names = append(names, fmt.Sprint(i))
		p := poll(names[i], good, one(series.ProbeSeconds, 0.01))
		for port := 0; i < 40 && port < 50*8; port++ {
			p.Series = append(p.Series, one(fmt.Sprint("warren_interface_", port%8), float64(port), "interface", fmt.Sprint("Gi0/", port/8)))
		}
		polls = append(polls, p)
	}
	m.watch(fleetv1.Presence_PRESENCE_ONLINE, names...)
	c := m.add()
	heap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}
	before := heap()
	for b.Loop() {
		b.StopTimer()
		entries := make([]*fleetv1.Entry, 60) // one each second
		for i := range entries {
			var some []*agentlessv1.Poll
			for j := i; j < len(polls); j += len(entries) {
				some = append(some, polls[j])
			}
			entries[i] = m.report(0, some...)
		}
		b.StartTimer()
		for _, e := range entries {
			m.pass(time.Second)
			c.polled("01", e)
		}
	}
	b.ReportMetric((heap()-before)/1e6, "MB-held")
}
