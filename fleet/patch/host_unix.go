//go:build unix

package patch

import (
	"os"

	"warren/fleet/inventory"
)

// journalDir is outside any node's state folder, because the journal belongs to the machine, as its
// packages do.
const journalDir = "/var/lib/warren-patches"

func thisHost() host {
	return host{root: "/", command: inventory.ThisHost().Command, privileged: os.Geteuid() == 0}
}

// newUpdateAgent returns nil, since only Windows has an update agent.
func newUpdateAgent() updateAgent { return nil }

func (host) programAwaitsRestart() bool { return false }

// openJobLock opens the file that a job locks while it changes packages. On Unix that is the folder
// itself.
func openJobLock(dir string) (*os.File, error) { return os.Open(dir) }
