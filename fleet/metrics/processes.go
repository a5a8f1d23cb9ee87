package metrics

import (
	"cmp"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Counting open files takes a system call for each. So a count stands for some
// seconds, and a frame stops counting at a budget and leaves the rest to the next.
const (
	descriptorAge    = 3 * time.Second
	descriptorBudget = 20_000
)

// process is what the system says of one.
type process struct {
	id                processID
	name, user, state string
	cpuSeconds        float64 // since it started
	memory            uint64
	threads           uint32
}

// processID tells a process from a later one with the same pid.
type processID struct {
	pid     uint32
	started uint64
}

// processTable follows processes from frame to frame.
type processTable struct {
	count func(pid uint32) (sockets, files uint32, ok bool)
	at    time.Time
	known map[processID]history
}

type history struct {
	cpuSeconds     float64
	counted        time.Time
	sockets, files *uint32
}

// update returns a row for each process, with its use of the processor since the
// previous call.
func (t *processTable) update(now time.Time, processes []process) []*fleetv1.LiveProcess {
	slices.SortFunc(processes, func(a, b process) int { return t.known[a.id].counted.Compare(t.known[b.id].counted) })
	known := make(map[processID]history, len(processes))
	rows := make([]*fleetv1.LiveProcess, len(processes))
	budget, seconds := descriptorBudget, max(now.Sub(t.at), time.Millisecond).Seconds()
	for i, p := range processes {
		h := t.known[p.id]
		if budget > 0 && now.Sub(h.counted) >= descriptorAge {
			h.counted = now
			h.sockets = nil
			h.files = nil
			if sockets, files, ok := t.count(p.id.pid); ok {
				h.sockets = &sockets
				h.files = &files
				budget -= int(sockets + files)
			}
		}
		rows[i] = &fleetv1.LiveProcess{
			Pid: p.id.pid, Name: text(p.name), User: text(p.user), State: p.state,
			Cpu: round(max(p.cpuSeconds-h.cpuSeconds, 0) / seconds), Memory: float64(p.memory),
			Threads: p.threads, Sockets: h.sockets, Files: h.files,
		}
		h.cpuSeconds = p.cpuSeconds
		known[p.id] = h
	}
	t.at = now
	t.known = known
	return rows
}

// leading keeps the rows that are among the first n by any column, busiest first.
func leading(rows []*fleetv1.LiveProcess, n int) []*fleetv1.LiveProcess {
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

// text is s as protobuf takes it: the kernel's names are any bytes.
func text(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }
