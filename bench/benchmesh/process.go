package benchmesh

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"warren/test/harness"
)

// tick is the unit of CPU times in /proc.
const tick = 10 * time.Millisecond

// ProcessorTime returns the CPU time of a process and of the children that it has waited for.
func ProcessorTime(pid int) (time.Duration, error) {
	own, ofEndedChildren, err := processorTimes(pid)
	return own + ofEndedChildren, err
}

// TreeProcessorTime returns the CPU time of a process and of its descendants that are still
// running. A process that has ended counts for nothing.
func TreeProcessorTime(pid int) time.Duration {
	total, _, _ := processorTimes(pid) // the process may have ended
	for _, child := range children(pid) {
		total += TreeProcessorTime(child)
	}
	return total
}

func processorTimes(pid int) (own, ofEndedChildren time.Duration, _ error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, 0, err
	}
	return parseProcessorTimes(string(stat))
}

// parseProcessorTimes reads the fields 14 to 17 of /proc/PID/stat, as proc(5) numbers them.
func parseProcessorTimes(stat string) (own, ofEndedChildren time.Duration, _ error) {
	// The second field is the name in parentheses, which may hold spaces.
	_, fromThirdField, _ := strings.Cut(stat, ") ")
	fields := strings.SplitN(fromThirdField, " ", 12)
	var user, system, childUser, childSystem int64
	_, err := fmt.Sscan(fields[len(fields)-1], &user, &system, &childUser, &childSystem)
	return time.Duration(user+system) * tick, time.Duration(childUser+childSystem) * tick, err
}

// children returns the running children of a process, whichever of its threads has started them.
func children(pid int) (pids []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid)) // the pattern is valid
	for _, list := range lists {
		text, _ := os.ReadFile(list) // the thread may have ended
		for word := range strings.FieldsSeq(string(text)) {
			if child, err := strconv.Atoi(word); err == nil {
				pids = append(pids, child)
			}
		}
	}
	return pids
}

// EmbeddedProgram returns the process ID of a node's embedded program, such as "poller" or
// "telemetry". It returns 0 if the node does not run that program.
func EmbeddedProgram(nodePID int, name string) int {
	for _, child := range children(nodePID) {
		commandLine, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", child)) // the child may have ended
		if strings.HasPrefix(string(commandLine), "warren-"+name) {
			return child
		}
	}
	return 0
}

// Resident returns a process's resident memory in MB, now and at its peak. It includes the pages of
// the binary.
func Resident(pid int) (now, peak float64, err error) {
	memory, err := ReadMemory(pid)
	return memory.Resident, memory.Peak, err
}

// Memory is a process's memory, in MB of 1,000,000 bytes.
type Memory struct {
	// Resident is VmRSS, and Peak its highest value so far, VmHWM.
	Resident, Peak float64
	// Anonymous is RssAnon, the part of Resident that no file backs.
	Anonymous float64
}

// ReadMemory returns the memory of a process. It fails if the process has ended.
func ReadMemory(pid int) (Memory, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return Memory{}, err
	}
	memory, ok := parseMemory(string(status))
	if !ok {
		return Memory{}, fmt.Errorf("process %d has ended", pid)
	}
	return memory, nil
}

// parseMemory reads /proc/PID/status. A process that has ended has no figures there.
func parseMemory(status string) (memory Memory, ok bool) {
	for name, megabytes := range map[string]*float64{"VmRSS": &memory.Resident, "VmHWM": &memory.Peak, "RssAnon": &memory.Anonymous} {
		value, _ := field(status, name)
		kibibytes, err := strconv.ParseFloat(strings.TrimSuffix(value, " kB"), 64)
		if err != nil {
			return Memory{}, false
		}
		*megabytes = kibibytes * 1024 / 1e6
	}
	return memory, true
}

// Prefer gives a process the CPU before all others, as if it had a machine of its own. It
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
	return harness.RunJSON(exec.CommandContext(ctx, "renice", args...), nil)
}
