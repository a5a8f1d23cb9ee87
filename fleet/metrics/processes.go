package metrics

import (
	"cmp"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Counting a process's open files takes one system call for each file. A count is therefore reused
// for descriptorMaxAge. Each frame also stops counting after descriptorBudget descriptors, and
// leaves the remaining processes to the next frame.
const (
	descriptorMaxAge = 3 * time.Second
	descriptorBudget = 20_000
)

// process is the system's report of one process.
type process struct {
	id                processID
	name, user, state string
	cpuSeconds        float64 // since it started
	memory            uint64
	threads           uint32
}

// processID distinguishes a process from a later one with the same pid.
type processID struct {
	pid     uint32
	started uint64
}

// processTable tracks processes from one frame to the next.
type processTable struct {
	countDescriptors func(pid uint32) (sockets, files uint32, ok bool)
	lastUpdate       time.Time
	known            map[processID]processHistory
}

// processHistory is what a processTable remembers of one process. sockets and files are nil if they
// are unknown.
type processHistory struct {
	cpuSeconds     float64
	countedAt      time.Time
	sockets, files *uint32
}

// buildRows updates the table, and returns a row for each process with its CPU use since the
// previous call.
func (t *processTable) buildRows(now time.Time, processes []process) []*fleetv1.LiveProcess {
	// Spend the budget first on the processes with the oldest counts.
	slices.SortFunc(processes, func(a, b process) int { return t.known[a.id].countedAt.Compare(t.known[b.id].countedAt) })

	known := make(map[processID]processHistory, len(processes))
	rows := make([]*fleetv1.LiveProcess, len(processes))
	budget, seconds := descriptorBudget, max(now.Sub(t.lastUpdate), time.Millisecond).Seconds()
	for i, p := range processes {
		history := t.known[p.id]
		if budget > 0 && now.Sub(history.countedAt) >= descriptorMaxAge {
			history.countedAt = now
			history.sockets = nil
			history.files = nil
			if sockets, files, ok := t.countDescriptors(p.id.pid); ok {
				history.sockets = &sockets
				history.files = &files
				budget -= int(sockets + files)
			}
		}

		rows[i] = &fleetv1.LiveProcess{
			Pid: p.id.pid, Name: validUTF8(p.name), User: validUTF8(p.user), State: p.state,
			Cpu: roundValue(max(p.cpuSeconds-history.cpuSeconds, 0) / seconds), Memory: float64(p.memory),
			Threads: p.threads, Sockets: history.sockets, Files: history.files,
		}
		history.cpuSeconds = p.cpuSeconds
		known[p.id] = history
	}

	t.lastUpdate = now
	t.known = known
	return rows
}

// topProcesses returns the rows that are among the first n in the order of any column, sorted with
// the busiest first.
func topProcesses(rows []*fleetv1.LiveProcess, n int) []*fleetv1.LiveProcess {
	type row = *fleetv1.LiveProcess
	slices.SortFunc(rows, func(a, b row) int {
		return cmp.Or(cmp.Compare(b.GetCpu(), a.GetCpu()), cmp.Compare(b.GetMemory(), a.GetMemory()), cmp.Compare(a.GetPid(), b.GetPid()))
	})
	if len(rows) <= n {
		return rows
	}

	keep := map[row]bool{}
	for _, order := range []func(a, b row) int{
		func(a, b row) int { return cmp.Compare(b.GetCpu(), a.GetCpu()) },
		func(a, b row) int { return cmp.Compare(b.GetMemory(), a.GetMemory()) },
		func(a, b row) int { return cmp.Compare(b.GetThreads(), a.GetThreads()) },
		func(a, b row) int { return cmp.Compare(b.GetSockets(), a.GetSockets()) },
		func(a, b row) int { return cmp.Compare(b.GetFiles(), a.GetFiles()) },
		func(a, b row) int { return cmp.Compare(a.GetPid(), b.GetPid()) },
		func(a, b row) int { return cmp.Compare(a.GetName(), b.GetName()) },
		func(a, b row) int { return cmp.Compare(a.GetUser(), b.GetUser()) },
	} {
		for _, r := range slices.SortedStableFunc(slices.Values(rows), order)[:n] {
			keep[r] = true
		}
	}

	return slices.DeleteFunc(rows, func(r row) bool { return !keep[r] })
}

// validUTF8 returns s as valid UTF-8, which protobuf requires. The kernel's names can contain any
// bytes.
func validUTF8(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }
