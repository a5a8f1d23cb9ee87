package patch

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"warren/internal/disk"
	"warren/internal/retry"
)

// lockFile is a file by which a package manager keeps other programs out.
type lockFile struct {
	path string
	// findHolder reports whether the lock is held, and by which process. pid is not positive if the
	// process is unknown.
	findHolder func(*os.File) (pid int, held bool)
}

// pidFileHolder is the findHolder for a lock file that contains its holder's PID.
func pidFileHolder(f *os.File) (pid int, held bool) {
	if _, err := fmt.Fscan(f, &pid); err != nil {
		return 0, false
	}
	_, err := os.Stat("/proc/" + strconv.Itoa(pid))
	return pid, err == nil
}

// flockHolder is the findHolder for a file that is locked with flock(2).
func flockHolder(f *os.File) (pid int, held bool) {
	if disk.TryLock(f, disk.FirstByte) {
		return 0, false
	}
	return findOpener(f), true
}

// existenceLockHolder is the findHolder for a lock that is held as long as its file exists.
func existenceLockHolder(f *os.File) (pid int, held bool) { return findOpener(f), true }

// findOpener returns the PID of another process that has f open, or 0 if there is none.
func findOpener(f *os.File) int {
	name, _ := filepath.EvalSymlinks(f.Name())
	links, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, link := range links {
		pid, _ := strconv.Atoi(strings.Split(link, "/")[2])
		if target, err := os.Readlink(link); err == nil && target == name && pid != os.Getpid() {
			return pid
		}
	}
	return 0
}

// describeLockHolder says which program holds one of the package manager's locks. It returns "" if
// no lock is held.
func (r *run) describeLockHolder() string {
	for _, l := range r.manager.lockFiles() {
		f, err := os.Open(r.path(l.path))
		if err != nil {
			continue
		}
		pid, held := l.findHolder(f)
		f.Close()
		if !held {
			continue
		}

		if name, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid)); err == nil {
			return fmt.Sprintf("%s (pid %d) holds %s", strings.TrimSpace(string(name)), pid, l.path)
		}
		return "a program that is not known, or has crashed, holds " + l.path
	}
	return ""
}

func (r *run) awaitLocks(ctx context.Context) error { return r.awaitClear(ctx, r.describeLockHolder) }

// lockOutOtherJobs waits until no other job is changing packages, and keeps other jobs waiting
// until release is called. Otherwise two jobs would report each other's changes.
func (r *run) lockOutOtherJobs(ctx context.Context) (release func(), err error) {
	if err := os.MkdirAll(r.path(journalDir), 0o700); err != nil {
		return nil, err
	}
	jobLock, err := openJobLock(r.path(journalDir))
	if err != nil {
		return nil, err
	}

	err = r.awaitClear(ctx, func() string {
		if disk.TryLock(jobLock, disk.FirstByte) {
			return ""
		}
		return "another job is changing packages"
	})
	if err != nil {
		jobLock.Close()
		return nil, err
	}
	return func() { jobLock.Close() }, nil
}

// awaitClear calls obstacle repeatedly until it returns "", for at most r.lockTimeout. Any other
// result describes what the run is waiting for, and is shown to the user.
func (r *run) awaitClear(ctx context.Context, obstacle func() string) error {
	ctx, cancel := context.WithTimeout(ctx, r.lockTimeout)
	defer cancel()

	for lastReason := ""; ; {
		reason := obstacle()
		if reason == "" {
			return nil
		}
		if reason != lastReason {
			lastReason = reason
			r.printLine("Waiting: %s.", reason)
		}
		if !retry.Pause(ctx, 250*time.Millisecond) {
			return fmt.Errorf("the package manager is still locked: %s; run the job again when that is over", reason)
		}
	}
}
