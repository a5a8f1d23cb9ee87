package tracker

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/time/rate"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
)

// withSensors adds sources of 10,000 sensors each, and gives a poll of every source and sensor.
func (w *world) withSensors(count int) (polls []*agentlessv1.Poll) {
	var inventories []*agentlessv1.Poll
	for i := range count {
		name, key := fmt.Sprint("iot", i/10_000), fmt.Sprintf("s%05d", i)
		if i%10_000 == 0 {
			w.sign(name, w.polledBy("gw1"), func(s *agentlessv1.Source) { s.Kind, s.Target = "mqtt", "mqtt://192.0.2.1" })
			polls = append(polls, pollOf(name, online, ""))
		}
		id := fleet.DeviceID(sourceID(name), key)
		inventories = append(inventories, &agentlessv1.Poll{Device: id, Inventory: &fleetv1.Inventory{
			Class: "sensor", Origin: &fleetv1.Origin{Key: key, Name: key}, Area: fmt.Sprint("hall ", i%50), Hardware: &fleetv1.Hardware{Model: "TH-1", Firmware: "1.4.2"},
			Sensor: &fleetv1.Sensor{
				Dialect: "json", Settings: []*fleetv1.Setting{{Name: "interval", Reported: new("60")}},
				Usual: map[string]*fleetv1.UsualRange{"temperature": {Low: 18, High: 24}, "humidity": {Low: 30, High: 60}},
			},
		}})
		polls = append(polls, &agentlessv1.Poll{Device: id, State: online, QuietMs: new(uint64(5000)), Series: []*agentlessv1.Series{
			{Name: series.Battery, Value: 0.9},
			{Name: series.SensorValue, Labels: []string{"name", "temperature"}, Value: 21},
			{Name: series.SensorValue, Labels: []string{"name", "humidity"}, Value: 40},
		}})
	}
	for some := range slices.Chunk(inventories, 2000) {
		w.announce(some...)
	}
	return polls
}

func heapInUse() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

// withSources adds sources that are online.
func (w *world) withSources(count int) {
	var polls []*agentlessv1.Poll
	for i := range count {
		w.sign(fmt.Sprint("switch-", i))
		polls = append(polls, pollOf(fmt.Sprint("switch-", i), online, ""))
	}
	w.technician("anna")
	w.grant(`{"grants": [{"src": ["anna"], "dst": ["site:Paris"], "verbs": ["shell"], "users": ["root"]}]}`)
	w.Refresh()
	w.report("gw1", 0, polls...)
	w.tracker.rebuildLimiter.SetLimit(rate.Inf)
	w.Refresh()
}

// addSource is all that follows in the tracker and the catalogue from a new source and its first poll.
func (w *world) addSource() {
	name := fmt.Sprint("new-", w.set.Sequence())
	w.sign(name)
	w.Refresh()
	w.report("gw1", 0, pollOf(name, online, ""))
	w.Refresh()
}

// BenchmarkAddSource includes signing and verifying, but no Raft, poller or telemetry program.
// The sources stay, so run it with -benchtime 20x.
func BenchmarkAddSource(b *testing.B) {
	for _, count := range []int{20, 2000} {
		b.Run(strconv.Itoa(count), func(b *testing.B) {
			w := newWorld(b)
			w.withSources(count)
			b.ReportAllocs()
			for b.Loop() {
				w.addSource()
			}
		})
	}
}

// BenchmarkSensors measures the tracker and the catalogue, without the telemetry program.
func BenchmarkSensors(b *testing.B) {
	for _, count := range []int{10_000, 100_000} {
		w := newWorld(b)
		polls := w.withSensors(count)
		reportAll := func() {
			for some := range slices.Chunk(polls, 1000) {
				w.report("gw1", 0, some...)
				w.stored = nil
			}
			w.Refresh()
		}
		b.Run("start/"+strconv.Itoa(count), func(b *testing.B) {
			for b.Loop() {
				w.start()
			}
		})
		w.Controller = nil
		w.catalog = nil
		w.tracker = nil
		w.feature.Lanes = nil
		w.feature, w.Host.Controller = new(Tracker).Feature(w), nil
		empty := heapInUse()
		w.start()
		w.tracker.rebuildLimiter.SetLimit(rate.Inf)
		b.Run("a poll of each/"+strconv.Itoa(count), func(b *testing.B) {
			for b.Loop() {
				time.Sleep(time.Millisecond) // a poll of the same time is skipped
				reportAll()
			}
			b.ReportMetric((heapInUse()-empty)/float64(count), "B/sensor")
		})
		for name, p := range map[string]*agentlessv1.Poll{"one sensor": polls[1], "one source": polls[0]} {
			b.Run(name+" changes/"+strconv.Itoa(count), func(b *testing.B) {
				for b.Loop() {
					before := w.Roster()
					p.State = online + offline - p.GetState()
					w.report("gw1", 0, p)
					if w.Refresh() == before {
						b.Fatal("nothing has changed")
					}
				}
			})
			p.State = online
			reportAll()
		}
	}
}
