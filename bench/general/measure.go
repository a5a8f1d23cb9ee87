package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"warren/bench/baseline"
	"warren/bench/benchmesh"
	"warren/test/harness"
)

// device is the demo's machine that is measured; the other one stays idle.
const (
	device = "kiosk-1"
	idler  = "kiosk-2"
)

// begin starts what the steps on loopback need.
func begin(ctx context.Context, r *run, _ *report) error {
	if err := benchmesh.Uncache(ctx, r.warren); err != nil {
		return err
	}
	var failed, err error
	if r.mesh, err = benchmesh.Start(ctx, r.warren, r.short, 2); err != nil {
		failed = err
	}
	if r.sshd, err = startSSH(ctx, r.short); err != nil {
		return errors.Join(failed, err)
	}
	version, err := baseline.SSHVersion(ctx)
	r.baselines = append(r.baselines, version)
	return errors.Join(failed, err)
}

var errNoDemo = errors.New("the demo or the sshd did not come up")

// commands times a command that does nothing, over both.
func commands(ctx context.Context, r *run, out *report) error {
	if r.mesh == nil || r.sshd == nil {
		return errNoDemo
	}
	var shell, ssh sample
	for range r.runs {
		for _, one := range []struct {
			into *sample
			cmd  *exec.Cmd
		}{
			{&shell, r.mesh.Command(ctx, "shell", device, "--", "true")},
			{&ssh, r.sshd.command(ctx, "true")},
		} {
			began := time.Now()
			if err := harness.RunJSON(one.cmd, nil); err != nil {
				return err
			}
			one.into.add(time.Since(began))
		}
	}
	out.add(rowCommand, shell.String(), "OpenSSH: "+ssh.String(), "at most 0.5 of OpenSSH", atMost(ratio(shell.median(), ssh.median()), 0.5, "%.2f"))
	return nil
}

// joining takes machines in, one after the other.
func joining(ctx context.Context, r *run, out *report) error {
	if r.mesh == nil {
		return errNoDemo
	}
	var took sample
	for i := range max(r.runs/8, 1) {
		node, one, err := r.mesh.Join(ctx, r.warren, fmt.Sprint("bench-", i))
		if err != nil {
			return err
		}
		if err := node.Stop(ctx); err != nil {
			return err
		}
		took.add(one)
	}
	out.add(rowJoin, took.String(), "", "at most 3 s", atMost(took.median().Seconds(), 3, "%.2f s"))
	return nil
}

const mb = 1e6

// idle watches a device nobody works on.
func idle(ctx context.Context, r *run, out *report) error {
	if r.mesh == nil {
		return errNoDemo
	}
	devices, err := r.mesh.Nodes(ctx, "device")
	if err != nil {
		return err
	}
	pid := devices[idler]
	before, err := benchmesh.ProcessorTime(pid)
	if err != nil {
		return err
	}
	sizes, err := r.sampleMemory(ctx, pid)
	if err != nil {
		return err
	}
	after, err := benchmesh.ProcessorTime(pid)
	if err != nil {
		return err
	}
	core := float64(after-before) / float64(r.options.idle) * 100
	median := benchmesh.Median(sizes)
	worst := benchmesh.Quantile(sizes, 1)
	last, err := benchmesh.ReadMemory(pid)
	if err != nil {
		return err
	}
	memory := fmt.Sprintf("%.1f MB (worst %.1f MB), of which %.1f MB are not pages of the binary", median, worst, last.Anonymous)
	out.add(rowMemory, memory, "", "at most 42 MB", atMost(worst, 42, "%.1f MB"))
	out.add(rowCPU, fmt.Sprintf("%.2f %% of a core over %s", core, r.options.idle), "", "at most 0.4 %", atMost(core, 0.4, "%.2f %%"))
	return nil
}

// sampleMemory samples the resident memory of an idle process,
// in MB. A node gives some back every minute or two and takes part of
// it again, so that one look would tell little.
func (r *run) sampleMemory(ctx context.Context, pid int) ([]float64, error) {
	const looks = 60
	var sizes []float64
	for range looks {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(r.options.idle / looks):
		}
		rss, _, err := benchmesh.Resident(pid)
		if err != nil {
			return nil, err
		}
		sizes = append(sizes, rss)
	}
	return sizes[len(sizes)/4:], nil // what work has left behind is gone by then
}

func binary(_ context.Context, r *run, out *report) error {
	info, err := os.Stat(r.warren)
	if err != nil {
		return err
	}
	size := float64(info.Size()) / mb
	out.add(rowBinary, fmt.Sprintf("%.1f MB", size), "", "at most 85 MB", atMost(size, 85, "%.1f MB"))
	return nil
}
