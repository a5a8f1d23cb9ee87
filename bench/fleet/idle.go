package main

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"time"

	"warren/bench/benchmesh"
	"warren/internal/retry"
	"warren/test/harness"
)

// cost is what an idle device takes: MB resident, percent of a core, and kB a minute
// to each controller.
type cost struct{ memory, cpu, sent float64 }

const (
	controllers = 3  // of the demo
	headerBytes = 52 // IPv4, and TCP with timestamps
)

func mean(costs []cost) (m cost) {
	n := float64(len(costs))
	for _, c := range costs {
		m = cost{m.memory + c.memory/n, m.cpu + c.cpu/n, m.sent + c.sent/n}
	}
	return m
}

// watch looks at devices every few seconds, for a period.
func watch(ctx context.Context, devices []*harness.Process, period time.Duration) ([]cost, error) {
	const looks = 60
	costs := make([]cost, len(devices))
	used := make([]time.Duration, len(devices))
	sent := map[connection]float64{}
	began := time.Now()
	for look := range looks + 1 {
		retry.Pause(ctx, time.Until(began.Add(period*time.Duration(look)/looks)))
		sentNow, err := connections(ctx)
		if err != nil {
			return nil, err
		}
		for i, d := range devices {
			usedNow, err := benchmesh.ProcessorTime(d.PID())
			if err != nil {
				return nil, err
			}
			resident, _, err := benchmesh.Resident(d.PID())
			if err != nil {
				return nil, err
			}
			if look > 0 {
				costs[i].memory += resident / looks
				costs[i].cpu += 100 * (usedNow - used[i]).Seconds() / period.Seconds()
				for c, bytes := range sentNow {
					if c.pid == d.PID() {
						costs[i].sent += (bytes - sent[c]) / 1000 / period.Minutes() / controllers
					}
				}
			}
			used[i] = usedNow
		}
		sent = sentNow
	}
	return costs, nil
}

type connection struct {
	pid  int
	ends string
}

var connectionLine = regexp.MustCompile(`(\S+) +(\S+) +users:.*pid=(\d+),.* bytes_sent:(\d+) .* segs_out:(\d+)`)

// connections returns the bytes that each TCP connection has sent, with headers.
func connections(ctx context.Context) (map[connection]float64, error) {
	out, err := exec.CommandContext(ctx, "ss", "--tcp", "--info", "--numeric", "--processes", "--oneline").Output()
	if err != nil {
		return nil, fmt.Errorf("ss: %w", err)
	}
	all := map[connection]float64{}
	for _, m := range connectionLine.FindAllStringSubmatch(string(out), -1) {
		number := func(i int) int {
			n, _ := strconv.Atoi(m[i])
			return n
		}
		all[connection{number(3), m[1] + m[2]}] = float64(number(4) + headerBytes*number(5))
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("ss lists no connection: %.200s", out)
	}
	return all, nil
}
