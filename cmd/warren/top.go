package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/fault"
)

// topOptions are the flags of warren top.
type topOptions struct {
	sort         string
	count, limit uint32
}

func newTop(a *app) *cobra.Command {
	var o topOptions
	orders := strings.Join(topOrders(), ", ")
	cmd := &cobra.Command{
		Use:   "top DEVICE",
		Short: "Watch a device's load and processes live",
		Long: `Shows a device's processors, memory, disks, network and processes, once a second.
The device answers directly, so this works without controllers.

On a terminal, type the first letter of a column to sort by it, and q to quit.`,
		Example:           "  warren top web-1\n  warren top web-1 --sort memory --limit 5 --count 1\n  warren top web-1 --json | jq .cpu.used_ratio",
		Args:              exactArgs("DEVICE"),
		ValidArgsFunction: a.completeArgs(devices),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if !slices.Contains(topOrders(), o.sort) {
				return fault.New(fault.Invalid, "cannot sort by %q", o.sort).Try("--sort with one of %s", orders)
			}
			if o.limit == 0 || o.limit > 1000 {
				return fault.New(fault.Invalid, "--limit %d is not between 1 and 1000", o.limit).Try("--limit 20")
			}
			ctx, stop := untilSignal(ctx)
			defer stop()
			err := a.top(ctx, c, args[0], o)
			if ctx.Err() == nil {
				return err
			}
			return nil // Ctrl-C is the ordinary end
		}),
	}
	cmd.Flags().StringVar(&o.sort, "sort", "cpu", "order of the processes: "+orders)
	cmd.Flags().Uint32VarP(&o.count, "count", "c", 0, "print this many readings and stop")
	cmd.Flags().Uint32Var(&o.limit, "limit", 100, "list at most this many processes")
	a.completeFlag(cmd, "sort", oneOf(topOrders()...))
	return cmd
}

func (a *app) top(ctx context.Context, c *client.Local, device string, o topOptions) error {
	if err := unlockFirst(ctx, c); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the stream
	stream, err := rpc.Open(c.Live.Watch(ctx, &fleetv1.LiveRequest{Device: device, Processes: o.limit}))
	if err != nil {
		return err
	}
	next := func() (*fleetv1.LiveFrame, error) {
		if stream.Receive() {
			return stream.Msg(), nil
		}
		if err := stream.Err(); err != nil && fault.Of(err).Reason != "broken" {
			return nil, err
		}
		return nil, fault.New(fault.Unavailable, "this machine's node has stopped").Try("warren status")
	}
	runsUntilQuit := !a.json && o.count == 0
	if runsUntilQuit && a.interactive() && columns(a.out) > 0 && os.Getenv("TERM") != "dumb" {
		return a.topScreen(ctx, next, o)
	}
	for n := uint32(0); o.count == 0 || n < o.count; n++ {
		f, err := next()
		if err != nil {
			return err
		}
		if err := a.printTop(f, o); err != nil {
			return err
		}
	}
	return nil
}

func (a *app) printTop(f *fleetv1.LiveFrame, o topOptions) error {
	if !a.json {
		width := max(columns(a.out), 80)
		return writeLines(a.out, slices.Concat(topSummary(f, width, 0), []string{""}, topTable(f, o, width), []string{""}))
	}
	// JSON of top: There is one object a second, each on one line.
	err := json.NewEncoder(a.out).Encode(topOf(f, o))
	if _, ok := errors.AsType[*json.UnsupportedValueError](err); ok {
		return fault.New(fault.Unavailable, "device %q sends readings that are not numbers", f.GetDevice()).Try("warren doctor on that machine")
	}
	return err
}

type topJSON struct {
	Device string `json:"device"`
	// Time is by this machine's clock.
	Time   string     `json:"time"`
	Uptime float64    `json:"uptime_seconds"`
	CPU    topCPUJSON `json:"cpu"`
	// Load has the averages over 1, 5 and 15 minutes, and is empty where the system has none.
	Load         []float64          `json:"load"`
	Memory       topMemoryJSON      `json:"memory"`
	Swap         topMemoryJSON      `json:"swap"`
	Disks        []topDiskJSON      `json:"disks"`
	Network      []topInterfaceJSON `json:"network"`
	ProcessCount uint32             `json:"process_count"`
	ThreadCount  uint32             `json:"thread_count"`
	Processes    []topProcessJSON   `json:"processes"`
}

type topCPUJSON struct {
	// Used is from 0 to 1 for all cores together, and `cores` has that ratio for each.
	Used  float64   `json:"used_ratio"`
	Cores []float64 `json:"cores"`
}

type topMemoryJSON struct {
	Total float64 `json:"total_bytes"`
	Used  float64 `json:"used_bytes"`
}

type topDiskJSON struct {
	Name    string  `json:"name"`
	Read    float64 `json:"read_bytes_per_second"`
	Written float64 `json:"written_bytes_per_second"`
	Busy    float64 `json:"busy_ratio"`
}

type topInterfaceJSON struct {
	Name     string  `json:"name"`
	Received float64 `json:"received_bytes_per_second"`
	Sent     float64 `json:"sent_bytes_per_second"`
}

type topProcessJSON struct {
	PID  uint32 `json:"pid"`
	Name string `json:"name"`
	User string `json:"user"`
	// State is `running`, `sleeping`, `waiting`, `stopped`, `zombie` or empty.
	State string `json:"state"`
	// CPU is 1 for one whole core.
	CPU     float64 `json:"cpu_ratio"`
	Memory  float64 `json:"memory_bytes"`
	Threads uint32  `json:"threads"`
	// Sockets and `files` are null where the device could not count them.
	Sockets *uint32 `json:"sockets"`
	Files   *uint32 `json:"files"`
}

func topOf(f *fleetv1.LiveFrame, o topOptions) topJSON {
	out := topJSON{
		Device: f.GetDevice(), Time: fine(millis(f.GetTime())), Uptime: f.GetUptimeSeconds(),
		CPU: topCPUJSON{f.GetCpu(), nonNil(f.GetCores())}, Load: nonNil(f.GetLoad()),
		Memory: topMemoryJSON{f.GetMemoryTotal(), f.GetMemoryUsed()}, Swap: topMemoryJSON{f.GetSwapTotal(), f.GetSwapUsed()},
		ProcessCount: f.GetProcessCount(), ThreadCount: f.GetThreadCount(),
		Disks: []topDiskJSON{}, Network: []topInterfaceJSON{}, Processes: []topProcessJSON{},
	}
	for _, d := range f.GetDisks() {
		out.Disks = append(out.Disks, topDiskJSON{d.GetName(), d.GetReadRate(), d.GetWriteRate(), d.GetBusy()})
	}
	for _, n := range f.GetInterfaces() {
		out.Network = append(out.Network, topInterfaceJSON{n.GetName(), n.GetReceiveRate(), n.GetSendRate()})
	}
	for _, p := range o.processes(f) {
		out.Processes = append(out.Processes, topProcessJSON{
			p.GetPid(), p.GetName(), p.GetUser(), p.GetState(), p.GetCpu(), p.GetMemory(), p.GetThreads(), p.Sockets, p.Files,
		})
	}
	return out
}
