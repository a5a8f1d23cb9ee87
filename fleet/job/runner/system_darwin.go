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
	// programPath is where a child finds a script that could not be stored in a named file.
	programPath = "/dev/fd/3"
	// sharedScriptDir is the folder under which the scripts of other users are stored.
	sharedScriptDir = "/var/db"
	// bytesWaiting is the ioctl that returns the number of bytes in a pipe: FIONREAD of
	// sys/filio.h.
	bytesWaiting = 0x4004667f
)

// helperPath returns the binary's own path, since macOS cannot run a program from a descriptor.
func helperPath(program string) string { return program }

// adoptProcess would take over a run after a restart of the node. On macOS it ends the run instead,
// since the run's pipes cannot be reopened without /proc.
func adoptProcess(record *jobv1.LedgerProcess) (*process, *os.File, error) {
	return nil, nil, abandonRun(record)
}

// newPipe returns a pipe whose read end stays non-blocking when a child inherits it.
func newPipe(bool) (r, w *os.File, err error) {
	syscall.ForkLock.RLock() // no child may start before close-on-exec is set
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

// blockingReader returns a blocking copy of a pipe's read end. This makes the original blocking
// too, so the node must have stopped reading it.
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

// memoryFile returns an unnamed file. macOS has no in-memory files, so it needs free disk space.
func memoryFile(name string) (*os.File, error) {
	f, err := os.CreateTemp("", "warren-"+name)
	if err != nil {
		return nil, fmt.Errorf("make a temporary file: %w", err)
	}
	_ = os.Remove(f.Name()) // if this fails, macOS clears the folder at the next boot
	return f, nil
}

// preallocateSpace does nothing, since APFS writes every change to new blocks.
func preallocateSpace(*os.File, int64, int64) {}

// bootID returns a value that changes with each boot.
func bootID() string {
	id, err := unix.Sysctl("kern.bootsessionuuid")
	if err != nil {
		return fmt.Sprint(time.Now().UnixNano())
	}
	return id
}

// awakeTime returns the time since boot, without the time asleep. This clock cannot be set, and is
// unaffected by a restart of the node.
func awakeTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_UPTIME_RAW, &t) // every macOS that runs Go has this clock
	return time.Duration(t.Nano())
}

// hasMark reports whether a process has a run's random mark in its environment. It may miss the
// system's own programs, whose environment macOS hides.
func hasMark(pid int, mark string) bool {
	arguments, _ := unix.SysctlRaw("kern.procargs2", pid) // with the environment
	return mark != "" && bytes.Contains(arguments, []byte(job.MarkVariable+"="+mark))
}

func allProcesses() (pids []int) {
	all, _ := unix.SysctlKinfoProcSlice("kern.proc.all") // after an error, the process group is still ended
	for i := range all {
		if pid := int(all[i].Proc.P_pid); pid > 0 { // pid 0 is the kernel here, but means the caller to other calls
			pids = append(pids, pid)
		}
	}
	return pids
}

// readStat returns false for a process that has ended.
func readStat(pid int) (s stat, ok bool) {
	const zombie = 5 // SZOMB of sys/proc.h
	p, err := unix.SysctlKinfoProc("kern.proc.pid", pid)
	if err != nil || p.Proc.P_stat == zombie {
		return s, false
	}

	s = stat{parent: int(p.Eproc.Ppid), group: int(p.Eproc.Pgid), startTime: uint64(p.Proc.P_starttime.Nano())}
	s.session, err = unix.Getsid(pid)
	return s, err == nil
}
