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

// startGently starts a program at low priority, which its disk access inherits.
// Cancelling it ends its children too.
func startGently(cmd *exec.Cmd) error {
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
	cmd.SysProcAttr.Setpgid = true
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) }
	if err := cmd.Start(); err != nil {
		return err
	}
	_ = unix.Setpriority(unix.PRIO_PGRP, cmd.Process.Pid, 19) // it may have ended already
	return nil
}

func runAs(cmd *exec.Cmd, uid, gid uint32) {
	if int(uid) != os.Geteuid() {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: gid}}
	}
}

// takeTurn keeps the nodes of one machine from doing the same costly work at the
// same time. Anybody can hold such a lock, so it stops waiting after a while.
func takeTurn(ctx context.Context, dir string) (done func()) {
	f, err := os.Open(dir)
	if err != nil {
		return func() {}
	}
	ctx, cancel := context.WithTimeout(ctx, readLimit/2)
	defer cancel()
	for ctx.Err() == nil && !disk.TryLock(f, disk.FirstByte) {
		retry.Pause(ctx, time.Second)
	}
	return func() { f.Close() }
}
