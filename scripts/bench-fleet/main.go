package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"time"
)

type options struct {
	program, out           string
	devices, backlog, days int
	minute                 time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.program, "program", "bin/telemetry/"+runtime.GOARCH, "the telemetry program, as make build leaves it")
	flag.StringVar(&o.out, "out", "docs/benchmarks-fleet.md", "the page to write")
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
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	var results []*result
	for _, name := range []string{warren, prometheus, victoria} {
		fmt.Println("measuring", name)
		r := &result{options: o, name: name}
		steps := []func(context.Context, *subject) error{r.ingest, r.month}
		if name == warren {
			steps = append(steps, r.steady)
		}
		for _, step := range steps {
			if err := withSubject(ctx, name, o.program, step); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		results = append(results, r)
	}
	page := report(ctx, results)
	fmt.Print(page)
	return os.WriteFile(o.out, []byte(page), 0o644)
}
