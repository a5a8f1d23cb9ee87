package alert

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/fleet/source"
	"warren/programs/telemetry/alert/rule"
)

// measure also reports CPU time, with that of the collector, since the machine may be busy.
func measure(b *testing.B, name string, do func()) {
	used := func() time.Duration {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			b.Fatal(err)
		}
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	b.Run(name, func(b *testing.B) {
		before := used()
		for b.Loop() {
			do()
		}
		b.ReportMetric((used()-before).Seconds()*1000/float64(b.N), "cpu-ms/op")
	})
}

// sensorTable has sources of 20,000 sensors each, of which one in a hundred is silent.
func sensorTable(n int) (*fleet.Agentless, []*fleetv1.Machine) {
	wire, rows := &fleetv1.AgentlessDevices{}, make([]*fleetv1.Machine, n)
	for i := range rows {
		name := fmt.Sprint("plant", i/20_000)
		if i%20_000 == 0 {
			wire.Devices = append(wire.Devices, &fleetv1.Machine{
				Id: deviceID(name), Name: name, Presence: fleetv1.Presence_PRESENCE_ONLINE, Polled: &fleetv1.PolledDevice{IsSource: true, MaxDevices: 20_000},
			})
		}
		rows[i] = &fleetv1.Machine{
			Id: fleet.DeviceID(fleet.SourceOf(deviceID(name)), fmt.Sprint(i)), Name: fmt.Sprint("s", i, ".", name), Site: "oslo", Tags: []string{"cold"},
			Presence: fleetv1.Presence_PRESENCE_ONLINE, Polled: &fleetv1.PolledDevice{Record: &fleetv1.AgentlessRecord{Class: "sensor"}},
		}
		if i%100 == 99 {
			rows[i].Presence = fleetv1.Presence_PRESENCE_OFFLINE
		}
	}
	return fleet.NewAgentless(wire).WithChanges(rows, nil), rows
}

// sensorReports has a poll of 8 series for each sensor. One in a hundred has a low battery.
func sensorReports(rows []*fleetv1.Machine, drift float64) (bodies [][]byte) {
	for some := range slices.Chunk(rows, 200) {
		report := &agentlessv1.Report{}
		for i, row := range some {
			p := &agentlessv1.Poll{Device: row.Id, State: agentlessv1.PollState_POLL_STATE_ONLINE, Series: []*agentlessv1.Series{
				reading(series.Battery, 0.5), reading(series.BatteryLow, map[int]float64{50: 1}[i%100]), reading(series.SensorDrift, drift, "setting", "interval"),
			}}
			for value := range 5 {
				p.Series = append(p.Series, reading(series.SensorValue, rand.Float64(), "name", fmt.Sprint("v", value)))
			}
			report.Polls = append(report.Polls, p)
		}
		bodies = append(bodies, must(source.Encode(report)))
	}
	return bodies
}

// BenchmarkSensors measures what sensors cost a controller with 100 machines.
func BenchmarkSensors(b *testing.B) {
	defer debug.SetGCPercent(debug.SetGCPercent(35)) // as in the program
	for _, n := range []int{0, 10_000, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) { benchmarkSensors(b, n) })
	}
}

func benchmarkSensors(b *testing.B, n int) {
	c, random := newController(b), rand.New(rand.NewPCG(1, 1))
	for i := range 100 {
		name := c.machine(fmt.Sprint("m", i)).Name
		c.readings[name] = []fleet.Sample{{Name: series.CPUUsed, Value: 0.3}}
		for metric, v := range ordinary(random, 0) {
			m, _ := series.Lookup(metric)
			c.readings[name] = append(c.readings[name], fleet.Sample{Name: metric, LabelValue: m.Label, Value: v})
		}
	}
	var rows []*fleetv1.Machine
	c.poller.table, rows = sensorTable(n)
	c.newEngine()
	c.apply()
	bodies := sensorReports(rows, 0)
	deliver := func(age time.Duration) {
		for _, body := range bodies {
			c.poller.sequence++
			must(c.store.Deliver(b.Context(), &fleetv1.Batch{Node: idOf("hq"), Lane: string(fleet.PolledSamples), Stream: 1, Entries: []*fleetv1.Entry{
				{Sequence: c.poller.sequence, AgeMs: uint64(age.Milliseconds()), Body: body},
			}}))
		}
	}
	for age := 10 * minute; age > 0; age -= minute {
		c.deliver(age)
		deliver(age)
	}
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	b.Logf("%d MB are held", stats.HeapAlloc/1e6)

	runners := c.runners()
	aMinuteOfRules := func() {
		for _, r := range runners {
			for range minute / r.group.Interval {
				r.evaluateGroup(b.Context(), time.Now(), false)
			}
		}
	}
	refresh := func() {
		c.deliver(0)
		deliver(0)
		c.apply()
		aMinuteOfRules()
		c.engine.publish(time.Now())
	}
	refresh()
	evaluator := rule.Evaluator{Engine: c.engine.cfg.Query, Storage: c.store}
	for _, q := range [][2]string{
		{"overview", `topk(5, max by (node) (avg_over_time(warren_cpu_used_ratio[15m])) unless on (node) warren_up == 0 unless on (node) warren_agentless_up{class!="sensor"} == 0)`},
		{"member", `max_over_time(warren_cpu_used_ratio{node=~"` + idOf("m1") + `"}[1h])`},
		{"member-by-name", `warren_cpu_used_ratio{device="m1"}`},
		{"sensor-by-name", `{device="s1.plant0"}`},
		{"all-sensors", `avg(warren_sensor_value{name="v1"})`},
	} {
		measure(b, "query-"+q[0], func() { must(evaluator.Query(b.Context(), q[1], time.Now())) })
	}
	alerts := func(suffix string) {
		measure(b, "a-minute-of-rules"+suffix, aMinuteOfRules)
		measure(b, "publish"+suffix, func() { c.engine.publish(time.Now()) })
		measure(b, "list"+suffix, func() { c.list(&fleetv1.ListAlertsRequest{MaxMachines: 100}) })
		if problems := c.engine.listProblems(true); len(problems) > 0 {
			b.Fatal(problems)
		}
	}
	alerts("")
	if n == 0 {
		return
	}
	measure(b, "one-change", func() {
		row := proto.CloneOf(c.poller.table.Device(rows[0].Id))
		row.Presence = 3 - row.Presence
		c.poller.table = c.poller.table.WithChanges([]*fleetv1.Machine{row}, nil)
		c.apply()
	})
	measure(b, "a-poll-of-each", func() { deliver(0) })
	bodies = sensorReports(rows, 1)
	refresh()
	for in := range c.engine.state.allInstances {
		in.PendingFrom = in.PendingFrom.Add(-minute)
	}
	refresh()
	alerts("-while-all-drift")
}
