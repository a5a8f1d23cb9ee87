package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"warren/bench/benchmesh"
	"warren/internal/retry"
	"warren/internal/testing/releasetest"
	"warren/test/harness"
)

const (
	// pairs is how many devices of each build are compared.
	pairs = 3
	// settle covers the first inventory, with its call of the package manager.
	settle = 2 * time.Minute
)

// nodes is the figures of a mesh of real processes.
type nodes struct {
	options
	mesh *benchmesh.Mesh

	current, previous  cost
	breach, dead, live time.Duration
}

func measureNodes(ctx context.Context, o options, p *page) (failure error) {
	n := &nodes{options: o}
	before, err := releasetest.Build(ctx, ".", releasetest.Previous)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "bench-fleet")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if n.mesh, err = benchmesh.Start(ctx, n.warren, dir, 1); err != nil {
		return err
	}
	defer func() { failure = errors.Join(failure, n.mesh.Stop()) }()
	var devices []*harness.Process
	for i := range 2 * pairs {
		d, _, err := n.mesh.Join(ctx, []string{n.warren, before}[i/pairs], deviceName(i))
		if err != nil {
			return err
		}
		devices = append(devices, d)
	}
	fmt.Println("measuring idle devices for", settle+n.idle)
	retry.Pause(ctx, settle)
	costs, err := watch(ctx, devices, n.idle)
	if err != nil {
		return err
	}
	n.current, n.previous = mean(costs[:pairs]), mean(costs[pairs:])
	fmt.Println("measuring the live view and alerts")
	if err := n.timeLiveView(ctx); err != nil {
		return fmt.Errorf("live view: %w", err)
	}
	if err := n.timeAlerts(ctx, devices[0]); err != nil {
		return err
	}
	p.nodes(n)
	return nil
}

func deviceName(i int) string { return fmt.Sprint("bench-", i) }
