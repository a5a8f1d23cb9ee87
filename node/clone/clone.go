package clone

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"warren/mesh/identity"
)

// A clone is a second machine with the same keys, such as a copied virtual machine. Every node
// announces its addresses in signed endpoint statements, which a counter orders. The counter's high
// bits are Unix milliseconds, and its low bits identify the node's process (its Run). A restart
// shows as runs A, B; only two live processes can produce A, B, A.

const (
	// runBits is how many low bits of an endpoint statement's counter hold the Run.
	runBits = 20
	// evidenceLifetime is how long a clone is assumed to be running after the last evidence of it.
	evidenceLifetime = 20 * time.Minute
	// maxRuns is how many runs are remembered per machine: two live runs, and restarted runs.
	maxRuns = 4
)

// Run is a random ID for one lifetime of a node's process. A run that reappears after another run
// shows that the machine was cloned. Zero means no run.
type Run uint32

// NewRun returns a random, non-zero Run.
func NewRun() Run { return Run(1 + rand.Uint32N(1<<runBits-1)) }

// Counter returns the counter for the next endpoint statement, which is greater than previous.
func (r Run) Counter(previous uint64, now time.Time) uint64 {
	millis := max(uint64(now.UnixMilli()), previous>>runBits+1)
	return millis<<runBits | uint64(r)
}

// RunOf extracts the run from a counter. It returns 0 for a counter made by an older version.
func RunOf(counter uint64) Run {
	if counter < 1<<50 { // the counter holds only milliseconds
		return 0
	}
	return Run(counter & (1<<runBits - 1))
}

// Pair describes two machines that run with the keys of one node.
type Pair struct {
	Node  identity.NodeID
	Since time.Time
	// Here and There are the last addresses of the two machines. Here was seen more recently.
	Here, There []netip.AddrPort
}

// Watcher detects clones by remembering each machine's runs. The zero value is ready, and it is
// safe for concurrent use.
type Watcher struct {
	mu    sync.Mutex
	nodes map[identity.NodeID]*runHistory
}

// runHistory holds the recent runs of one machine.
type runHistory struct {
	runs                     []sighting // the newest first
	clonedSince, clonedUntil time.Time  // the period in which the machine counts as cloned
}

type sighting struct {
	run       Run
	addresses []netip.AddrPort
}

// See records a machine's verified endpoint statement, and reports whether it proves that two
// machines run with the same keys.
func (w *Watcher) See(e identity.Endpoints, now time.Time) bool {
	run := RunOf(e.Counter)
	if run == 0 {
		return false
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if w.nodes == nil {
		w.nodes = map[identity.NodeID]*runHistory{}
	}
	history := w.nodes[e.Node]
	if history == nil {
		history = &runHistory{}
		w.nodes[e.Node] = history
	}

	seen := sighting{run, e.Addresses}
	index := slices.IndexFunc(history.runs, func(old sighting) bool { return old.run == run })
	if index == 0 { // the same run as last time
		history.runs[0] = seen
		return false
	}

	hasReappeared := index > 0
	if hasReappeared {
		history.runs = slices.Delete(history.runs, index, index+1)
		if !now.Before(history.clonedUntil) {
			history.clonedSince = now
		}
		history.clonedUntil = now.Add(evidenceLifetime)
	}

	history.runs = slices.Insert(history.runs, 0, seen)
	history.runs = history.runs[:min(len(history.runs), maxRuns)]
	return hasReappeared
}

// Pairs returns the clones that are running now, sorted by NodeID.
func (w *Watcher) Pairs(now time.Time) []Pair {
	w.mu.Lock()
	defer w.mu.Unlock()

	var out []Pair
	for id, history := range w.nodes {
		if now.Before(history.clonedUntil) && len(history.runs) > 1 {
			out = append(out, Pair{Node: id, Since: history.clonedSince, Here: history.runs[0].addresses, There: history.runs[1].addresses})
		}
	}

	slices.SortFunc(out, func(a, b Pair) int { return slices.Compare(a.Node[:], b.Node[:]) })
	return out
}
