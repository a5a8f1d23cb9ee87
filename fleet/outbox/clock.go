package outbox

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// clock provides the system's time of day, its uptime, and an ID for the current boot.
type clock struct {
	bootID uint32
	uptime func() time.Duration // time since the boot, including sleep
	now    func() time.Time
}

// processClock returns a clock for systems that provide no boot ID. It counts every start of the
// node as a boot.
func processClock() clock {
	started := time.Now()
	return clock{bootID: rand.Uint32(), uptime: func() time.Duration { return time.Since(started) }, now: time.Now}
}

// stamp is one moment, both as uptime and as time of day (wall), in milliseconds.
type stamp struct {
	boot         uint64 // high 32 bits: a count of boots; low 32 bits: the bootID
	uptime, wall int64
}

// bootTime returns the time of day at which the machine booted, according to the clock's setting at
// the moment s.
func (s stamp) bootTime() int64 { return s.wall - s.uptime }

// bootSpan holds the earliest and the latest known moment of one boot.
type bootSpan struct{ first, last stamp }

// timeline calculates the ages of entries across reboots and changes to the time of day.
type timeline struct {
	clock clock
	// currentBoot is the value of stamp.boot for new stamps.
	currentBoot uint64

	mu    sync.Mutex
	boots []bootSpan // oldest first
}

// observeStamp extends the span of the stamp's boot to include the stamp.
func (t *timeline) observeStamp(s stamp) {
	t.mu.Lock()
	defer t.mu.Unlock()

	i, found := slices.BinarySearchFunc(t.boots, s.boot, func(b bootSpan, n uint64) int { return cmp.Compare(b.first.boot, n) })
	switch {
	case !found:
		t.boots = slices.Insert(t.boots, i, bootSpan{s, s})
	case s.uptime < t.boots[i].first.uptime:
		t.boots[i].first = s
	case s.uptime >= t.boots[i].last.uptime:
		t.boots[i].last = s
	}
}

// identifyBoot sets t.currentBoot, which is a new number if the machine has rebooted since the
// newest stamp. It must be called after all stamps on disk have been observed.
func (t *timeline) identifyBoot() {
	var last stamp
	if n := len(t.boots); n > 0 {
		last = t.boots[n-1].last
	}

	t.currentBoot = last.boot
	// The machine has rebooted if the boot ID differs, or if the uptime has gone down.
	if uint32(last.boot) != t.clock.bootID || t.clock.uptime().Milliseconds() < last.uptime {
		t.currentBoot = (last.boot>>32+1)<<32 | uint64(t.clock.bootID)
	}
	t.stampNow()
}

// stampNow returns a stamp for the present moment, and adds it to the timeline.
func (t *timeline) stampNow() stamp {
	s := stamp{boot: t.currentBoot, uptime: t.clock.uptime().Milliseconds(), wall: t.clock.now().UnixMilli()}
	t.observeStamp(s)
	return s
}

// ageMillis returns the milliseconds from then until now, including the time during which the
// machine was off.
func (t *timeline) ageMillis(then, now stamp) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	// Uptime starts again at each boot. So for each reboot since then, add the length of the boot
	// that ended and the time for which the machine was off.
	age := now.uptime - then.uptime
	for i := len(t.boots) - 1; i > 0 && t.boots[i].first.boot > then.boot; i-- {
		age += t.boots[i-1].last.uptime + downtimeBetween(t.boots[i-1], t.boots[i])
	}
	return uint64(max(age, 0))
}

// downtimeBetween returns how many milliseconds the machine was off between two boots. It prefers
// the two stamps next to the gap, because a wrong clock is then equally wrong in both. If they give
// a negative result, the machine booted without knowing the time. Its clock may have been set
// since, so the latest stamp is used instead.
func downtimeBetween(before, after bootSpan) int64 {
	if off := after.first.bootTime() - before.last.wall; off >= 0 {
		return off
	}
	return max(after.last.bootTime()-before.last.wall, 0)
}
