//go:build unix

package runner

import (
	"context"
	"os"
	"time"

	"golang.org/x/sys/unix"

	jobv1 "warren/api/warren/job/v1"
	"warren/internal/retry"
)

// This file finds and ends all processes of one run of a job. The run's program is the child of a
// wrapper shell, which leads a new session. A process that leaves the session is recognised by the
// run's mark, a random text in its environment or in the name of its control group.

// maxRounds limits how often killAll searches again for processes that were forked meanwhile.
const maxRounds = 50

// terminateTree sends SIGTERM to a run's processes, and kills the remaining ones once withinGrace
// returns false. With programOnly, only the program itself gets SIGTERM. It returns false if ctx
// ends first.
func (p *process) terminateTree(ctx context.Context, withinGrace func(waited time.Duration) bool, programOnly bool) bool {
	leader := int(p.record.GetPid())
	others := func() map[int]stat {
		all := findRunProcesses(leader, p.record.GetMark())
		delete(all, leader)
		return all
	}

	hasSentSIGTERM := false
	for began := time.Now(); withinGrace(time.Since(began)); {
		remaining := others()
		if len(remaining) == 0 {
			break
		}
		for pid, s := range remaining {
			if !hasSentSIGTERM && (!programOnly || s.parent == leader) {
				_ = unix.Kill(pid, unix.SIGTERM)
				_ = unix.Kill(pid, unix.SIGCONT)
			}
		}
		hasSentSIGTERM = true
		if !retry.Pause(ctx, min(20*time.Millisecond+time.Since(began)/20, time.Second)) {
			return false
		}
	}

	p.killTree()
	return true
}

// killTree ends all of a run's processes at once.
func (p *process) killTree() { killAll(int(p.record.GetPid()), p.record.GetMark()) }

// killMarked kills a run's processes by their mark alone. It is for a run whose wrapper shell is
// gone, so that its PID may have been reused.
func killMarked(mark string) { killAll(0, mark) }

// wrapperAlive reports whether the recorded PID still belongs to the wrapper.
func wrapperAlive(record *jobv1.LedgerProcess) bool {
	s, ok := readStat(int(record.GetPid()))
	return ok && s.startTime == record.GetSince()
}

// abandonRun ends a run that was started before the node restarted, on a system that cannot adopt
// it.
func abandonRun(record *jobv1.LedgerProcess) error {
	pid := int(record.GetPid())
	if !wrapperAlive(record) {
		return os.ErrProcessDone
	}
	killAll(pid, record.GetMark())
	return errAbandoned
}

// killFinishedWrapper ends the wrapper of a finished attempt, if it still exists. Processes that
// the attempt has left running are not affected.
func killFinishedWrapper(record *jobv1.LedgerProcess) {
	if record == nil {
		return
	}
	pid := int(record.GetPid())
	if wrapperAlive(record) && hasMark(pid, record.GetMark()) {
		_ = unix.Kill(pid, unix.SIGKILL)
	}
}

// killAll stops a run's processes until no new process appears, and only then kills them. Killing a
// process earlier would orphan children that can be found only through their parent.
func killAll(leader int, mark string) {
	if own, _ := unix.Getsid(0); own == leader { // the job has started this node
		leader = 0
	}
	if leader > 1 {
		_ = unix.Kill(-leader, unix.SIGSTOP) // no fork outruns a signal to the group
	}

	stopped := map[int]bool{}
	foundNew := true
	for round := 0; foundNew && round < maxRounds; round++ {
		foundNew = false
		for pid, s := range findRunProcesses(leader, mark) {
			if stopped[pid] {
				continue
			}
			stopped[pid] = true
			foundNew = true
			// Stop the whole process group too, if the process is in the run's session or leads a
			// session of its own.
			if s.group > 1 && (s.session == leader || s.session == pid) {
				_ = unix.Kill(-s.group, unix.SIGSTOP)
			}
			_ = unix.Kill(pid, unix.SIGSTOP)
		}
	}

	for pid := range stopped {
		_ = unix.Kill(pid, unix.SIGKILL)
	}
	if leader > 1 {
		_ = unix.Kill(-leader, unix.SIGKILL)
	}
}

// countProcesses returns the number of processes in the run's session, without reading their files.
func (p *process) countProcesses() (n int) {
	for _, pid := range allProcesses() {
		if session, err := unix.Getsid(pid); err == nil && int64(session) == p.record.GetPid() {
			n++
		}
	}
	return n
}

// findRunProcesses returns the processes in the leader's session, the processes with the mark in
// their environment or control group, and the descendants of both. It excludes this node and its
// session, even if the job has started the node.
func findRunProcesses(leader int, mark string) map[int]stat {
	found := map[int]stat{}
	children := map[int][]int{}
	all := map[int]stat{}
	self, _ := readStat(os.Getpid())
	var queue []int

	for _, pid := range allProcesses() {
		s, ok := readStat(pid)
		if !ok || s.session == self.session || pid == 1 {
			continue
		}
		all[pid] = s
		children[s.parent] = append(children[s.parent], pid)
		isInSession := leader > 1 && s.session == leader
		if isInSession || hasMark(pid, mark) {
			queue = append(queue, pid)
		}
	}

	// Add all descendants of the processes found so far.
	for i := 0; i < len(queue); i++ {
		if _, seen := found[queue[i]]; !seen {
			found[queue[i]] = all[queue[i]]
			queue = append(queue, children[queue[i]]...)
		}
	}
	return found
}

// stat is the kernel's information about a process.
type stat struct {
	parent, group, session int
	startTime              uint64
}
