package metrics

import (
	"context"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// readProcesses lists the processes. It reads only /proc/PID/stat for each.
func readProcesses(context.Context) []process {
	allPIDs := listPIDs()
	userNames := map[uint32]string{}
	out := make([]process, 0, len(allPIDs))
	for _, pid := range allPIDs {
		var dir unix.Stat_t
		p, ok := parseStat(readText("/proc/" + pid + "/stat"))
		if !ok || unix.Stat("/proc/"+pid, &dir) != nil {
			continue // the process has just ended
		}

		if userNames[dir.Uid] == "" {
			userNames[dir.Uid] = userName(dir.Uid)
		}
		p.user = userNames[dir.Uid]
		out = append(out, p)
	}
	return out
}

func userName(uid uint32) string {
	number := strconv.FormatUint(uint64(uid), 10)
	if u, err := user.LookupId(number); err == nil {
		return u.Username
	}
	return number
}

// parseStat parses the content of /proc/PID/stat; see proc_pid_stat(5). A process chooses its own
// name, which may contain brackets and line breaks.
func parseStat(stat string) (process, bool) {
	const (
		// These are the numbers of the fields in proc(5).
		state   = 3
		utime   = 14
		stime   = 15
		threads = 20
		started = 22
		rss     = 24

		ticksPerSecond = 100 // USER_HZ
	)

	head, rest, _ := strings.Cut(stat, " (")
	pid, err := strconv.ParseUint(head, 10, 32)
	end := strings.LastIndex(rest, ") ")
	if err != nil || end < 0 {
		return process{}, false
	}

	var fields [rss + 1]string
	for i, tail := state, rest[end+2:]; i <= rss; i++ {
		fields[i], tail, _ = strings.Cut(tail, " ")
	}
	number := func(i int) uint64 {
		n, _ := strconv.ParseUint(fields[i], 10, 64)
		return n
	}
	return process{
		id: processID{uint32(pid), number(started)}, name: rest[:end], state: stateName(fields[state]),
		cpuSeconds: float64(number(utime)+number(stime)) / ticksPerSecond,
		threads:    uint32(number(threads)), memory: number(rss) * uint64(os.Getpagesize()),
	}, fields[rss] != ""
}

func stateName(letter string) string {
	switch letter {
	case "R":
		return "running"
	case "D":
		return "waiting"
	case "T", "t":
		return "stopped"
	case "Z", "X":
		return "zombie"
	}
	return "sleeping"
}

// countDescriptors counts the open sockets and other files of a process. It reads the links in
// /proc/PID/fd without following them, so it touches no other file system. If there are more than
// descriptorBudget links, it reads an evenly spaced sample, and estimates the share of sockets.
func countDescriptors(pid uint32) (sockets, files uint32, ok bool) {
	const prefix = "socket:"
	dir, err := os.Open(fmt.Sprintf("/proc/%d/fd", pid))
	if err != nil {
		return 0, 0, false
	}
	defer dir.Close()
	names, err := dir.Readdirnames(0)
	if err != nil {
		return 0, 0, false
	}

	var link [len(prefix)]byte
	fd := int(dir.Fd())
	step := 1 + len(names)/descriptorBudget
	for i := 0; i < len(names); i += step {
		n, err := unix.Readlinkat(fd, names[i], link[:])
		weight := uint32(min(step, len(names)-i))
		switch {
		case os.IsPermission(err):
			return 0, 0, false
		case err != nil: // the descriptor has just been closed
		case string(link[:n]) == prefix:
			sockets += weight
		default:
			files += weight
		}
	}
	return sockets, files, true
}
