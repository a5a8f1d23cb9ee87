package screen

import (
	"testing"
	"time"

	"warren/session"
)

// TestLongFrameMeasuresNoWay: on a way of 40 ms and 100 kB/s, the time that a
// frame itself takes is none of the way's; a way that has become longer is
// noticed.
func TestLongFrameMeasuresNoWay(t *testing.T) {
	begun := time.Unix(1000, 0)
	p := newFrameWindow()
	number := uint32(0)
	send := func(at time.Duration, bytes int) uint32 {
		number++
		p.frameBudget(begun.Add(at))
		p.recordSent(number, bytes, false, begun.Add(at))
		return number
	}
	arrive := func(number uint32, at time.Duration) {
		t.Helper()
		if err := p.recordAck(number, begun.Add(at)); err != nil {
			t.Fatal(err)
		}
	}
	const ms = time.Millisecond
	arrive(send(0, 500), 40*ms)
	if p.baseRTT != 40*ms {
		t.Fatalf("the way is %v long", p.baseRTT)
	}
	first, second := send(1000*ms, 10_000), send(1000*ms, 10_000)
	arrive(first, 1140*ms)
	arrive(second, 1240*ms)
	if rate := p.peakRate(); rate < 90_000 || rate > 110_000 {
		t.Fatalf("the rate is %.0f", rate)
	}
	arrive(send(11_500*ms, 20_000), 11_740*ms)
	if p.baseRTT != 40*ms || p.probing {
		t.Errorf("by a long frame the way is %v long, emptying %v", p.baseRTT, p.probing)
	}
	arrive(send(22_000*ms, 500), 22_090*ms)
	if p.baseRTT != 90*ms {
		t.Errorf("by a short frame the way is %v long", p.baseRTT)
	}
	arrive(send(33_000*ms, 5_000), 33_250*ms)
	if p.baseRTT <= 90*ms || p.baseRTT >= 250*ms {
		t.Errorf("a long frame says nothing of a longer way: %v", p.baseRTT)
	}
}

func TestFramesFollowTheLinkUnlessThePageIsSlower(t *testing.T) {
	now := time.Unix(1000, 0)
	w := newFrameWindow()
	w.link = session.Pace{Rate: 1e6, RoundTrip: 150 * time.Millisecond}
	number := uint32(0)
	fillAndAck := func(after time.Duration) (total int) {
		for size := w.frameBudget(now); size > 0; size = w.frameBudget(now) {
			number++
			w.recordSent(number, size, false, now)
			total += size
		}
		now = now.Add(after)
		if err := w.recordAck(number, now); err != nil {
			t.Fatal(err)
		}
		return total
	}

	// Frames need no slow start, and the repair of a loss does not shrink the window.
	for _, milliseconds := range []int{160, 400, 400, 3000} {
		if sent := fillAndAck(time.Duration(milliseconds) * time.Millisecond); sent < 450_000 {
			t.Errorf("%d bytes are in flight, less than three round trips of the link", sent)
		}
	}
	if sent := fillAndAck(3 * time.Second); sent > 150_000 {
		t.Errorf("%d bytes are in flight to a page that is three seconds behind", sent)
	}

	now = now.Add(2 * time.Second)
	if sent := fillAndAck(160 * time.Millisecond); sent < 450_000 {
		t.Errorf("%d bytes are in flight after a pause, in which the page has caught up", sent)
	}
}
