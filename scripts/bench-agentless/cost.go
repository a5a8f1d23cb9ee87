package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"warren/internal/retry"
	"warren/scripts/benchmesh"
)

// cost has the processor time, the means of resident and of anonymous megabytes, and the polls
// that succeeded.
type cost struct {
	processor time.Duration
	memory    float64
	anonymous float64
	polls     int
}

// program is the process ID of the embedded program of a node that has a name, or 0.
func program(node int, name string) int {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", node))
	for _, list := range lists {
		children, _ := os.ReadFile(list) // the thread may have ended
		for _, child := range strings.Fields(string(children)) {
			if command, _ := os.ReadFile("/proc/" + child + "/cmdline"); strings.HasPrefix(string(command), "warren-"+name) {
				pid, _ := strconv.Atoi(child)
				return pid
			}
		}
	}
	return 0
}

// watch gives what processes cost during a window, by their names.
func watch(ctx context.Context, pids map[string]int, window time.Duration) (map[string]cost, error) {
	const looks = 20
	costs := map[string]cost{}
	for look, began := 0, time.Now(); look <= looks; look++ {
		retry.Pause(ctx, time.Until(began.Add(window*time.Duration(look)/looks)))
		for name, pid := range pids {
			used, err := benchmesh.ProcessorTime(pid)
			resident, _, ended := benchmesh.Resident(pid)
			own, unread := anonymous(pid)
			if err := errors.Join(err, ended, unread, ctx.Err()); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			c := costs[name]
			c.anonymous += own / (looks + 1)
			c.memory += resident / (looks + 1)
			switch look {
			case 0:
				c.processor = -used
			case looks:
				c.processor += used
			}
			costs[name] = c
		}
	}
	return costs, nil
}

// anonymous is the resident megabytes of a process that no file backs.
func anonymous(pid int) (megabytes float64, err error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	_, err = fmt.Sscan(rest, &megabytes)
	return megabytes * 1024 / 1e6, err
}
