package steady

import (
	"encoding/json"
	"os"
	"sync"
	"time"

	"warren/internal/disk"
)

const (
	// MaxDoubt is the running time after which a jump of any size is accepted.
	MaxDoubt = 14 * 24 * time.Hour
	// saveInterval is how often the counted time is saved. It is also the largest jump that is
	// accepted at once, since a restart can lose that much of the counted time.
	saveInterval = 10 * time.Minute
)

// Config configures a Clock.
type Config struct {
	// File is the path of the file that stores the counted time. It is created when the Clock is
	// first read.
	File string
	// Now reads the wall clock. The monotonic readings in its results give the running time.
	Now func() time.Time
	// NotBefore is a time that is known to have been reached. If there is no file yet, the counted
	// time starts no earlier than NotBefore.
	NotBefore time.Time
	// Plausible reports whether a wall clock that has been set back to the given time is accepted
	// at once. It may be nil.
	Plausible func(time.Time) bool
}

// Clock gives a lower and an upper bound of the true time. It notices a jump only if it was read
// before the jump, so its users read it when they start and then regularly. It is safe for
// concurrent use. A nil Clock returns the wall clock's time.
type Clock struct {
	cfg Config

	mu                  sync.Mutex
	state               clockState
	lastRead, lastSaved time.Time
}

// clockState is the content of the file.
type clockState struct {
	// Time is the counted time: the last accepted time of the wall clock, plus the running time
	// since then.
	Time time.Time `json:"time"`
	// Jump is how far the wall clock was from Time when the two began to differ. Doubted is the
	// running time since then.
	Jump    time.Duration `json:"jump"`
	Doubted time.Duration `json:"doubted"`
}

// New returns a Clock. It does not read or write the file yet.
func New(cfg Config) *Clock { return &Clock{cfg: cfg} }

// Earliest returns a time that has certainly been reached.
func (c *Clock) Earliest() time.Time {
	earliest, _ := c.readBounds()
	return earliest
}

// Latest returns a time that has certainly not passed.
func (c *Clock) Latest() time.Time {
	_, latest := c.readBounds()
	return latest
}

// readBounds advances the counted time, and returns it and the wall clock's time, the earlier one
// first.
func (c *Clock) readBounds() (earliest, latest time.Time) {
	if c == nil {
		return time.Now(), time.Now()
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	now := c.cfg.Now()
	// Round(0) strips the monotonic reading.
	wall := now.Round(0)
	if c.lastRead.IsZero() {
		c.state = c.loadState(wall)
		c.lastRead = now
	}

	c.state.advance(max(0, now.Sub(c.lastRead)), wall)
	// A wall clock that has been set back is accepted at once if its time is plausible.
	if wall.Before(c.state.Time) && c.cfg.Plausible != nil && c.cfg.Plausible(wall) {
		c.state = clockState{Time: wall}
	}

	c.lastRead = now
	if now.Sub(c.lastSaved) >= saveInterval {
		c.saveState()
	}

	if wall.Before(c.state.Time) {
		return wall, c.state.Time
	}
	return c.state.Time, wall
}

// advance adds the elapsed running time, and accepts a jump of the wall clock that has lasted long
// enough.
func (c *clockState) advance(elapsed time.Duration, wall time.Time) {
	c.Time = c.Time.Add(elapsed)
	c.Doubted += elapsed
	gap := wall.Sub(c.Time)
	// Keep only the part of the jump that the wall clock has not taken back, by clamping Jump
	// between 0 and gap.
	c.Jump = min(max(c.Jump, min(gap, 0)), max(gap, 0))

	// Accept the jump. Any further jump since then starts its own period of doubt.
	if c.Doubted >= min(c.Jump.Abs(), MaxDoubt) {
		*c = clockState{Time: c.Time.Add(c.Jump), Jump: gap - c.Jump}
	}
	// A small difference is accepted at once.
	if wall.Sub(c.Time).Abs() <= saveInterval {
		*c = clockState{Time: wall}
	}
}

// loadState reads the file. If there is no readable file, it starts from the wall clock, or from
// NotBefore if that is later.
func (c *Clock) loadState(wall time.Time) clockState {
	var saved clockState
	text, err := os.ReadFile(c.cfg.File)
	switch {
	case err == nil && json.Unmarshal(text, &saved) == nil && !saved.Time.IsZero():
		return saved
	case wall.Before(c.cfg.NotBefore):
		return clockState{Time: c.cfg.NotBefore}
	}
	return clockState{Time: wall}
}

// saveState writes the file. It ignores errors, because an outdated file only postpones deletions.
func (c *Clock) saveState() {
	c.lastSaved = c.lastRead
	if text, err := json.Marshal(c.state); err == nil {
		_ = disk.Save(c.cfg.File, text)
	}
}
