package dispatch

import (
	"iter"
	"log/slog"
	"slices"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/job"
)

func TestMachinesThatComeAndGoTakeLittleOfTheLeadersTime(t *testing.T) {
	members := &Members{Members: job.Members{Machines: slices.Values([]job.Machine{})}}
	d := New(Config{
		Jobs:    func() (uint64, iter.Seq[Document]) { return 1, slices.Values([]Document{}) },
		Members: func() *Members { return members }, Log: slog.New(slog.DiscardHandler),
		Roster: func() *fleet.Roster { return fleet.NewRoster(&fleetv1.Roster{}) }, // always another
	})
	for cost, want := range map[time.Duration]int{time.Millisecond: 120, 40 * time.Millisecond: 30, time.Second: 12} {
		l := &leader{Dispatcher: d, jobSet: &jobSet{}, open: map[job.ID]*jobMemory{{1}: {}}, dirty: map[job.ID]bool{}, meshPassCost: cost}
		passes, start := 0, time.Now()
		for step := range 600 {
			l.markDirtyJobs(start.Add(time.Duration(step) * 100 * time.Millisecond))
			passes += len(l.dirty)
			clear(l.dirty)
		}
		if passes != want {
			t.Errorf("%d passes of %s in a minute, want %d", passes, cost, want)
		}
	}
}
