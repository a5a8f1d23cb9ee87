package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"time"

	"warren/bench/benchmesh"
)

type options struct {
	warren, program, out, only string
	devices, backlog, days     int
	minute, idle               time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.warren, "warren", "bin/warren", "the binary to measure")
	flag.StringVar(&o.only, "only", "", "one part, printed and not written: stores, month, search, nodes, or primary, which runs only by name")
	flag.DurationVar(&o.idle, "idle", 4*time.Minute, "how long idle devices are watched")
	flag.StringVar(&o.program, "program", "bin/telemetry/"+runtime.GOARCH, "the telemetry program, as make build leaves it")
	flag.StringVar(&o.out, "out", "docs/measured/fleet.md", "the page to write")
	flag.IntVar(&o.devices, "devices", 10_000, "simulated devices")
	flag.IntVar(&o.backlog, "backlog", 120, "minutes of history that the program holds in the steady state")
	flag.IntVar(&o.days, "days", 30, "days of one metric, at most 30")
	flag.DurationVar(&o.minute, "steady", time.Minute, "the time in which every device reports once in the steady state")
	flag.Parse()
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "bench-fleet:", err)
		os.Exit(1)
	}
}

func run(o options) error {
	if min(o.devices, o.backlog, o.days) < 1 || o.days > 30 {
		return errors.New("-devices and -backlog must be positive, and -days between 1 and 30")
	}
	if !slices.Contains([]string{"", "stores", "month", "search", "nodes", "primary"}, o.only) {
		return errors.New("-only must be stores, month, search, nodes or primary")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if o.only == "primary" {
		return measurePrimary(ctx, o)
	}
	p := &page{benchmesh.NewPage("Fleet benchmarks", "bench-fleet", "the load generator shares")}
	for _, part := range []struct {
		name    string
		measure func(context.Context, options, *page) error
	}{{"stores", measureStores}, {"month", measureMonth}, {"search", measureSearch}, {"nodes", measureNodes}} {
		if o.only != "" && o.only != part.name {
			continue
		}
		if err := part.measure(ctx, o, p); err != nil {
			fmt.Print(p)
			return fmt.Errorf("%s: %w", part.name, err)
		}
	}
	fmt.Print(p)
	if o.only != "" {
		return nil
	}
	return benchmesh.WritePage(o.out, p.String())
}
