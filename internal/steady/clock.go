package steady

import (
	"encoding/json"
	"os"
	"sync"
	"time"

	"warren/internal/disk"
)

const (
	// MaxDoubt is the running time after which any jump is believed.
	MaxDoubt = 14 * 24 * time.Hour
	// saveEvery is also the widest jump that is believed at once, since a restart loses that much of the count.
	saveEvery = 10 * time.Minute
)

// Config is what a Clock needs.
type Config struct {
	// File keeps the count. It is created at the first reading.
	File string
	// Now is the wall clock, whose monotonic readings give the running time.
	Now func() time.Time
	// NotBefore is a time that is known to have come. It counts where there is no file yet.
	NotBefore time.Time
	// Plausible tells that a clock which was set back to that time is believed at once. It may be nil.
	Plausible func(time.Time) bool
}

// Clock is safe for concurrent use. It notices a jump only if it was read before it, so its users
// read it when they start and then regularly. A nil Clock is the wall clock.
type Clock struct {
	cfg Config

	mu          sync.Mutex
	count       count
	read, saved time.Time
}

// count is the content of the file.
type count struct {
	// Time is the last believed time plus the running time since.
	Time time.Time `json:"time"`
	// Jump is how far the wall clock was from Time when it began to disagree, and Doubted how long ago that is.
	Jump    time.Duration `json:"jump"`
	Doubted time.Duration `json:"doubted"`
}

// New touches no file yet.
func New(cfg Config) *Clock { return &Clock{cfg: cfg} }

// Earliest returns a time that has certainly come.
func (c *Clock) Earliest() time.Time {
	earliest, _ := c.bounds()
	return earliest
}

// Latest returns a time that has certainly not passed.
func (c *Clock) Latest() time.Time {
	_, latest := c.bounds()
	return latest
}

func (c *Clock) bounds() (earliest, latest time.Time) {
	if c == nil {
		return time.Now(), time.Now()
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	now := c.cfg.Now()
	wall := now.Round(0)
	if c.read.IsZero() {
		c.count = c.load(wall)
		c.read = now
	}
	c.count.advance(max(0, now.Sub(c.read)), wall)
	if wall.Before(c.count.Time) && c.cfg.Plausible != nil && c.cfg.Plausible(wall) {
		c.count = count{Time: wall}
	}
	c.read = now
	if now.Sub(c.saved) >= saveEvery {
		c.save()
	}

	if wall.Before(c.count.Time) {
		return wall, c.count.Time
	}
	return c.count.Time, wall
}

func (c *count) advance(elapsed time.Duration, wall time.Time) {
	c.Time = c.Time.Add(elapsed)
	c.Doubted += elapsed
	gap := wall.Sub(c.Time)
	c.Jump = min(max(c.Jump, min(gap, 0)), max(gap, 0)) // the part of it that has not been corrected

	if c.Doubted >= min(c.Jump.Abs(), MaxDoubt) { // a further jump is doubted by itself
		*c = count{Time: c.Time.Add(c.Jump), Jump: gap - c.Jump}
	}
	if wall.Sub(c.Time).Abs() <= saveEvery {
		*c = count{Time: wall}
	}
}

// load believes the wall clock where there is no readable file.
func (c *Clock) load(wall time.Time) count {
	var saved count
	text, err := os.ReadFile(c.cfg.File)
	switch {
	case err == nil && json.Unmarshal(text, &saved) == nil && !saved.Time.IsZero():
		return saved
	case wall.Before(c.cfg.NotBefore):
		return count{Time: c.cfg.NotBefore}
	}
	return count{Time: wall}
}

// save ignores errors: an outdated file only puts deletions off.
func (c *Clock) save() {
	c.saved = c.read
	if text, err := json.Marshal(c.count); err == nil {
		_ = disk.Save(c.cfg.File, text)
	}
}
