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
		Env: append([]string{}, c.Env...), // nil would pass on the node's environment
		Sys: &syscall.SysProcAttr{Setsid: true, Setctty: c.Terminal, Credential: a.childCredential()},
	}

	markFilesCloseOnExec()
	resetSignals()

	child, err := os.StartProcess(c.Path, c.Argv, attributes)
	if err != nil && attributes.Dir != "/" && filepath.IsAbs(c.Path) {
		// A home that the user cannot enter is no reason to refuse.
		attributes.Dir = "/"
		return os.StartProcess(c.Path, c.Argv, attributes)
	}
	return child, err
}

// StartOutsideHome is like Start, but starts in /, for a program that enters the home folder
// itself. A home on a file server may be closed to root, and a home that hangs then blocks only
// that program.
func (a Account) StartOutsideHome(c Command) (*os.Process, error) {
	a.Home = "/"
	return a.Start(c)
}

// resetSignals keeps children from inheriting signals that the node was started to ignore, as by
// nohup or a script's &. It makes the node catch them, because exec resets a caught signal to its
// default action.
func resetSignals() {
	for _, s := range []os.Signal{unix.SIGHUP, unix.SIGINT} {
		if signal.Ignored(s) {
			signal.Notify(make(chan os.Signal, 1), s) // the channel is never read
		}
	}
}
