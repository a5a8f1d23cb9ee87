//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"warren/bench/benchmesh"
)

// baseline is the size of the mesh that all others are compared with. Its devices are real.
const baseline = 10

// options are the flags.
type options struct {
	warren, dir, out, user    string
	parts, storms             []string
	sizes                     []int
	controllers, devices      int
	real, stormsAt, notedDays int
	settle, window, powerOn   time.Duration
	keep, isolated, browse    bool
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "bench-scale:", err)
		os.Exit(1)
	}
}

func run() error {
	if dir := os.Getenv(crowdVariable); dir != "" {
		serveCrowd(dir)
		return nil
	}
	o, err := parse()
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if o.isolated = os.Getenv(isolatedVariable) != ""; !o.isolated && os.Getuid() == 0 {
		return isolate(ctx)
	}
	if o.isolated {
		if err := prepareNamespace(ctx); err != nil {
			return err
		}
	}
	if err := benchmesh.Uncache(ctx, o.warren); err != nil {
		return err
	}
	if o.dir, err = os.MkdirTemp("", "bench-scale"); err != nil {
		return err
	}
	r, err := loadResults(ctx, o)
	if err != nil {
		return err
	}
	for _, part := range []struct {
		names []string
		run   func(context.Context, options, *results) error
	}{{[]string{"sizes", "storms"}, grow}, {[]string{"real"}, realNodes}, {[]string{"year"}, yearOld}, {[]string{"decade"}, decadeOld}} {
		if slices.ContainsFunc(part.names, o.has) && ctx.Err() == nil {
			err = errors.Join(err, part.run(ctx, o, r))
		}
	}
	if err != nil {
		return fmt.Errorf("%w\nthe logs are in %s", err, o.dir)
	}
	return os.RemoveAll(o.dir)
}

func (o options) has(part string) bool { return slices.Contains(o.parts, part) }

func parse() (o options, err error) {
	var names []string
	for _, s := range allStorms() {
		names = append(names, s.name)
	}
	const allParts = "sizes,storms,real,year,decade"
	parts := flag.String("parts", allParts, "what to measure")
	storms := flag.String("storms", strings.Join(names, ","), "the storms to raise")
	sizes := flag.String("sizes", "10,1000,3000,10000", "the numbers of devices to measure at")
	flag.StringVar(&o.warren, "warren", "bin/warren", "the program to measure")
	flag.StringVar(&o.out, "out", "docs/measured/scale.md", "the page to write; its figures are kept beside it")
	flag.IntVar(&o.controllers, "controllers", 3, "how many controllers a mesh has")
	flag.IntVar(&o.devices, "devices", baseline, "how many real devices are among the simulated ones")
	flag.IntVar(&o.real, "real", 100, "the number of devices of the part real")
	flag.IntVar(&o.stormsAt, "storms-at", 3000, "the number of devices of the parts storms and year")
	flag.IntVar(&o.notedDays, "noted-days", decadeDays, "for how many of its last days the part decade simulates jobs and sessions")
	flag.DurationVar(&o.settle, "settle", 45*time.Second, "how long a mesh rests before it is measured")
	flag.DurationVar(&o.window, "window", time.Minute, "how long it is measured")
	flag.BoolVar(&o.keep, "keep", false, "keep each part's mesh up until Ctrl-C")
	flag.BoolVar(&o.browse, "browser", true, "time the console's list in Chromium")
	flag.Parse()
	o.parts = strings.Split(*parts, ",")
	o.storms = strings.Split(*storms, ",")
	known := slices.Concat(strings.Split(allParts, ","), names)
	for _, name := range slices.Concat(o.parts, o.storms) {
		if !slices.Contains(known, name) {
			return o, fmt.Errorf("there is no part or storm %q; see -help", name)
		}
	}
	for text := range strings.SplitSeq(*sizes, ",") {
		size, err := strconv.Atoi(text)
		if err != nil || size < o.devices {
			return o, fmt.Errorf("-sizes: %q is not a number of at least %d", text, o.devices)
		}
		o.sizes = append(o.sizes, size)
	}
	if o.controllers < 1 || o.devices < 2 {
		return o, errors.New("a mesh needs at least one controller and two real devices")
	}
	return o.complete()
}

// complete fills in what no flag sets.
func (o options) complete() (options, error) {
	self, err := user.Current()
	if err != nil {
		return o, err
	}
	o.user = self.Username
	o.powerOn = time.Minute
	o.warren, err = filepath.Abs(o.warren)
	return o, err
}

func say(format string, args ...any) {
	fmt.Printf(time.Now().Format(time.TimeOnly)+" "+format+"\n", args...)
}

// grow takes one mesh from size to size, and raises the storms on the way.
func grow(ctx context.Context, o options, r *results) (failure error) {
	m, err := newMesh(ctx, o, "sizes", o.devices, 0)
	defer func() { failure = errors.Join(failure, m.close(ctx)) }()
	if err != nil {
		return err
	}
	var steps []int
	if o.has("sizes") {
		steps = o.sizes
	}
	if o.has("storms") {
		steps = append(slices.Clone(steps), o.stormsAt)
	}
	var failed error
	for _, size := range slices.Compact(slices.Sorted(slices.Values(steps))) {
		storms := o.has("storms") && size == o.stormsAt
		if storms && slices.Contains(o.storms, "join") { // the last thousand come at once
			if err := m.growTo(ctx, size-min(linkUses, size-m.size())); err != nil {
				return err
			}
			if err := m.raise(ctx, r, "join"); err != nil { // the mesh lacks members for what follows
				return errors.Join(failed, err)
			}
		}
		if err := m.growTo(ctx, size); err != nil {
			return errors.Join(failed, err)
		}
		if o.has("sizes") && slices.Contains(o.sizes, size) {
			failed = errors.Join(failed, m.measure(ctx, r, strconv.Itoa(size)))
		}
		for _, name := range o.storms {
			if storms && name != "join" {
				failed = errors.Join(failed, m.raise(ctx, r, name))
			}
		}
	}
	return failed
}

// realNodes measures a mesh without simulated devices, and nebula in the same minutes.
func realNodes(ctx context.Context, o options, r *results) (failure error) {
	m, err := newMesh(ctx, o, "real", o.real, 0)
	defer func() { failure = errors.Join(failure, m.close(ctx)) }()
	if err != nil {
		return err
	}
	if o.isolated {
		if err := m.startNebula(ctx, o.real); err != nil {
			return err
		}
	}
	return m.measure(ctx, r, "real")
}

// yearOld measures a mesh whose simulated devices joined a year ago.
func yearOld(ctx context.Context, o options, r *results) (failure error) {
	m, err := newMesh(ctx, o, "year", o.devices, o.stormsAt-o.devices)
	defer func() { failure = errors.Join(failure, m.close(ctx)) }()
	if err != nil {
		return err
	}
	if err := m.growTo(ctx, o.stormsAt); err != nil {
		return err
	}
	return m.measure(ctx, r, "year")
}
