//go:build unix

package account

import (
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// Start runs c as the account, in its home, as the leader of a new session and
// process group. The caller waits for the process.
func (a Account) Start(c Command) (*os.Process, error) {
	attributes := &os.ProcAttr{
		Dir: a.Directory(), Files: c.Files,
		Env: append([]string{}, c.Env...), // nil would be the node's own
		Sys: &syscall.SysProcAttr{Setsid: true, Setctty: c.Terminal, Credential: a.credential()},
	}
	keepFiles()
	resetSignals()
	child, err := os.StartProcess(c.Path, c.Argv, attributes)
	if err != nil && attributes.Dir != "/" && filepath.IsAbs(c.Path) {
		// A home that the user cannot enter is no reason to refuse.
		attributes.Dir = "/"
		return os.StartProcess(c.Path, c.Argv, attributes)
	}
	return child, err
}

// StartOutsideHome is Start in /, for a program that enters the home itself. A home on a file
// server may be closed to root, and one that hangs then holds up only that program.
func (a Account) StartOutsideHome(c Command) (*os.Process, error) {
	a.Home = "/"
	return a.Start(c)
}

// resetSignals makes sure that no child ignores a signal because whoever started
// the node had it do so: nohup, and a script's &. What the node hears is the
// default again in its children.
func resetSignals() {
	for _, s := range []os.Signal{unix.SIGHUP, unix.SIGINT} {
		if signal.Ignored(s) {
			signal.Notify(make(chan os.Signal, 1), s) // and nobody listens
		}
	}
}
