package runner

import (
	"sync/atomic"
	"testing"
	"time"

	"warren/internal/testing/waittest"
)

// startFakeReboot returns once the reboot is announced, with the count of standing announcements.
func startFakeReboot(t *testing.T) (*machine, *atomic.Int32) {
	var announced atomic.Int32
	m := newMachine(t, func(r *Runner) {
		r.cfg.OrdersReboot = func(checkpoint []byte) bool { return string(checkpoint) == "the first boot" }
		r.cfg.AnnounceReboot = func() func() {
			announced.Add(1)
			return func() { announced.Add(-1) }
		}
	})

	m.hand(m.sign("", action("fake.reboot"), stored), 0)
	waittest.Until(t, "the reboot is announced", func() bool { return announced.Load() == 1 })
	return m, &announced
}

func TestARebootStaysAnnouncedWhenTheNodeStops(t *testing.T) {
	m, announced := startFakeReboot(t)
	m.stop()
	if announced.Load() != 1 {
		t.Error("the announcement was withdrawn")
	}
}

func TestARebootIsWithdrawnWhenItsRunEnds(t *testing.T) {
	m, announced := startFakeReboot(t)
	m.revoked.Store(true)
	m.Recheck()
	waittest.Until(t, "the reboot is withdrawn", func() bool { return announced.Load() == 0 && !m.MayHaveOrderedReboot() })
}

func TestOnlyARecentScriptMayHaveOrderedAReboot(t *testing.T) {
	var skipped atomic.Int64
	m := newMachine(t, func(r *Runner) {
		r.now = func() time.Time { return time.Now().Add(time.Duration(skipped.Load())) }
	})
	if m.MayHaveOrderedReboot() {
		t.Error("it is true before any job")
	}

	m.want(m.follow(m.sign("true")), done, "")
	if !m.MayHaveOrderedReboot() {
		t.Error("it is false right after a script")
	}

	skipped.Store(int64(scriptRebootWindow))
	if m.MayHaveOrderedReboot() {
		t.Error("it is still true after the window")
	}
}
