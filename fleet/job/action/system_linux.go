package action

import (
	"io/fs"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

func signalOf(name string) os.Signal { return unix.SignalNum("SIG" + name) }

// runAsOwnerOf sets cmd up to run as the user who owns file.
func runAsOwnerOf(file fs.FileInfo, cmd *exec.Cmd) {
	if s, ok := file.Sys().(*syscall.Stat_t); ok && int(s.Uid) != os.Geteuid() {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: s.Uid, Gid: s.Gid}}
	}
}

// detachCommand lets a program outlive the job's process group.
func detachCommand(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

func lowerPriority(pid int) {
	_ = unix.Setpriority(unix.PRIO_PROCESS, pid, 19) // it may have ended already
}
