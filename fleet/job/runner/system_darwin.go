package runner

import (
	"bytes"
	"fmt"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

const (
	systemName = "macOS"
	// programPath is where a child finds a script that could not be put on a shelf.
	programPath = "/dev/fd/3"
	// sharedShelves is the folder for the shelves of other users' scripts.
	sharedShelves = "/var/db"
	// bytesWaiting is the ioctl that tells how much a pipe holds: FIONREAD of sys/filio.h.
	bytesWaiting = 0x4004667f
)

// helperPath is the path itself, since macOS runs no program from a descriptor.
func helperPath(program string) string { return program }

// adopt ends the run: without /proc, nobody can open the pipes of its wrapper again.
func adopt(record *jobv1.LedgerProcess) (*process, *os.File, error) {
	return nil, nil, abandon(record)
}

// pipe has a read end that stays non-blocking when a child inherits it.
func pipe(bool) (r, w *os.File, err error) {
	syscall.ForkLock.RLock() // no child may start before the descriptors are marked
	defer syscall.ForkLock.RUnlock()
	var fds [2]int
	if err := unix.Pipe(fds[:]); err != nil {
		return nil, nil, fmt.Errorf("make a pipe: %w", err)
	}
	unix.CloseOnExec(fds[0])
	unix.CloseOnExec(fds[1])
	_ = unix.SetNonblock(fds[0], true)
	return os.NewFile(uintptr(fds[0]), "pipe"), os.NewFile(uintptr(fds[1]), "pipe"), nil
}

// blockingReader gives the read end of a pipe with reads that wait. That changes the
// original too, which the node must have stopped reading.
func blockingReader(pipe *os.File) (*os.File, error) {
	if err := unix.SetNonblock(int(pipe.Fd()), false); err != nil {
		return nil, err
	}
	fd, err := unix.FcntlInt(pipe.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "pipe"), nil
}

// lockShared takes a read lock that lasts as long as any copy of the descriptor.
func lockShared(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB) }

// isLocked reports whether a run holds a lock on f, and true if the check fails.
// It takes an exclusive lock, which closing f releases.
func isLocked(f *os.File) bool { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil }

// memoryFile is a file without a name. macOS has none in memory, so it needs room on the disk.
func memoryFile(name string) (*os.File, error) {
	f, err := os.CreateTemp("", "warren-"+name)
	if err != nil {
		return nil, fmt.Errorf("make a temporary file: %w", err)
	}
	_ = os.Remove(f.Name()) // if this fails, macOS clears the folder at the next boot
	return f, nil
}

// allocate does nothing: APFS writes every change to new blocks.
func allocate(*os.File, int64, int64) {}

// bootID changes with each boot.
func bootID() string {
	id, err := unix.Sysctl("kern.bootsessionuuid")
	if err != nil {
		return fmt.Sprint(time.Now().UnixNano())
	}
	return id
}

// uptime is a clock that all nodes of one boot share, that nobody sets, and that stands
// still while the machine sleeps.
func uptime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_UPTIME_RAW, &t) // every macOS that runs Go has this clock
	return time.Duration(t.Nano())
}

// marked may miss the system's own programs, whose environment macOS hides.
func marked(pid int, mark string) bool {
	arguments, _ := unix.SysctlRaw("kern.procargs2", pid) // with the environment
	return mark != "" && bytes.Contains(arguments, []byte(job.MarkVariable+"="+mark))
}

func allProcesses() (pids []int) {
	all, _ := unix.SysctlKinfoProcSlice("kern.proc.all") // without it, the process group is still ended
	for i := range all {
		if pid := int(all[i].Proc.P_pid); pid > 0 { // to other calls, 0 is not the kernel but the caller
			pids = append(pids, pid)
		}
	}
	return pids
}

// readStat is false for a process that has ended.
func readStat(pid int) (s stat, ok bool) {
	const zombie = 5 // SZOMB of sys/proc.h
	p, err := unix.SysctlKinfoProc("kern.proc.pid", pid)
	if err != nil || p.Proc.P_stat == zombie {
		return s, false
	}
	s = stat{parent: int(p.Eproc.Ppid), group: int(p.Eproc.Pgid), since: uint64(p.Proc.P_starttime.Nano())}
	s.session, err = unix.Getsid(pid)
	return s, err == nil
}
