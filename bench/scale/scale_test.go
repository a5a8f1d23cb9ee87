//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"warren/internal/testing/faulttest"
	"warren/test/harness"
)

func TestMain(m *testing.M) {
	if dir := os.Getenv(crowdVariable); dir != "" {
		serveCrowd(dir)
		return
	}
	os.Exit(m.Run())
}

// small are options for short windows, with warren built from this tree.
func small(t *testing.T) (options, *results) {
	t.Helper()
	if testing.Short() {
		t.Skip("runs real nodes")
	}
	dir, err := os.MkdirTemp("", "scale") //nolint:usetesting // a short name, for the sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	binaries, err := harness.InstallBinaries(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	o, err := options{warren: binaries.Node, dir: dir, out: filepath.Join(dir, "scale.md"), window: time.Second, devices: 2}.complete()
	if err != nil {
		t.Fatal(err)
	}
	r, err := loadResults(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	return o, r
}

// The storms fail unless every simulated device and the laptop get what they should. Their times are
// for make soak to judge.
func TestSixtyLightMembersJoinAndAreMeasured(t *testing.T) {
	o, r := small(t)
	o.parts, o.storms = []string{"sizes", "storms"}, []string{"join", "policy", "revocation", "power"}
	o.controllers = 1
	o.sizes = []int{62}
	o.stormsAt = 62
	o.powerOn = time.Second
	if err := grow(t.Context(), o, r); err != nil {
		t.Fatal(err)
	}
	if got := r.parts["join"].Figures["joined"]; got != 60 {
		t.Errorf("%v joined by the link, want 60", got)
	}
	for _, name := range []string{"device.memory", "controller.memory", "laptop.memory", "shell", "list"} {
		if r.parts["62"].Figures[name] <= 0 {
			t.Errorf("%s was not measured", name)
		}
	}
}

func TestFaultStormsOfThreeThousand(t *testing.T) {
	if os.Getenv(faulttest.Soak) == "" {
		t.Skip("a long form, for make soak")
	}
	run := faulttest.Begin(t, "storms")
	o, r := small(t)
	o.parts = []string{"storms"}
	o.controllers = 3
	o.devices = baseline
	o.stormsAt = 3000
	for _, s := range allStorms() {
		o.storms = append(o.storms, s.name)
	}
	if err := grow(t.Context(), o, r); err != nil {
		t.Error(err)
	}
	for _, s := range allStorms() {
		got := r.parts[s.name].Figures
		run.Figure(s.name, got)
		for _, b := range s.targets {
			if b.missed(got) {
				t.Errorf("%s: %s", b.what, b.cell(got))
			}
		}
	}
}

func TestThePageKeepsEarlierFiguresAndShowsMisses(t *testing.T) {
	o := options{out: filepath.Join(t.TempDir(), "scale.md")}
	for name, f := range map[string]figures{
		"10":    {"devices": 10, "window": 60, "device.memory": 30},
		"3000":  {"devices": 3000, "window": 60, "device.memory": 34, "laptop.memory": 90},
		"stall": {"devices": 3000, "alerted": 1},
	} {
		r, err := loadResults(t.Context(), o) // a run for each
		if err == nil {
			err = r.note(name, f, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	page, err := os.ReadFile(o.out)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"| +0.0 MB | +4.0 MB (**missed**: +3.0 MB) |", "| not measured | 90 MB (target: 100 MB) |", "| 3000 | 1 (**missed**: 0) |"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}
