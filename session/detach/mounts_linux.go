package detach

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// The mount namespaces of process 1 and of this thread.
const (
	hostMounts = "/proc/1/ns/mnt"
	ownMounts  = "/proc/thread-self/ns/mnt"
)

// Files runs f, and the programs that f starts, in the mount namespace of process 1. It needs
// CAP_SYS_ADMIN, CAP_SYS_CHROOT and CAP_SYS_PTRACE.
func Files(f func() error) error {
	host, err := os.Readlink(hostMounts)
	if err != nil {
		return fmt.Errorf("look for the system's files: %w", err)
	}
	if own, err := os.Readlink(ownMounts); err == nil && own == host {
		return f()
	}
	return onDisposableThread(func() error { return enterMounts(f) })
}

// Writable reports whether dir is mounted so that the node can write to it. A service sees dir
// through its own mount, which stays read-only if the system's mount was read-only when the service
// started. Writable remounts it if the system's mount has become writable since.
func Writable(dir string) (bool, error) {
	var system, own unix.Statfs_t
	if err := unix.Statfs(dir, &own); err != nil || own.Flags&unix.ST_RDONLY == 0 {
		return err == nil, err
	}

	err := Files(func() error { return unix.Statfs(dir, &system) })
	if err != nil || system.Flags&unix.ST_RDONLY != 0 {
		return false, err
	}

	// A remount must repeat these flags. They have the same values as MS_NOSUID and so on.
	kept := uintptr(own.Flags & (unix.ST_NOSUID | unix.ST_NODEV | unix.ST_NOEXEC))
	if err := unix.Mount("", dir, "", unix.MS_REMOUNT|unix.MS_BIND|kept, ""); err != nil {
		return false, fmt.Errorf("make %s writable as the system's is: %w", dir, err)
	}
	return true, nil
}

// onDisposableThread runs f on a thread that ends afterwards, so that no other goroutine ever runs
// in the wrong mount namespace.
func onDisposableThread(f func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() { // the main thread never ends: hold it, and take another
			defer runtime.UnlockOSThread()
			done <- onDisposableThread(f)
			return
		}
		done <- f()
	}()
	return <-done
}

// enterMounts moves this thread permanently to the mounts of process 1 (setns(2)), and runs f.
func enterMounts(f func() error) error {
	ns, err := os.Open(hostMounts)
	if err != nil {
		return fmt.Errorf("open the system's files: %w", err)
	}
	defer ns.Close()

	// Until this call, all threads share the root and the working folder.
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return fmt.Errorf("leave the node's working folder: %w", err)
	}
	if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("enter the system's files: %w", err)
	}
	return f()
}
