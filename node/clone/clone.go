package clone

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"warren/mesh/identity"
)

const (
	runBits = 20
	// fresh is how long after its last proof a copy is taken to run.
	fresh = 20 * time.Minute
	// kept runs of a machine are remembered: two, and those that were restarted.
	kept = 4
)

// Run names one life of a node's process, from 1 on; 0 is none.
type Run uint32

// NewRun draws one.
func NewRun() Run { return Run(1 + rand.Uint32N(1<<runBits-1)) }

// Counter is that of the next endpoint statement, above the one held.
func (r Run) Counter(held uint64, now time.Time) uint64 {
	at := max(uint64(now.UnixMilli()), held>>runBits+1)
	return at<<runBits | uint64(r)
}

// RunOf reads the run out of a counter; 0 where an older version counted.
func RunOf(counter uint64) Run {
	if counter < 1<<50 { // milliseconds alone
		return 0
	}
	return Run(counter & (1<<runBits - 1))
}

// Pair is a machine whose keys two machines run with.
type Pair struct {
	Node  identity.NodeID
	Since time.Time
	// Here and There are where the two were last, the newest first.
	Here, There []netip.AddrPort
}

// Watcher remembers the runs of machines. The zero value is ready, and its
// methods may be called at the same time.
type Watcher struct {
	mu    sync.Mutex
	nodes map[identity.NodeID]*sightings
}

type sightings struct {
	runs         []sighting // the newest first
	since, until time.Time  // of the proof
}

type sighting struct {
	run       Run
	addresses []netip.AddrPort
}

// See takes in a machine's statement, verified, and reports whether it proves
// that two machines run.
func (w *Watcher) See(e identity.Endpoints, now time.Time) bool {
	run := RunOf(e.Counter)
	if run == 0 {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.nodes == nil {
		w.nodes = map[identity.NodeID]*sightings{}
	}
	s := w.nodes[e.Node]
	if s == nil {
		s = &sightings{}
		w.nodes[e.Node] = s
	}
	seen := sighting{run, e.Addresses}
	at := slices.IndexFunc(s.runs, func(old sighting) bool { return old.run == run })
	if at == 0 {
		s.runs[0] = seen
		return false
	}
	if at > 0 {
		s.runs = slices.Delete(s.runs, at, at+1)
		if !now.Before(s.until) {
			s.since = now
		}
		s.until = now.Add(fresh)
	}
	s.runs = slices.Insert(s.runs, 0, seen)
	s.runs = s.runs[:min(len(s.runs), kept)]
	return at > 0
}

// Pairs are those that run now, by NodeID.
func (w *Watcher) Pairs(now time.Time) []Pair {
	w.mu.Lock()
	defer w.mu.Unlock()
	var out []Pair
	for id, s := range w.nodes {
		if now.Before(s.until) && len(s.runs) > 1 {
			out = append(out, Pair{Node: id, Since: s.since, Here: s.runs[0].addresses, There: s.runs[1].addresses})
		}
	}
	slices.SortFunc(out, func(a, b Pair) int { return slices.Compare(a.Node[:], b.Node[:]) })
	return out
}
