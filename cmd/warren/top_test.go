package main

import (
	"math"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestTopSortsByEveryColumn(t *testing.T) {
	f := &fleetv1.LiveFrame{Processes: []*fleetv1.LiveProcess{
		{Pid: 9, User: "z", Name: "z"},
		{Pid: 9, User: "z", Name: "z", State: "cpu", Cpu: 1},
		{Pid: 9, User: "z", Name: "z", State: "memory", Memory: 1},
		{Pid: 9, User: "z", Name: "z", State: "threads", Threads: 1},
		{Pid: 9, User: "z", Name: "z", State: "sockets", Sockets: new(uint32(1))},
		{Pid: 9, User: "z", Name: "z", State: "files", Files: new(uint32(1))},
		{Pid: 1, User: "z", Name: "z", State: "pid"},
		{Pid: 9, User: "a", Name: "z", State: "user"},
		{Pid: 9, User: "z", Name: "a", State: "name"},
	}}
	for _, order := range topOrders() {
		if got := (topOptions{sort: order, limit: 1}).processes(f); len(got) != 1 || got[0].GetState() != order {
			t.Errorf("by %s: %v", order, got)
		}
	}
}

func TestTopDrawsWhateverADeviceSends(t *testing.T) {
	const evil = "\x1b]0;x\a\n"
	f := &fleetv1.LiveFrame{
		Time: 1000, Cpu: math.NaN(), Cores: append(make([]float64, 254), -5, math.Inf(1)), MemoryUsed: 1e300, Load: []float64{1},
		Interfaces: []*fleetv1.LiveInterface{{Name: evil}}, Processes: []*fleetv1.LiveProcess{{Pid: 4711, Name: evil, User: evil, State: evil}},
	}
	for range 40 {
		f.Disks = append(f.Disks, &fleetv1.LiveDisk{Name: evil})
	}
	o := topOptions{sort: "cpu", limit: 10}
	for _, side := range []int{0, 1, 9, 200} {
		if got := topPicture(f, o, side, side, time.Unix(1, 0)); strings.ContainsAny(got, "\a\n") || strings.Contains(got, "\x1b]") {
			t.Errorf("the device drives the terminal: %q", got)
		}
	}
	if got := topPicture(f, o, 80, 24, time.Unix(7, 0)); !strings.Contains(got, "4711") || !strings.Contains(got, "No reading for 6 seconds") {
		t.Errorf("the process or the reading's age is missing: %q", got)
	}
}

func TestTopKeepsNamesOnANarrowScreen(t *testing.T) {
	f := &fleetv1.LiveFrame{Processes: []*fleetv1.LiveProcess{{Name: "systemd-journal", User: "root"}}}
	if got := topPicture(f, topOptions{sort: "cpu", limit: 1}, 60, 12, time.Time{}); !strings.Contains(got, " systemd-jour\x1b") {
		t.Errorf("the name is not cut at the edge: %q", got)
	}
}
