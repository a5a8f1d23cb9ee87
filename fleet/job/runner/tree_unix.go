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

// maxRounds bounds the search for processes that were forked during the last search.
const maxRounds = 50

// end asks a run's processes to end, and kills those that are left when patience ends.
// With gently only the program itself is asked. It is false if ctx has ended first.
func (p *process) end(ctx context.Context, patient func(waited time.Duration) bool, gently bool) bool {
	leader := int(p.record.GetPid())
	others := func() map[int]stat {
		all := members(leader, p.record.GetMark())
		delete(all, leader)
		return all
	}
	asked := false
	for began := time.Now(); patient(time.Since(began)); {
		left := others()
		if len(left) == 0 {
			break
		}
		for pid, s := range left {
			if !asked && (!gently || s.parent == leader) {
				_, _ = unix.Kill(pid, unix.SIGTERM), unix.Kill(pid, unix.SIGCONT)
			}
		}
		asked = true
		if !retry.Pause(ctx, min(20*time.Millisecond+time.Since(began)/20, time.Second)) {
			return false
		}
	}
	p.kill()
	return true
}

// kill ends all of a run's processes at once.
func (p *process) kill() { killAll(int(p.record.GetPid()), p.record.GetMark()) }

// killMarked is kill where the wrapper is gone, and its number may be another's.
func killMarked(mark string) { killAll(0, mark) }

// wrapperAlive reports whether the recorded PID still belongs to the wrapper.
func wrapperAlive(record *jobv1.LedgerProcess) bool {
	s, ok := readStat(int(record.GetPid()))
	return ok && s.since == record.GetSince()
}

// abandon ends a run that an earlier node has started, for a system on which it cannot be
// taken up again.
func abandon(record *jobv1.LedgerProcess) error {
	pid := int(record.GetPid())
	if !wrapperAlive(record) {
		return os.ErrProcessDone
	}
	killAll(pid, record.GetMark())
	return errAbandoned
}

// killSpent ends a wrapper that is no longer needed, if it is still there. What its
// program has left running stays.
func killSpent(record *jobv1.LedgerProcess) {
	if record == nil {
		return
	}
	pid := int(record.GetPid())
	if wrapperAlive(record) && marked(pid, record.GetMark()) {
		_ = unix.Kill(pid, unix.SIGKILL)
	}
}

// killAll stops processes until no new one appears, and then kills them: one that
// was killed sooner would orphan children that only their parent gives away.
func killAll(leader int, mark string) {
	if own, _ := unix.Getsid(0); own == leader { // the job has started this node
		leader = 0
	}
	if leader > 1 {
		_ = unix.Kill(-leader, unix.SIGSTOP) // no fork outruns a signal to the group
	}
	stopped := map[int]bool{}
	for round, fresh := 0, true; fresh && round < maxRounds; round++ {
		fresh = false
		for pid, s := range members(leader, mark) {
			if stopped[pid] {
				continue
			}
			stopped[pid] = true
			fresh = true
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

// count is how many processes the run's session has. It reads no file of theirs.
func (p *process) count() (n int) {
	for _, pid := range allProcesses() {
		if session, err := unix.Getsid(pid); err == nil && int64(session) == p.record.GetPid() {
			n++
		}
	}
	return n
}

// members are the processes in the leader's session, those with the mark in their
// environment or control group, and the descendants of all these. A node that a job
// has started is none, nor is whatever shares its session.
func members(leader int, mark string) map[int]stat {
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
		if leader > 1 && s.session == leader || marked(pid, mark) {
			queue = append(queue, pid)
		}
	}
	for i := 0; i < len(queue); i++ {
		if _, seen := found[queue[i]]; !seen {
			found[queue[i]] = all[queue[i]]
			queue = append(queue, children[queue[i]]...)
		}
	}
	return found
}

// stat is what the kernel says of a process.
type stat struct {
	parent, group, session int
	since                  uint64
}
