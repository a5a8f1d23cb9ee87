package node

import (
	"testing"
	"time"
)

func TestATidyNodeIsLeftAlone(t *testing.T) {
	t.Parallel()
	const idle = calmBytes / 10
	c := calm{}
	at := uint64(0)
	after := func(bytes uint64) bool {
		at += bytes
		return c.tidy(at)
	}
	for i := range tidyBytes/idle - 1 {
		if after(idle) {
			t.Fatalf("an idle node was tidied after %d looks", i+1)
		}
	}
	if !after(2 * idle) {
		t.Error("what an idle node leaves is never tidied")
	}
	if after(10*tidyBytes) || after(calmBytes) {
		t.Error("a node was tidied while it worked")
	}
	if !after(idle) {
		t.Error("a node was not tidied after its work")
	}
	if after(idle) {
		t.Error("a node was tidied twice")
	}
}

func TestAMomentIsNoWork(t *testing.T) {
	t.Parallel()
	if busy(8<<10, 0, 50*time.Microsecond) || busy(busyBytes/2, 0, busyTime) {
		t.Error("a node that rests is taken to work")
	}
	if !busy(busyBytes/4, 0, busyTime/10) || !busy(2*busyBytes, 0, busyTime) {
		t.Error("a node that works is taken to rest")
	}
	const largeController = 400 << 20
	if busy(2*busyBytes, largeController, busyTime) || !busy(largeController/4, largeController, busyTime) {
		t.Error("a node that holds much is judged like a small one")
	}
}

// A controller that was starved of processor time in a storm counted as resting, and spent half of
// that time on collecting.
func TestGarbageMayGrowWithTheCostOfCollecting(t *testing.T) {
	t.Parallel()
	if got := percentAtRest(36<<20, 4<<20); got != restPercent {
		t.Errorf("a device lets %d percent pile up", got)
	}
	if got := percentAtRest(240<<20, 180<<20); got < 15 {
		t.Errorf("a controller of thousands lets %d percent pile up", got)
	}
}
