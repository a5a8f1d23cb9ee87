//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"warren/consensus/audit"
	"warren/demo"
	"warren/node/platform"
)

func decadeTargets() []target {
	return []target{
		{"days with simulated jobs and sessions", "days", "%.0f", 0},
		{"records ever written to the audit log", "records", "%.2f million", 0},
		{"age of the oldest readable record", "readable", "%.0f days", 0},
		{"the replicated state", "state", "%.0f MB", 200},
		{"of that, the audit log", "audit", "%.0f MB", 0},
		{"a controller starts", "start", "%.1f s", 20},
		{"its first list of tickets, after that", "tickets", "%.1f s", 0},
		{"a machine joins", "join", "%.1f s", 30},
		{"`warren audit verify`", "verify", "%.1f s", 0},
		{"`warren audit export`", "export", "%.1f s", 0},
	}
}

// decadeOld measures a controller whose mesh is ten years old.
func decadeOld(ctx context.Context, o options, r *results) (failure error) {
	o.dir = filepath.Join(o.dir, "decade")
	ports, err := demo.FreePorts(2)
	if err := errors.Join(err, os.MkdirAll(o.dir, 0o700)); err != nil {
		return err
	}
	m := &mesh{options: o}
	hub := m.node("hub", ports[0])
	m.controllers = []*node{hub}
	m.devices = []*node{m.node("newcomer", ports[1])}
	defer func() { failure = errors.Join(failure, m.close(ctx)) }()

	f, err := seedDecade(ctx, hub, o.notedDays)
	if err != nil {
		return err
	}
	debug.FreeOSMemory()

	err = m.timeDecade(ctx, f)
	for _, b := range decadeTargets() {
		if b.missed(f) {
			err = errors.Join(err, fmt.Errorf("%s: %s", b.what, b.cell(f)))
		}
	}
	return errors.Join(err, r.note("decade", f, err))
}

// seedDecade fills a controller's folder, and returns the sizes of what it holds.
func seedDecade(ctx context.Context, hub *node, notedDays int) (figures, error) {
	past, err := simulateDecade(ctx, notedDays)
	if err != nil {
		return nil, err
	}
	if err := seed(hub, past.History, past.state); err != nil {
		return nil, err
	}

	snapshot, err := past.state.Marshal()
	log := past.state.Snapshot().Audit()
	f := figures{
		"days": float64(notedDays), "records": float64(log.Size()) / 1e6, "state": float64(len(snapshot)) / 1e6, "audit": float64(log.Weight()) / 1e6,
	}
	for _, raw := range log.From(0) {
		oldest, _ := audit.Decode(raw) // the state has written it
		f["readable"] = time.Since(time.UnixMilli(oldest.GetTime())).Hours() / 24
		break
	}
	return f, errors.Join(err, past.writeTickets(platform.Dir(hub.dir).Tickets()))
}

func (m *mesh) timeDecade(ctx context.Context, f figures) error {
	hub := m.controllers[0]
	startHub := func() error {
		if err := hub.start(ctx); err != nil {
			return err
		}
		return until(ctx, timeout, func() error { return hub.ask(ctx, nil, "invite") })
	}

	for _, step := range []struct {
		figure string
		run    func() error
	}{
		{"start", startHub},
		{"tickets", func() error { return hub.ask(ctx, nil, "tickets") }},
		{"verify", func() error { return hub.ask(ctx, nil, "audit", "verify") }},
		{"export", hub.command(ctx, "audit", "export").Run},
		{"join", func() error { return m.admitDevices(ctx) }},
	} {
		began := time.Now()
		if err := step.run(); err != nil {
			return fmt.Errorf("%s: %w", step.figure, err)
		}
		f[step.figure] = time.Since(began).Seconds()
	}
	return nil
}
