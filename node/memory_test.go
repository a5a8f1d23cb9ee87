package node

import (
	"testing"
	"time"
)

func TestATidyNodeIsLeftAlone(t *testing.T) {
	t.Parallel()
	const idle = quietBytes / 10
	c := quietDetector{}
	at := uint64(0)
	after := func(bytes uint64) bool {
		at += bytes
		return c.shouldRelease(at)
	}
	for i := range releaseBytes/idle - 1 {
		if after(idle) {
			t.Fatalf("an idle node was tidied after %d looks", i+1)
		}
	}
	if !after(2 * idle) {
		t.Error("what an idle node leaves is never tidied")
	}
	if after(10*releaseBytes) || after(quietBytes) {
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
	if isBusy(8<<10, 0, 50*time.Microsecond) || isBusy(busyBytes/2, 0, busyWindow) {
		t.Error("a node that rests is taken to work")
	}
	if !isBusy(busyBytes/4, 0, busyWindow/10) || !isBusy(2*busyBytes, 0, busyWindow) {
		t.Error("a node that works is taken to rest")
	}
	const largeController = 400 << 20
	if isBusy(2*busyBytes, largeController, busyWindow) || !isBusy(largeController/4, largeController, busyWindow) {
		t.Error("a node that holds much is judged like a small one")
	}
}

// A controller that was starved of processor time in a storm counted as resting, and spent half of
// that time on collecting.
func TestGarbageMayGrowWithTheCostOfCollecting(t *testing.T) {
	t.Parallel()
	if got := gcPercentWhenIdle(36<<20, 4<<20); got != idleGCPercent {
		t.Errorf("a device lets %d percent pile up", got)
	}
	if got := gcPercentWhenIdle(240<<20, 180<<20); got < 15 {
		t.Errorf("a controller of thousands lets %d percent pile up", got)
	}
}
