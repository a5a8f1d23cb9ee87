package patch

import (
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// isolateCommand makes cmd start in a session of its own. Cancelling cmd sends SIGINT, as Ctrl-C
// does, because every package manager releases its locks on that signal.
func isolateCommand(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGINT) }
}
