package detach

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// The mount namespaces of the system's first process and of this thread.
const (
	hostMounts = "/proc/1/ns/mnt"
	ownMounts  = "/proc/thread-self/ns/mnt"
)

// Files runs f, and what it starts, where the system's first process sees its
// files. It needs CAP_SYS_ADMIN, CAP_SYS_CHROOT and CAP_SYS_PTRACE.
func Files(f func() error) error {
	host, err := os.Readlink(hostMounts)
	if err != nil {
		return fmt.Errorf("look for the system's files: %w", err)
	}
	if own, err := os.Readlink(ownMounts); err == nil && own == host {
		return f()
	}
	return onThread(func() error { return enterMounts(f) })
}

// Writable tells whether dir is mounted so that the node can write to it. A
// service sees it through a mount of its own, which stays read-only where the
// system's was so at its start: that one then follows the system's.
func Writable(dir string) (bool, error) {
	var system, own unix.Statfs_t
	if err := unix.Statfs(dir, &own); err != nil || own.Flags&unix.ST_RDONLY == 0 {
		return err == nil, err
	}
	err := Files(func() error { return unix.Statfs(dir, &system) })
	if err != nil || system.Flags&unix.ST_RDONLY != 0 {
		return false, err
	}
	// The same numbers as MS_NOSUID and so on, which a remount has to repeat.
	kept := uintptr(own.Flags & (unix.ST_NOSUID | unix.ST_NODEV | unix.ST_NOEXEC))
	if err := unix.Mount("", dir, "", unix.MS_REMOUNT|unix.MS_BIND|kept, ""); err != nil {
		return false, fmt.Errorf("make %s writable as the system's is: %w", dir, err)
	}
	return true, nil
}

// onThread runs f on a thread that ends with it: no other goroutine ever runs
// on that one and sees the wrong files.
func onThread(f func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() { // the main thread never ends: hold it, and take another
			defer runtime.UnlockOSThread()
			done <- onThread(f)
			return
		}
		done <- f()
	}()
	return <-done
}

// enterMounts moves this thread for good (setns(2)).
func enterMounts(f func() error) error {
	ns, err := os.Open(hostMounts)
	if err != nil {
		return fmt.Errorf("open the system's files: %w", err)
	}
	defer ns.Close()
	// Root and working folder are shared by all threads until then.
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return fmt.Errorf("leave the node's working folder: %w", err)
	}
	if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("enter the system's files: %w", err)
	}
	return f()
}
