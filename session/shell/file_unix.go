//go:build unix

package shell

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

func readNow(f *os.File, p []byte) int  { return withoutWaiting(f, syscall.Read, p) }
func writeNow(f *os.File, p []byte) int { return withoutWaiting(f, syscall.Write, p) }

// withoutWaiting reads or writes as much of p as a non-blocking file allows at once.
func withoutWaiting(f *os.File, transfer func(fd int, p []byte) (int, error), p []byte) (n int) {
	if raw, err := f.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { n, _ = transfer(int(fd), p) })
	}
	return max(n, 0)
}

// isReadable reports whether f has data that can be read without waiting.
func isReadable(f *os.File) (readable bool) {
	raw, err := f.SyscallConn()
	if err != nil {
		return false
	}

	_ = raw.Control(func(fd uintptr) {
		ready := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		_, err := unix.Poll(ready, 0)
		readable = err == nil && ready[0].Revents&unix.POLLIN != 0
	})
	return readable
}
