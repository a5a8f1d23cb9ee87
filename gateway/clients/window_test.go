package clients

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestFullWindowWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWindow()
		stale, round := w.enter(), uint64(0)
		for range 2*windowSize - 1 {
			round = w.enter()
		}
		began := time.Now()
		time.AfterFunc(time.Millisecond, func() { w.leave(stale) })
		time.AfterFunc(2*time.Millisecond, func() { w.leave(round) })
		for _, want := range []time.Duration{2 * time.Millisecond, 2*time.Millisecond + stallTime, 2*time.Millisecond + stallTime} {
			if w.enter(); time.Since(began) != want {
				t.Errorf("entered after %s, want %s", time.Since(began), want)
			}
		}
	})
}

func TestDamagedPacketsOfOneClientAreLimited(t *testing.T) {
	c, now, taken := &client{}, time.Now(), 0
	for range 10000 {
		if c.expect(now) {
			if taken++; taken%2 == 0 {
				c.heard(&datagram{})
			}
		}
	}
	if taken > 8*windowSize || !c.expect(now.Add(2*time.Second)) {
		t.Errorf("took %d at once, or none later", taken)
	}
}

func TestIndicesOutlastSessionsAndAreThenForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h handshakes
		for minute := range uint32(60) {
			h.issue(minute, &client{})
			if minute > 12 && (h.owner(minute-4) == nil || h.owner(minute-12) != nil) {
				t.Fatalf("minute %d: %v and %v", minute, h.young, h.old)
			}
			time.Sleep(time.Minute)
		}
	})
}
