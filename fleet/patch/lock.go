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

// lock is a file by which a package manager keeps others out.
type lock struct {
	path string
	// held gives the holder's pid, which is not positive where it is unknown.
	held func(*os.File) (pid int, held bool)
}

// pidLocked is for a file that names its holder.
func pidLocked(f *os.File) (pid int, held bool) {
	if _, err := fmt.Fscan(f, &pid); err != nil {
		return 0, false
	}
	_, err := os.Stat("/proc/" + strconv.Itoa(pid))
	return pid, err == nil
}

func flocked(f *os.File) (pid int, held bool) {
	if disk.TryLock(f, disk.FirstByte) {
		return 0, false
	}
	return opener(f), true
}

// existenceLocked is for a file that locks by being there.
func existenceLocked(f *os.File) (pid int, held bool) { return opener(f), true }

// opener is another process that has the file open; 0 if there is none.
func opener(f *os.File) int {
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

// holder says who holds one of the package manager's locks; empty if nobody does.
func (r *run) holder() string {
	for _, l := range r.manager.locks() {
		f, err := os.Open(r.path(l.path))
		if err != nil {
			continue
		}
		pid, held := l.held(f)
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

func (r *run) awaitLocks(ctx context.Context) error { return r.await(ctx, r.holder) }

// takeTurn keeps two jobs from reporting each other's changes.
func (r *run) takeTurn(ctx context.Context) (release func(), err error) {
	if err := os.MkdirAll(r.path(journalDir), 0o700); err != nil {
		return nil, err
	}
	dir, err := openTurn(r.path(journalDir))
	if err != nil {
		return nil, err
	}
	err = r.await(ctx, func() string {
		if disk.TryLock(dir, disk.FirstByte) {
			return ""
		}
		return "another job is changing packages"
	})
	if err != nil {
		dir.Close()
		return nil, err
	}
	return func() { dir.Close() }, nil
}

// await returns once nothing is in the way.
func (r *run) await(ctx context.Context, obstacle func() string) error {
	ctx, cancel := context.WithTimeout(ctx, r.lockWait)
	defer cancel()
	for said := ""; ; {
		why := obstacle()
		if why == "" {
			return nil
		}
		if why != said {
			said = why
			r.say("Waiting: %s.", why)
		}
		if !retry.Pause(ctx, 250*time.Millisecond) {
			return fmt.Errorf("the package manager is still locked: %s; run the job again when that is over", why)
		}
	}
}
