package heartbeat

import (
	"context"
	"testing"
	"time"
	"unsafe"

	"warren/mesh/gossip"
	"warren/mesh/identity"
)

// Neither testing/synctest nor package time can move the wall clock by itself. So these tests move
// the wall clock's reading in the times that were noted before a jump, the opposite way.
func beforeJump(t *testing.T, noted time.Time, jump time.Duration) time.Time {
	t.Helper()
	moved := noted.Add(-jump)
	if noted == noted.Round(0) { // it lacks a monotonic reading
		return moved
	}
	type layout struct {
		_         uint64
		monotonic time.Duration
	}
	(*layout)(unsafe.Pointer(&moved)).monotonic += jump
	if !moved.Equal(noted) || noted.Round(0).Sub(moved.Round(0)) != jump {
		t.Fatal("time.Time has another layout")
	}
	return moved
}

func jumps() []time.Duration {
	return []time.Duration{time.Minute, -time.Minute, 365 * 24 * time.Hour, -365 * 24 * time.Hour}
}

func TestFaultAControllersClockJumps(t *testing.T) {
	for _, jump := range jumps() {
		r, key := NewRegister(NewTable(meshID)), newKey(t)
		attending, left := identity.NodeID{1}, identity.NodeID{2}
		awaited, stranded := identity.NodeID{3}, key.ID()
		began := time.Now()
		r.Attend(attending, nil)
		r.Attend(left, nil)()
		r.Expect(awaited, func() time.Time { return began.Round(0).Add(-jump) })
		r.Attend(stranded, gossip.Sign(key, meshID, 1, 0))()
		r.Hear(attending, gossip.Sign(key, meshID, 2, gossip.Stranded))
		for _, m := range r.waiting {
			m.lastContactAt = beforeJump(t, m.lastContactAt, jump)
			m.offlineAt = beforeJump(t, m.offlineAt, jump)
		}
		noted, follower := time.Now(), NewTable(meshID)
		for _, due := range []struct {
			id    identity.NodeID
			after time.Duration
		}{{left, gracePeriod}, {stranded, signOfLifeTimeout}, {awaited, firstContactTimeout}} {
			offlineAt := func(now time.Time) bool {
				r.expireWaiting(now)
				news, _ := r.table.Since(0, nil)
				follower.Take(news)
				s := follower.Get(due.id)
				return !s.Online && !s.Since.IsZero()
			}
			if offlineAt(began.Add(due.after-tick)) || !offlineAt(noted.Add(due.after)) {
				t.Errorf("after a jump of %s, the machine that has %s is not offline just then", jump, due.after)
			}
		}
		if !follower.Get(attending).Online {
			t.Errorf("after a jump of %s, a machine that attends is not online", jump)
		}
	}
}

func TestFaultAClockThatJumpsIsNoOverload(t *testing.T) {
	for _, jump := range jumps() {
		var l Load
		ctx, cancel := context.WithCancel(t.Context())
		woke := make(chan bool)
		const pause = 30 * time.Second // ended by cancel, so that a busy machine is not late
		go func() { woke <- l.pauseAndMeasure(ctx, pause) }()
		for jumped := false; !jumped; time.Sleep(time.Millisecond) {
			l.mu.Lock()
			if !l.due.IsZero() {
				l.due, jumped = beforeJump(t, l.due, jump), true
			}
			l.mu.Unlock()
		}
		during := l.Since()
		cancel()
		<-woke
		if !during.IsZero() || !l.Since().IsZero() {
			t.Errorf("a jump of %s is an overload", jump)
		}
	}
}

// A device's clock reaches the controllers as the counter of its metadata.
func TestFaultADevicesClockJumps(t *testing.T) {
	for _, jump := range jumps() {
		run(t, func(t *testing.T, r *Register) {
			key, neighbour := newKey(t), identity.NodeID{9}
			id := key.ID()
			signed := func(clock time.Duration, power gossip.Power) []byte {
				return gossip.Sign(key, meshID, uint64(time.Now().Add(clock).UnixMilli()), power)
			}
			r.Attend(id, signed(0, 0))()
			leave := r.Attend(id, signed(jump, 0)) // it has started anew
			r.is(t, id, time.Second, "online")
			r.Hear(id, signed(jump, gossip.Suspending))
			r.is(t, id, time.Second, "asleep")
			r.Hear(id, signed(jump, 0))
			r.is(t, id, time.Second, "online")
			leave()
			var last []byte
			for range 20 {
				last = signed(jump, gossip.Stranded)
				r.Hear(neighbour, last)
				r.is(t, id, gossip.StrandedEvery, "online")
			}
			r.Hear(neighbour, last)
			r.is(t, id, signOfLifeTimeout-gossip.StrandedEvery+tick, "offline") // a sign from the future lasts no longer
		})
	}
}
