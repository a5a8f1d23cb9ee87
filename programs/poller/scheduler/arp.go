package scheduler

import (
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"
)

// arpTable caches the kernel's table of IPv4 neighbours. It rereads the table at most once a
// second.
type arpTable struct {
	path string

	mu      sync.Mutex
	readAt  time.Time
	macByIP map[string]string
}

// lookupMAC returns the MAC address of a neighbour, or "" if it is not known.
func (t *arpTable) lookupMAC(address netip.Addr) string {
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
			// The columns are IP address, type, flags and MAC address. Flags of 0 mean that the
			// neighbour has not answered.
			if columns := strings.Fields(line); len(columns) > 3 && columns[2] != "0x0" {
				t.macByIP[columns[0]] = columns[3]
			}
		}
	}
	return t.macByIP[address.String()]
}
