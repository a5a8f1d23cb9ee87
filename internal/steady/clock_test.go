package steady

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

const day = 24 * time.Hour

// fakeMachine has a clock without monotonic readings, so it jumps only across a restart.
type fakeMachine struct {
	*Clock
	wall time.Time
}

func newMachine(t *testing.T) *fakeMachine {
	m := &fakeMachine{wall: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)}
	m.Clock = New(Config{File: filepath.Join(t.TempDir(), "clock"), Now: func() time.Time { return m.wall }})
	m.run(0)
	return m
}

func (m *fakeMachine) run(d time.Duration) {
	m.wall = m.wall.Add(d)
	m.Earliest()
}

func (m *fakeMachine) restart(jump time.Duration) {
	m.Clock = New(m.cfg)
	m.run(jump)
}

func (m *fakeMachine) wantDoubt(t *testing.T, before, after time.Duration) {
	t.Helper()
	if m.wall.Sub(m.Earliest()) != before || m.Latest().Sub(m.wall) != after {
		t.Errorf("at %s the time is from %s to %s", m.wall, m.Earliest(), m.Latest())
	}
}

func TestAJumpIsBelievedOnceItHasLasted(t *testing.T) {
	for _, jump := range []time.Duration{3 * day, 2000 * day, -3 * day, -2000 * day} {
		m := newMachine(t)
		m.restart(jump)
		m.run(min(jump.Abs(), MaxDoubt) - time.Hour)
		m.restart(0)
		m.wantDoubt(t, max(jump, 0), max(-jump, 0))
		m.run(time.Hour)
		m.wantDoubt(t, 0, 0)
	}
}

func TestACorrectionEndsTheDoubt(t *testing.T) {
	m := newMachine(t)
	m.restart(2000 * day)
	m.run(13 * day)
	m.restart(-2000 * day)
	m.wantDoubt(t, 0, 0)

	m.restart(100 * day)
	m.run(2 * day)
	m.wantDoubt(t, 100*day, 0)
}

func TestOnlyAStepBackCanBePlausible(t *testing.T) {
	m := newMachine(t)
	m.cfg.Plausible = func(time.Time) bool { return true }
	m.restart(-day)
	m.wantDoubt(t, 0, 0)
	m.restart(5 * day)
	m.wantDoubt(t, 5*day, 0)
}

func TestADamagedFileIsReplaced(t *testing.T) {
	m := newMachine(t)
	if err := os.WriteFile(m.cfg.File, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	m.restart(day)
	m.restart(5 * day)
	m.wantDoubt(t, 5*day, 0)
}

func TestASecondJumpIsDoubtedByItself(t *testing.T) {
	m := newMachine(t)
	m.restart(21 * day)
	m.run(13 * day)
	m.restart(2000 * day)
	m.run(2 * day)
	m.wantDoubt(t, 2000*day, 0)
}
