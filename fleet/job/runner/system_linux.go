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
	// programPath is where a child finds warren itself, or a script that could not be made a
	// file. It works from a noexec folder, a full disk and as any user.
	programPath = "/proc/self/fd/3"
	// sharedShelves is the folder for the shelves of other users' scripts.
	sharedShelves = "/var/cache"
	// bytesWaiting is the ioctl that tells how much a pipe holds.
	bytesWaiting = unix.TIOCINQ
)

// helperPath is the path by which the wrapper starts warren: its descriptor 3.
func helperPath(string) string { return programPath }

// pipe has a read end that stays non-blocking when a child inherits it.
func pipe(roomy bool) (r, w *os.File, err error) {
	var fds [2]int
	if err := unix.Pipe2(fds[:], unix.O_CLOEXEC); err != nil {
		return nil, nil, fmt.Errorf("make a pipe: %w", err)
	}
	_ = unix.SetNonblock(fds[0], true)
	_ = unix.Fchmod(fds[0], 0o666) // another user's script may open /dev/stdout
	// Room for the time without a node. Other users have a small budget for it.
	if roomy && os.Geteuid() == 0 {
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

// allocate sets blocks aside behind the end of a file, where the file system can.
func allocate(f *os.File, from, size int64) {
	_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, from, size)
}

// bootID changes whenever all processes have ended: with the kernel, or with the
// first process of a container.
func bootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return fmt.Sprint(time.Now().UnixNano())
	}
	first, _ := readStat(1)
	return fmt.Sprint(strings.TrimSpace(string(id)), "/", first.since)
}

// uptime is a clock that all nodes of one boot share, that nobody sets, and that stands
// still while the machine sleeps.
func uptime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &t) // every kernel has this clock
	return time.Duration(t.Nano())
}
