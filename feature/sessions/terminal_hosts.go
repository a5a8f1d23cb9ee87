package sessions

import (
	"maps"
	"slices"
	"sync"
	"time"

	"warren/mesh/identity"
	"warren/node/statedir"
)

// maxTerminalHosts limits how many devices are queried for a list of terminals.
const maxTerminalHosts = 64

// terminalHosts remembers the devices on which this node has opened held terminals, so that listing
// terminals need not query the whole mesh. The set is only a hint. If it cannot be saved, the user
// can still name the device.
type terminalHosts struct {
	files statedir.Files

	mu sync.Mutex
	// lastSeen maps a node ID to the last time that the device was known to hold a terminal.
	lastSeen map[string]time.Time
}

// newTerminalHosts loads the saved set.
func newTerminalHosts(files statedir.Files) *terminalHosts {
	return &terminalHosts{files: files, lastSeen: files.TerminalHosts()}
}

// add records that a device holds a terminal now. If the set is full, it drops the oldest entry.
func (h *terminalHosts) add(id identity.NodeID) {
	h.mu.Lock()
	defer h.mu.Unlock()

	before := h.lastSeen[id.String()]
	now := time.Now()
	h.lastSeen[id.String()] = now
	if len(h.lastSeen) > maxTerminalHosts {
		delete(h.lastSeen, slices.MinFunc(slices.Collect(maps.Keys(h.lastSeen)), func(a, b string) int { return h.lastSeen[a].Compare(h.lastSeen[b]) }))
	}

	// Save at most once an hour for each device.
	if !before.Truncate(time.Hour).Equal(now.Truncate(time.Hour)) {
		_ = h.files.SaveTerminalHosts(h.lastSeen)
	}
}

// removeIfOlder removes a device unless it was known to hold a terminal within the last age.
func (h *terminalHosts) removeIfOlder(id identity.NodeID, age time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if lastSeen, found := h.lastSeen[id.String()]; found && time.Since(lastSeen) >= age {
		delete(h.lastSeen, id.String())
		_ = h.files.SaveTerminalHosts(h.lastSeen)
	}
}

func (h *terminalHosts) nodeIDs() (ids []identity.NodeID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for text := range h.lastSeen {
		if id, err := identity.ParseNodeID(text); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}
