package main

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"warren/internal/testing/releasetest"
)

// firewallStep compares today's program with the previous release, and with itself behind host firewalls.
func firewallStep() step {
	var rows []rowMaker
	for _, work := range []struct{ what, figure, unit string }{
		{"a forward", "_forward", "Mbit/s"},
		{"`cp`", "_copy", "MB/s"},
		{"output in a terminal", "_terminal", "MB/s"},
		{"output without a terminal", "_pipe", "MB/s"},
	} {
		rows = append(rows,
			rowMaker{"no host firewall: " + work.what, faster("open"+work.figure, "released"+work.figure, "the previous release", work.unit, 0.9)},
			rowMaker{"host firewalls: " + work.what, faster("firewalled"+work.figure, "open"+work.figure, "no firewall", work.unit, noTarget)})
	}
	rows = append(rows, rowMaker{"no host firewall: a device's memory after one command", faster("open_mb", "released_mb", "the previous release", "MB", noTarget)})

	s := labStep("firewall", rows...)
	s.limit = 30 * time.Minute // the release may have to be built
	measure := s.do
	s.do = func(ctx context.Context, r *run, out *report) error {
		if err := r.addReleaseToTools(ctx); err != nil {
			return err
		}
		return measure(ctx, r, out)
	}
	return s
}

func (r *run) addReleaseToTools(ctx context.Context) error {
	if err := r.buildTools(ctx); err != nil {
		return err
	}
	released, err := releasetest.Build(ctx, ".", releasetest.Previous)
	if err != nil {
		return err
	}
	return os.Symlink(released, filepath.Join(r.tools, "released"))
}
