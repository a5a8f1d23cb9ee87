package clone_test

import (
	"net/netip"
	"testing"
	"time"

	"warren/mesh/identity"
	"warren/node/clone"
)

func TestCounter(t *testing.T) {
	now := time.UnixMilli(1_800_000_000_000)
	a, b := clone.Run(7), clone.Run(1<<20-1)
	before := uint64(now.UnixMilli()) // as older versions count
	if clone.RunOf(before) != 0 || clone.RunOf(before+5) != 0 || clone.RunOf(0) != 0 {
		t.Error("an older version is seen as a run")
	}
	held := before
	for _, run := range []clone.Run{a, b, a, a, b} { // within one millisecond, and with a clock set back
		next := run.Counter(held, now)
		if next <= held || clone.RunOf(next) != run {
			t.Errorf("after %d comes %d of run %d, want of %d", held, next, clone.RunOf(next), run)
		}
		held, now = next, now.Add(-time.Hour)
	}
	for range 1000 {
		if run := clone.NewRun(); run == 0 || run >= 1<<20 {
			t.Fatalf("run %d", run)
		}
	}
}

func TestTwoMachinesOneKey(t *testing.T) {
	now := time.UnixMilli(1_800_000_000_000)
	web := identity.NodeID{1}
	cam := identity.NodeID{2}
	var w clone.Watcher
	held := map[identity.NodeID]uint64{}
	see := func(id identity.NodeID, run clone.Run, at string) bool {
		now = now.Add(time.Second)
		held[id] = run.Counter(held[id], now)
		return w.See(identity.Endpoints{Node: id, Counter: held[id], Addresses: []netip.AddrPort{netip.MustParseAddrPort(at)}}, now)
	}
	// Restarts and new addresses are no second machine.
	for run := range clone.Run(10) {
		if see(cam, run+1, "10.0.0.9:1") || see(cam, run+1, "10.0.0.8:1") {
			t.Fatal("a machine that was restarted counts as two")
		}
	}
	if see(web, 1, "10.0.0.5:1") || see(web, 2, "10.0.0.6:1") {
		t.Error("a restart is taken for a copy")
	}
	if len(w.Pairs(now)) != 0 {
		t.Errorf("pairs %v", w.Pairs(now))
	}
	if !see(web, 1, "10.0.0.5:1") {
		t.Error("a run came back, and nobody noticed")
	}
	since := now
	see(web, 2, "10.0.0.7:1")
	pairs := w.Pairs(now)
	if len(pairs) != 1 || pairs[0].Node != web || !pairs[0].Since.Equal(since) ||
		pairs[0].Here[0].String() != "10.0.0.7:1" || pairs[0].There[0].String() != "10.0.0.5:1" {
		t.Errorf("got %+v", pairs)
	}
	// Once one of them is gone, it is over.
	if got := w.Pairs(now.Add(time.Hour)); len(got) != 0 {
		t.Errorf("an hour later %+v", got)
	}
}
