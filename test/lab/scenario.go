//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// scenario is one test of the lab, written as a function in a file of its own.
type scenario struct {
	id    string
	about string
	limit time.Duration
	short bool // part of make full
	bench bool // measures for make bench, and runs only there
	run   func(*runner)
}

// result is the line a scenario ends with.
type result struct {
	ID      string         `json:"id"`
	Seed    int64          `json:"seed"`
	Pass    bool           `json:"pass"`
	Figures map[string]any `json:"figures"`
	Error   string         `json:"error,omitempty"`
}

// runner holds the state of a running scenario. A step that does not go as it should
// ends the scenario.
type runner struct {
	ctx     context.Context //nolint:containedctx // the scenario's own life, so that its steps read as steps
	warren  string
	tools   string // folder of the programs that only bench scenarios run
	reps    int    // how often a bench scenario repeats
	quick   bool
	dir     string
	rand    *rand.Rand
	began   time.Time
	figures map[string]any
	network network

	mu       sync.Mutex
	machines []*machine
}

// failure is how a step ends a scenario.
type failure struct{ error }

// inside is the life of the process that is one scenario.
func inside(ctx context.Context, o options) error {
	i := slices.IndexFunc(allScenarios(), func(s scenario) bool { return s.id == o.inside })
	if i < 0 {
		return fmt.Errorf("no scenario %q", o.inside)
	}
	s := allScenarios()[i]
	ctx, cancel := context.WithTimeout(ctx, s.limit)
	defer cancel()
	t := &runner{
		ctx: ctx, warren: o.warren, tools: o.tools, reps: o.reps, quick: o.quick, dir: "/run/lab", began: time.Now(), figures: map[string]any{},
		rand: rand.New(rand.NewPCG(uint64(o.seed), 0)),
	}
	fmt.Fprintf(os.Stderr, "\n== %s: %s (seed %d)\n", s.id, s.about, o.seed)
	err := t.run(s)
	if err != nil {
		t.say("FAILED: %v", err)
		t.logs()
	}
	t.end()
	if o.keep != "" {
		err = errors.Join(err, t.keep(o.keep))
	}
	r := result{ID: s.id, Seed: o.seed, Pass: err == nil, Figures: t.figures}
	if err != nil {
		r.Error = err.Error()
	}
	line, _ := json.Marshal(r)
	fmt.Println(string(line))
	return err
}

func (t *runner) run(s scenario) (err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case failure:
			err = r.error
		default:
			panic(r)
		}
	}()
	if err := furnish(t.dir); err != nil {
		return fmt.Errorf("set up: %w", err)
	}
	t.network.open(t)
	s.run(t)
	return nil
}

// furnish gives the process its own /proc, /run and pseudo-terminals, and an
// /etc whose changes stay in memory.
func furnish(dir string) error {
	err := errors.Join(
		syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""),
		syscall.Mount("proc", "/proc", "proc", 0, ""),
		syscall.Mount("tmpfs", "/run", "tmpfs", 0, "size=2g,mode=755"),
		syscall.Mount("devpts", "/dev/pts", "devpts", 0, "newinstance,ptmxmode=666,mode=620"),
		os.Mkdir(dir, 0o711),
		os.Mkdir("/run/etc", 0o755),
		os.Mkdir("/run/etc-work", 0o700),
		syscall.Mount("overlay", "/etc", "overlay", 0, "lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc-work"),
	)
	if err != nil {
		return err
	}
	// The lab has no DNS server. Without this file, a look-up fails at once.
	return os.RemoveAll("/etc/resolv.conf")
}

// end stops what still runs.
func (t *runner) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range t.machines {
		m.kill()
	}
}

// keep copies the machines' own words out of the lab.
func (t *runner) keep(dir string) error {
	for _, m := range t.machines {
		text, err := os.ReadFile(m.log())
		if errors.Is(err, fs.ErrNotExist) {
			continue // was never up
		}
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, m.name+".log"), text, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// logs shows how the machines' own words ended.
func (t *runner) logs() {
	const last = 25
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range t.machines {
		text, err := os.ReadFile(m.log())
		if err != nil {
			continue
		}
		lines := strings.Split(strings.TrimSpace(string(text)), "\n")
		lines = lines[max(0, len(lines)-last):]
		fmt.Fprintf(os.Stderr, "-- the last words of %s:\n%s\n", m.name, strings.Join(lines, "\n"))
	}
}

// say tells the reader what happens.
func (t *runner) say(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "%7.2fs  %s\n", time.Since(t.began).Seconds(), fmt.Sprintf(format, args...))
}

// fail ends the scenario.
func (t *runner) fail(format string, args ...any) {
	panic(failure{fmt.Errorf(format, args...)})
}

// check ends the scenario on an error.
func (t *runner) check(err error) {
	if err != nil {
		t.fail("%w", err)
	}
}

// scaled chooses a size or a count: the second one under -quick.
func (t *runner) scaled(full, quick int) int {
	if t.quick {
		return quick
	}
	return full
}

// figure notes what was measured.
func (t *runner) figure(name string, value any) {
	if d, ok := value.(time.Duration); ok {
		name += "_ms"
		value = d.Milliseconds()
	}
	t.figures[name] = value
	t.say("%s: %v", name, value)
}

// bar notes a duration and ends the scenario if it is over the limit.
func (t *runner) bar(name string, took, limit time.Duration) {
	t.figure(name, took)
	if took > limit {
		t.fail("%s took %s, the bar is %s", name, took.Round(time.Millisecond), limit)
	}
}

// until waits for something to hold, and tells how long that took.
func (t *runner) until(limit time.Duration, what string, holds func() bool) time.Duration {
	began := time.Now()
	for !holds() {
		switch {
		case t.ctx.Err() != nil:
			t.fail("the scenario is over its time, waiting until %s", what)
		case time.Since(began) > limit:
			t.fail("not within %s: %s", limit, what)
		}
		t.pause(10 * time.Millisecond)
	}
	return time.Since(began)
}

// pause lets time pass.
func (t *runner) pause(d time.Duration) {
	select {
	case <-time.After(d):
	case <-t.ctx.Done():
	}
}
