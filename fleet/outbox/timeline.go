package outbox

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// clock is the system's time.
type clock struct {
	bootID uint32
	uptime func() time.Duration // since that boot, sleep included
	now    func() time.Time
}

// processClock is for systems that do not name their boots: there every start of
// the node counts as one.
func processClock() clock {
	started := time.Now()
	return clock{bootID: rand.Uint32(), uptime: func() time.Duration { return time.Since(started) }, now: time.Now}
}

// stamp is a moment by both clocks, in milliseconds.
type stamp struct {
	boot         uint64 // a count of boots in the high half, the bootID in the low
	uptime, wall int64
}

// booted is the time of day of the boot, as the clock was set at that moment.
func (s stamp) booted() int64 { return s.wall - s.uptime }

// boot is the earliest and the latest moment known of one.
type boot struct{ first, last stamp }

// timeline works out ages across reboots and changes of the time of day.
type timeline struct {
	clock   clock
	current uint64

	mu    sync.Mutex
	boots []boot // oldest first
}

func (t *timeline) observe(s stamp) {
	t.mu.Lock()
	defer t.mu.Unlock()
	i, found := slices.BinarySearchFunc(t.boots, s.boot, func(b boot, n uint64) int { return cmp.Compare(b.first.boot, n) })
	switch {
	case !found:
		t.boots = slices.Insert(t.boots, i, boot{s, s})
	case s.uptime < t.boots[i].first.uptime:
		t.boots[i].first = s
	case s.uptime >= t.boots[i].last.uptime:
		t.boots[i].last = s
	}
}

// start numbers this boot, after all stamps on disk have been observed.
func (t *timeline) start() {
	var last stamp
	if n := len(t.boots); n > 0 {
		last = t.boots[n-1].last
	}
	t.current = last.boot
	if uint32(last.boot) != t.clock.bootID || t.clock.uptime().Milliseconds() < last.uptime {
		t.current = (last.boot>>32+1)<<32 | uint64(t.clock.bootID)
	}
	t.now()
}

func (t *timeline) now() stamp {
	s := stamp{boot: t.current, uptime: t.clock.uptime().Milliseconds(), wall: t.clock.now().UnixMilli()}
	t.observe(s)
	return s
}

// age is the milliseconds from then until now.
func (t *timeline) age(then, now stamp) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	age := now.uptime - then.uptime
	for i := len(t.boots) - 1; i > 0 && t.boots[i].first.boot > then.boot; i-- {
		age += t.boots[i-1].last.uptime + downtime(t.boots[i-1], t.boots[i])
	}
	return uint64(max(age, 0))
}

// downtime is how long the machine was off between two boots. The readings next
// to the gap share their error, if they have one. Where they make no sense, the
// machine woke up without the time, and may have been told it since.
func downtime(before, after boot) int64 {
	if off := after.first.booted() - before.last.wall; off >= 0 {
		return off
	}
	return max(after.last.booted()-before.last.wall, 0)
}
