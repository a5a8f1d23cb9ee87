package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"time"

	"warren/bench/benchmesh"
	"warren/internal/testing/releasetest"
)

type options struct {
	warren, before, out, only, inside string
	quick                             bool
	// every is the interval of all sources, and switches and probes are how many one poller has.
	every            time.Duration
	switches, probes int
}

func main() {
	o := options{every: time.Minute, switches: 40, probes: 1000}
	flag.StringVar(&o.warren, "warren", "bin/warren", "the binary to measure")
	flag.StringVar(&o.before, "before", "", "the binary to compare an idle member with (default: the previous release)")
	flag.StringVar(&o.out, "out", "docs/measured", "the folder for the pages")
	flag.StringVar(&o.only, "only", "", "measure only the polls or only the sensors")
	flag.BoolVar(&o.quick, "quick", false, "poll a fifth of the sources five times as often, or a fifth of the sensors, and write no page")
	flag.StringVar(&o.inside, "inside", "", "the folder to work in, which the command sets once it is in its namespaces")
	flag.Parse()
	if !slices.Contains([]string{"", "polls", "sensors"}, o.only) {
		fmt.Fprintln(os.Stderr, "bench-agentless: -only takes polls or sensors")
		os.Exit(2)
	}
	if o.quick {
		o.every = o.every / 5
		o.switches = o.switches / 5
		o.probes = o.probes / 5
	}
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "bench-agentless:", err)
		os.Exit(1)
	}
}

func run(o options) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	// Process 1 is the first of its namespace, so the script that makes the LAN changes no real network.
	if o.inside == "" || os.Getpid() != 1 {
		for _, part := range []string{"polls", "sensors"} {
			if o.only != "" && o.only != part {
				continue
			}
			if err := enter(ctx, o, part); err != nil {
				return err
			}
		}
		return nil
	}
	if o.only == "sensors" {
		s := &sensorBench{options: o}
		err := s.measure(ctx)
		return o.write("sensors.md", s.page(), err)
	}
	b := &bench{options: o, dir: o.inside}
	err := b.measure(ctx)
	if b.costs == nil {
		return err
	}
	return o.write("agentless.md", b.page(ctx), err)
}

// write prints a page, and keeps it if the run was whole.
func (o options) write(name, page string, err error) error {
	fmt.Print(page)
	if o.quick || err != nil {
		return err
	}
	return benchmesh.WritePage(filepath.Join(o.out, name), page)
}

// enter runs one part of this command in namespaces. The kernel ends their processes when it ends.
func enter(ctx context.Context, o options, part string) (err error) {
	if os.Geteuid() != 0 {
		return errors.New("network namespaces need root")
	}
	if o.before == "" && part == "polls" {
		if o.before, err = releasetest.Build(ctx, ".", releasetest.Previous); err != nil {
			return err
		}
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "bench-agentless")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	args := append([]string{"--net", "--pid", "--mount-proc", "--kill-child", self, "-inside", dir, "-before", o.before, "-only", part}, os.Args[1:]...)
	cmd := exec.CommandContext(context.WithoutCancel(ctx), "unshare", args...) // Ctrl-C reaches it too
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.Env = append(os.Environ(), "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	return cmd.Run()
}
