package benchmesh

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
)

// ProcessorTime is what a process and the children that it has waited for have used:
// proc(5), fields 14 to 17 of stat, in ticks of 10 ms.
func ProcessorTime(pid int) (time.Duration, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	// The name in parentheses may hold spaces.
	_, rest, _ := strings.Cut(string(stat), ") ")
	fields := strings.SplitN(rest, " ", 12)
	var t [4]int64
	_, err = fmt.Sscan(fields[len(fields)-1], &t[0], &t[1], &t[2], &t[3])
	return time.Duration(t[0]+t[1]+t[2]+t[3]) * 10 * time.Millisecond, err
}

// Resident is a process's resident memory in MB, now and at its peak.
func Resident(pid int) (now, peak float64, err error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, 0, err
	}
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	if _, err := fmt.Sscanf(rest, "%f kB\nVmRSS: %f", &peak, &now); err != nil {
		return 0, 0, fmt.Errorf("process %d has ended", pid)
	}
	return now * 1024 / 1e6, peak * 1024 / 1e6, nil
}

// Prefer gives a process the processor before all others, as if it had a machine of its own. It
// needs root.
func Prefer(ctx context.Context, pid int) error {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		return err
	}
	args := []string{"--priority", "-20", "--pid"}
	for _, thread := range threads {
		args = append(args, thread.Name())
	}
	return Do(exec.CommandContext(ctx, "renice", args...), nil)
}
