package scheduler

import (
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"
)

// arpTable is the kernel's table of IPv4 neighbours, which is read at most once a second.
type arpTable struct {
	path string

	mu      sync.Mutex
	readAt  time.Time
	macByIP map[string]string
}

// lookup returns the MAC address of a neighbour, or "".
func (t *arpTable) lookup(address netip.Addr) string {
	if !address.Is4() || address.IsLoopback() {
		return ""
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.readAt) >= time.Second {
		t.readAt = time.Now()
		t.macByIP = map[string]string{}
		text, _ := os.ReadFile(t.path) // if the file cannot be read, no address is known
		for line := range strings.Lines(string(text)) {
			// The columns are address, type, flags and MAC address; flags of 0 mean no answer.
			if columns := strings.Fields(line); len(columns) > 3 && columns[2] != "0x0" {
				t.macByIP[columns[0]] = columns[3]
			}
		}
	}
	return t.macByIP[address.String()]
}
