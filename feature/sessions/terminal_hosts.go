package sessions

import (
	"maps"
	"slices"
	"sync"
	"time"

	"warren/mesh/identity"
	"warren/node/statedir"
)

// maxTerminalHosts bounds how many devices a list of terminals asks.
const maxTerminalHosts = 64

// terminalHosts remembers on which devices this node has opened held terminals, so
// that a list need not ask the whole mesh. It is only a hint: where it cannot be
// saved, people name the device.
type terminalHosts struct {
	files statedir.Files

	mu   sync.Mutex
	seen map[string]time.Time
}

// newTerminalHosts reads what was remembered.
func newTerminalHosts(files statedir.Files) *terminalHosts {
	return &terminalHosts{files: files, seen: files.TerminalHosts()}
}

func (h *terminalHosts) add(id identity.NodeID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before := h.seen[id.String()]
	now := time.Now()
	h.seen[id.String()] = now
	if len(h.seen) > maxTerminalHosts {
		delete(h.seen, slices.MinFunc(slices.Collect(maps.Keys(h.seen)), func(a, b string) int { return h.seen[a].Compare(h.seen[b]) }))
	}
	if !before.Truncate(time.Hour).Equal(now.Truncate(time.Hour)) {
		_ = h.files.SaveTerminalHosts(h.seen)
	}
}

// forget drops a device that has not been known to hold a terminal for age.
func (h *terminalHosts) forget(id identity.NodeID, age time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if seen, found := h.seen[id.String()]; found && time.Since(seen) >= age {
		delete(h.seen, id.String())
		_ = h.files.SaveTerminalHosts(h.seen)
	}
}

func (h *terminalHosts) list() (ids []identity.NodeID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for text := range h.seen {
		if id, err := identity.ParseNodeID(text); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}
