package benchmesh

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"
)

// ProcessorModel returns the name of this machine's processor, or its architecture if Linux names none.
func ProcessorModel() string {
	cpuinfo, _ := os.ReadFile("/proc/cpuinfo") // without it, the architecture is named
	if model, ok := field(string(cpuinfo), "model name"); ok {
		return model
	}
	return runtime.GOARCH
}

// Kernel returns "Linux" and the kernel's release.
func Kernel() string {
	release, _ := os.ReadFile("/proc/sys/kernel/osrelease") // without it, the release is left out
	return "Linux " + strings.TrimSpace(string(release))
}

// BusyTime returns how long all cores together have worked since the machine started. Waiting for a
// disk is not work.
func BusyTime() time.Duration {
	stat, _ := os.ReadFile("/proc/stat") // without it, the time is 0
	var user, nice, system, idle, iowait, irq, softirq int64
	_, _ = fmt.Sscanf(string(stat), "cpu %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &iowait, &irq, &softirq)
	return time.Duration(user+nice+system+irq+softirq) * tick
}

// field returns the value of the first line "NAME: VALUE" with the given name in a file of /proc.
func field(text, name string) (value string, ok bool) {
	for line := range strings.Lines(text) {
		lineName, value, ok := strings.Cut(line, ":")
		if ok && strings.TrimSpace(lineName) == name {
			return strings.TrimSpace(value), true
		}
	}
	return "", false
}

// Uncache drops a file from the page cache, so that it is read from disk as after a restart.
func Uncache(ctx context.Context, file string) error {
	const script = `sync "$0" && dd if="$0" iflag=nocache count=0`
	output, err := exec.CommandContext(ctx, "sh", "-c", script, file).CombinedOutput()
	if err != nil {
		return fmt.Errorf("dropping %s from the page cache: %w: %s", file, err, output)
	}
	return nil
}
