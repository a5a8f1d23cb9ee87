package runner

import (
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	systemName = "Linux"
	// programPath is where a child finds the warren binary, or a script that could not be stored in
	// a file. It works with a noexec folder, with a full disk and for any user.
	programPath = "/proc/self/fd/3"
	// sharedScriptDir is the folder under which the scripts of other users are stored.
	sharedScriptDir = "/var/cache"
	// bytesWaiting is the ioctl that returns the number of bytes in a pipe.
	bytesWaiting = unix.TIOCINQ
)

// helperPath returns the path by which a run's wrapper shell starts warren: its descriptor 3.
func helperPath(string) string { return programPath }

// newPipe returns a pipe whose read end stays non-blocking when a child inherits it.
func newPipe(large bool) (r, w *os.File, err error) {
	var fds [2]int
	if err := unix.Pipe2(fds[:], unix.O_CLOEXEC); err != nil {
		return nil, nil, fmt.Errorf("make a pipe: %w", err)
	}

	_ = unix.SetNonblock(fds[0], true)
	_ = unix.Fchmod(fds[0], 0o666) // another user's script may open /dev/stdout

	// A large pipe buffers the output while the node is down. Users other than root have only a
	// small budget for pipe buffers.
	if large && os.Geteuid() == 0 {
		_, _ = unix.FcntlInt(uintptr(fds[0]), unix.F_SETPIPE_SZ, maxPipe)
	}
	return os.NewFile(uintptr(fds[0]), "pipe"), os.NewFile(uintptr(fds[1]), "pipe"), nil
}

const maxPipe = 1 << 20

// blockingReader opens the read end of a pipe again, so that reads wait.
func blockingReader(pipe *os.File) (*os.File, error) {
	return os.Open(fmt.Sprintf("/proc/self/fd/%d", pipe.Fd()))
}

// lockShared takes a read lock that lasts as long as any copy of the descriptor.
func lockShared(f *os.File) error {
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK})
}

// isLocked reports whether a run holds a lock on f, and true if the check fails.
func isLocked(f *os.File) bool {
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lock) != nil || lock.Type != unix.F_UNLCK
}

func memoryFile(name string) (*os.File, error) {
	fd, err := unix.MemfdCreate("warren-"+name, unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("make a file in memory: %w", err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

// preallocateSpace reserves blocks after the end of a file, if the file system supports that.
func preallocateSpace(f *os.File, from, size int64) {
	_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, from, size)
}

// bootID returns a value that changes whenever all processes have ended: when the kernel boots, or
// when the first process of a container restarts.
func bootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return fmt.Sprint(time.Now().UnixNano())
	}
	first, _ := readStat(1)
	return fmt.Sprint(strings.TrimSpace(string(id)), "/", first.startTime)
}

// awakeTime returns the time since boot, without the time asleep. This clock cannot be set, and is
// unaffected by a restart of the node.
func awakeTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &t) // every kernel has this clock
	return time.Duration(t.Nano())
}
