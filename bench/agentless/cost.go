package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"warren/bench/benchmesh"
	"warren/internal/retry"
)

// cost has the CPU time, the means of resident and of anonymous megabytes, and the polls
// that succeeded.
type cost struct {
	cpu       time.Duration
	memory    float64
	anonymous float64
	polls     int
}

// watch returns what processes cost during a window, by their names.
func watch(ctx context.Context, pids map[string]int, window time.Duration) (map[string]cost, error) {
	const looks = 20
	costs := map[string]cost{}
	for look, began := 0, time.Now(); look <= looks; look++ {
		retry.Pause(ctx, time.Until(began.Add(window*time.Duration(look)/looks)))
		for name, pid := range pids {
			used, err := benchmesh.ProcessorTime(pid)
			memory, ended := benchmesh.ReadMemory(pid)
			if err := errors.Join(err, ended, ctx.Err()); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			c := costs[name]
			c.anonymous += memory.Anonymous / (looks + 1)
			c.memory += memory.Resident / (looks + 1)
			switch look {
			case 0:
				c.cpu = -used
			case looks:
				c.cpu += used
			}
			costs[name] = c
		}
	}
	return costs, nil
}
