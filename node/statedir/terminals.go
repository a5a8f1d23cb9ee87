package statedir

import (
	"errors"
	"io/fs"
	"os"
	"time"
)

func (f Files) terminalHostsPath() string { return f.dir.Path("terminal-hosts") }

// TerminalHosts are the devices, by node ID, that may hold terminals opened from
// here, and when each was last known to. A file that is missing or damaged has none.
func (f Files) TerminalHosts() map[string]time.Time {
	var hosts map[string]time.Time
	if err := f.readJSON(f.terminalHostsPath(), &hosts); err != nil || hosts == nil {
		return map[string]time.Time{}
	}
	return hosts
}

// SaveTerminalHosts replaces them.
func (f Files) SaveTerminalHosts(hosts map[string]time.Time) error {
	return f.writeJSON(f.terminalHostsPath(), hosts)
}

// EndTerminals makes the holder hang up all terminals on this machine, whether or
// not the node runs.
func (f Files) EndTerminals() error {
	if err := os.Remove(f.dir.HolderSocket()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
