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

	mu   sync.Mutex
	read time.Time
	macs map[string]string
}

// lookup gives the MAC address of a neighbour, or "".
func (t *arpTable) lookup(a netip.Addr) string {
	if !a.Is4() || a.IsLoopback() {
		return ""
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.read) >= time.Second {
		t.read, t.macs = time.Now(), map[string]string{}
		text, _ := os.ReadFile(t.path) // without it, no address is known
		for line := range strings.Lines(string(text)) {
			// The columns are address, type, flags and MAC address; flags of 0 mean no answer.
			if f := strings.Fields(line); len(f) > 3 && f[2] != "0x0" {
				t.macs[f[0]] = f[3]
			}
		}
	}
	return t.macs[a.String()]
}
