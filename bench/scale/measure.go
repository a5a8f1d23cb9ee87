//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"time"

	"warren/bench/benchmesh"
	"warren/internal/retry"
	"warren/test/harness"
)

// repeats is how often something is timed, and looks how often memory is read in a window.
const repeats, looks = 5, 12

// figures are numbers by name. A missing one was not measured.
type figures map[string]float64

// subject is processes of one kind.
type subject struct {
	name string
	pids []int
	// group is the one whose traffic is theirs, or 0.
	group uint32
	// most takes the highest of their costs instead of the mean.
	most bool
}

func subjectOf(name string, most bool, nodes ...*node) subject {
	s := subject{name: name, most: most}
	for _, n := range nodes {
		s.pids = append(s.pids, n.pid())
		s.group = n.group
	}
	return s
}

func (m *mesh) subjects() []subject {
	telemetry := subject{name: "telemetry", most: true}
	rig := subject{name: "crowd"}
	for _, n := range m.controllers {
		if pid := benchmesh.EmbeddedProgram(n.pid(), "telemetry"); pid != 0 {
			telemetry.pids = append(telemetry.pids, pid)
		}
	}
	for _, c := range m.crowds {
		rig.pids = append(rig.pids, c.cmd.Process.Pid)
	}
	all := []subject{
		subjectOf("device", false, m.devices...), subjectOf("controller", true, m.controllers...), subjectOf("laptop", false, m.laptop), telemetry, rig,
	}
	if len(m.nebula) > 0 {
		all = append(all, subjectOf("lighthouse", false, m.nebula[0]), subjectOf("nebula", false, m.nebula[1:]...))
	}
	return slices.DeleteFunc(all, func(s subject) bool { return len(s.pids) == 0 })
}

// measure lets the mesh rest, measures it idle, and then times what a technician does.
func (m *mesh) measure(ctx context.Context, r *results, column string) error {
	say("measuring %d devices", m.size())
	f := figures{"devices": float64(m.size()), "real": float64(len(m.devices)), "controllers": float64(len(m.controllers)), "window": m.window.Seconds()}
	retry.Pause(ctx, m.settle)
	if err := idle(ctx, m.subjects(), m.window, f); err != nil {
		return err
	}
	// The figures count only if everybody was there.
	const grace = 15 * time.Second
	if err := errors.Join(m.awaitTally(ctx, grace, m.connected), m.awaitOnline(ctx, grace)); err != nil {
		return fmt.Errorf("after the window at %d devices, with %v: %w", m.size(), f, err)
	}
	err := errors.Join(
		f.noteMedian("shell", min(repeats, len(m.devices)), func(i int) (time.Duration, error) { return m.shell(ctx, m.devices[i]) }),
		f.noteMedian("list", repeats, func(int) (time.Duration, error) {
			return timed(func() error { return harness.RunJSON(m.laptop.command(ctx, "devices"), nil) })
		}))
	if m.browse {
		err = errors.Join(err, f.noteMedian("console", 1, func(int) (time.Duration, error) { return m.timePage(ctx, "devices") }))
		err = errors.Join(err, f.noteMedian("overview", 1, func(int) (time.Duration, error) { return m.timePage(ctx, "overview") }))
	}
	return errors.Join(err, r.note(column, f, nil))
}

// idle notes each subject's mean memory in MB, its share of a core in percent, and its traffic in kB/s.
func idle(ctx context.Context, subjects []subject, window time.Duration, f figures) error {
	memory := map[int]float64{}
	used := map[int]time.Duration{}
	sent := map[uint32]float64{}
	busy := 0.0
	began := time.Now()
	// count adds the counters' values at the end to their negatives at the beginning.
	count := func(sign int) error {
		busy += float64(sign) * benchmesh.BusyTime().Seconds()
		for _, s := range subjects {
			for _, pid := range s.pids {
				t, err := benchmesh.ProcessorTime(pid)
				if err != nil {
					return fmt.Errorf("%s: %w", s.name, err)
				}
				used[pid] += t * time.Duration(sign)
			}
			if s.group != 0 {
				bytes, err := traffic(ctx, s.group)
				if err != nil {
					return err
				}
				sent[s.group] += float64(sign) * bytes
			}
		}
		return nil
	}
	if err := count(-1); err != nil {
		return err
	}
	for range looks {
		if !retry.Pause(ctx, window/looks) {
			return ctx.Err()
		}
		for _, s := range subjects {
			for _, pid := range s.pids {
				now, _, err := benchmesh.Resident(pid)
				if err != nil {
					return fmt.Errorf("%s: %w", s.name, err)
				}
				memory[pid] += now / looks
			}
		}
	}
	if err := count(1); err != nil {
		return err
	}
	seconds := time.Since(began).Seconds()
	f["machine.cpu"] = 100 * busy / seconds
	for _, s := range subjects {
		n := float64(len(s.pids))
		for _, pid := range s.pids {
			for name, value := range map[string]float64{s.name + ".memory": memory[pid], s.name + ".cpu": 100 * used[pid].Seconds() / seconds} {
				if s.most {
					f[name] = max(f[name], value)
				} else {
					f[name] += value / n
				}
			}
		}
		if s.group != 0 {
			f[s.name+".traffic"] = sent[s.group] / 1000 / seconds / n
		}
	}
	return nil
}

func timed(do func() error) (time.Duration, error) {
	began := time.Now()
	err := do()
	return time.Since(began), err
}

// noteMedian calls do n times, and notes the median of its results in seconds.
func (f figures) noteMedian(name string, n int, do func(i int) (time.Duration, error)) error {
	times := make([]time.Duration, n)
	for i := range times {
		var err error
		if times[i], err = do(i); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	f[name] = benchmesh.Median(times).Seconds()
	return nil
}

// shell times a command on a device, from the start of the laptop's process to its end.
func (m *mesh) shell(ctx context.Context, device *node) (time.Duration, error) {
	return timed(func() error {
		return harness.RunJSON(m.laptop.command(ctx, "shell", device.name, "--user", m.user, "-n", "--", "true"), nil)
	})
}

// timePage times a page of the console in a browser.
func (m *mesh) timePage(ctx context.Context, name string) (time.Duration, error) {
	var page struct{ URL string }
	if err := m.laptop.ask(ctx, &page, "console", "--no-open"); err != nil {
		return 0, err
	}
	var milliseconds float64
	rows := m.size() + len(m.controllers) + 1
	err := harness.RunJSON(exec.CommandContext(ctx, "node", "bench/scale/console.mjs", page.URL, name, strconv.Itoa(rows)), &milliseconds)
	return time.Duration(milliseconds * float64(time.Millisecond)), err
}
