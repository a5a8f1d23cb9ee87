//go:build unix

package patch

import (
	"os"

	"warren/fleet/inventory"
)

// journalDir belongs to the machine, as its packages do, whichever node runs a job.
const journalDir = "/var/lib/warren-patches"

func thisHost() host {
	return host{root: "/", command: inventory.ThisHost().Command, privileged: os.Geteuid() == 0}
}

func newAgent() updateAgent { return nil }

func (host) programAwaitsRestart() bool { return false }

// openTurn returns what jobs lock.
func openTurn(dir string) (*os.File, error) { return os.Open(dir) }
