//go:build linux

package main

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"warren/bench/benchmesh"
)

const oursRecorded = ours + ", recorded"

const recordingPolicy = `{"grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "record": "required"}]}`

// recorded measures a mesh whose device records beside one whose device does not.
func recorded(ctx context.Context, kids *children, warren, dir string, rounds int, quick bool) (map[string]*figures, error) {
	at := place{address: "127.0.0.1", loopback: true}
	return atPlace(ctx, kids, at, warren, ":89", 47800, func(r *run, _ *mesh, all []*tool, display string) error {
		m, err := kids.mesh(at, warren, display, 48000)
		if err != nil {
			return err
		}
		policy := filepath.Join(dir, "recording-policy")
		if err := os.WriteFile(policy, []byte(recordingPolicy), 0o600); err != nil {
			return err
		}
		if err := m.ask(ctx, at.viewer, nil, "policy", "apply", policy, "--yes"); err != nil {
			return err
		}
		recording := m.tool(at)
		recording.name = oursRecorded
		span := 12 * time.Second // long enough for some seek points
		if quick {
			span = 3 * time.Second
		}
		if err := r.works([]*tool{all[0], recording}, display, dir, span, rounds, anyWork); err != nil {
			return err
		}
		var made []struct{ Bytes int64 }
		if err := m.ask(ctx, at.viewer, &made, "sessions", "recordings"); err != nil || len(made) > 0 {
			return err
		}
		return errors.New("nothing was recorded")
	})
}

func (r *report) recording(page *benchmesh.Page) {
	plain := r.recorded[ours]
	recording := r.recorded[oursRecorded]
	if plain == nil || recording == nil {
		return
	}
	page.Line("\n## With a recording\n\nThe technician's node is also the controller, and so stores the recording on the same cores.")
	works(page, r.recorded)
	for _, name := range slices.Sorted(maps.Keys(recording.work)) {
		if with, without := recording.work[name], plain.work[name]; without != nil {
			compare(page, "Delay of recorded "+name, with.behind.at(0.5), without.behind.at(0.5), 1.1)
			compare(page, "Its CPU time", with.cpu, without.cpu, 1.1)
		}
	}
}
