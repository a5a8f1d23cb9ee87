//go:build unix

package inventory

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"warren/internal/disk"
	"warren/internal/retry"
)

// startAtLowPriority starts a program at the lowest CPU priority, which also lowers the priority of
// its disk access. Cancelling the command kills the program's children too.
func startAtLowPriority(cmd *exec.Cmd) error {
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
	cmd.SysProcAttr.Setpgid = true
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) }
	if err := cmd.Start(); err != nil {
		return err
	}
	_ = unix.Setpriority(unix.PRIO_PGRP, cmd.Process.Pid, 19) // it may have ended already
	return nil
}

// runAs makes cmd run as the given user and group, unless this process is that user already.
func runAs(cmd *exec.Cmd, uid, gid uint32) {
	if int(uid) != os.Geteuid() {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: gid}}
	}
}

// waitForFolderLock locks a folder, so that several nodes on one machine do not do the same costly
// work at the same time. Any user can hold such a lock, so after half of readTimeout it returns
// without the lock.
func waitForFolderLock(ctx context.Context, dir string) (unlock func()) {
	f, err := os.Open(dir)
	if err != nil {
		return func() {}
	}

	ctx, cancel := context.WithTimeout(ctx, readTimeout/2)
	defer cancel()
	for ctx.Err() == nil && !disk.TryLock(f, disk.FirstByte) {
		retry.Pause(ctx, time.Second)
	}
	return func() { f.Close() }
}
