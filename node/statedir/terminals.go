package statedir

import (
	"errors"
	"io/fs"
	"os"
	"time"
)

func (f Files) terminalHostsPath() string { return f.dir.Path("terminal-hosts") }

// TerminalHosts returns the devices, by node ID, that may still have terminals opened from this
// machine, with the time when each last had one. It is empty if the file is missing or damaged.
func (f Files) TerminalHosts() map[string]time.Time {
	var hosts map[string]time.Time
	if err := f.readJSON(f.terminalHostsPath(), &hosts); err != nil || hosts == nil {
		return map[string]time.Time{}
	}
	return hosts
}

// SaveTerminalHosts replaces the devices that TerminalHosts returns.
func (f Files) SaveTerminalHosts(hosts map[string]time.Time) error {
	return f.writeJSON(f.terminalHostsPath(), hosts)
}

// EndTerminals removes the socket of the holder, the process that keeps this machine's terminals
// alive. The holder then hangs them all up, whether or not the node runs.
func (f Files) EndTerminals() error {
	if err := os.Remove(f.dir.HolderSocket()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
