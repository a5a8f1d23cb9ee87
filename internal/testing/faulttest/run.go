package faulttest

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
)

// The names of the environment variables that set the seed and choose the long form.
const (
	Seed = "WARREN_SEED"
	Soak = "WARREN_SOAK"
)

// Run is one run of a fault test. Its methods may be called from any goroutine.
type Run struct {
	t    testing.TB
	id   string
	seed uint64

	mu      sync.Mutex
	figures map[string]any
}

// Line is the line of JSON that a Run prints when it ends.
type Line struct {
	ID      string         `json:"id"`
	Seed    uint64         `json:"seed"`
	Figures map[string]any `json:"figures"`
	Pass    bool           `json:"pass"`
}

// Begin starts a Run. id is the test's ID in docs/security.md. When the test ends, its Line is
// printed to standard output.
func Begin(t testing.TB, id string) *Run {
	t.Helper()
	r := &Run{t: t, id: id, seed: chooseSeed(t), figures: map[string]any{}}
	t.Cleanup(r.printLine)
	return r
}

// Rand returns a random number generator that is determined by the seed and stream. Give each
// goroutine its own stream, so that the numbers do not depend on scheduling.
func (r *Run) Rand(stream uint64) *rand.Rand { return rand.New(rand.NewPCG(r.seed, stream)) }

// Long reports whether the test runs in its long form.
func (r *Run) Long() bool { return os.Getenv(Soak) != "" }

// Pick returns short in the short form (make full), and long in the long form (make soak).
func (r *Run) Pick(short, long int) int {
	if r.Long() {
		return long
	}
	return short
}

// Figure records a measurement for the test's Line.
func (r *Run) Figure(name string, value any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.figures[name] = value
}

func (r *Run) printLine() {
	if r.t.Skipped() {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	line, err := json.Marshal(Line{r.id, r.seed, r.figures, !r.t.Failed()})
	if err != nil {
		r.t.Errorf("figures of %s: %v", r.id, err)
		return
	}
	fmt.Printf("%s\n", line)
}
