package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"warren/bench/baseline"
	"warren/bench/benchmesh"
)

// buildTools builds what only the lab's measurements run, the first time.
func (r *run) buildTools(ctx context.Context) error {
	if r.tools != "" {
		return nil
	}
	programs := map[string]string{"lab": "./test/lab"}
	if !r.sessions && !r.gateways && !r.backups {
		programs["engine"] = "./mesh/engine/testdata/lab"
	}
	dir := filepath.Join(r.dir, "tools")
	for name, pkg := range programs {
		build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-o", filepath.Join(dir, name), pkg)
		build.Env = append(build.Environ(), "CGO_ENABLED=0")
		if out, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("build %s: %w: %s", pkg, err, out)
		}
	}
	buildPeer := baseline.BuildWireGuard
	into := filepath.Join(dir, "wireguard-go")
	if r.gateways {
		buildPeer = baseline.BuildTailscale
		into = dir
	}
	version, err := buildPeer(ctx, into)
	if err != nil {
		return err
	}
	r.tools = dir
	r.baselines = append(r.baselines, version)
	if r.sessions {
		r.baselines = append(r.baselines, sessionBaselines(ctx)...)
	}
	if out, err := exec.CommandContext(ctx, "iperf3", "--version").Output(); err == nil && !r.backups {
		first, _, _ := strings.Cut(string(out), " (")
		r.baselines = append(r.baselines, "measured by "+first)
	}
	return nil
}

// figures are what a scenario noted.
type figures map[string]json.RawMessage

// scenario runs one of the lab's, with its words on standard error. What it noted
// before it failed counts.
func (r *run) scenario(ctx context.Context, id string, more ...string) (figures, error) {
	if err := r.buildTools(ctx); err != nil {
		return nil, err
	}
	args := append([]string{"-warren", r.warren, "-tools", r.tools, "-run", "^" + id + "$"}, more...)
	cmd := exec.CommandContext(ctx, filepath.Join(r.tools, "lab"), args...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = benchmesh.StopTime
	var out, errs bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &errs
	cmd.Env = append(cmd.Environ(), "TMPDIR="+r.files)
	failed := cmd.Run()
	var got struct {
		Pass    bool
		Figures figures
		Error   string
	}
	if err := json.Unmarshal(out.Bytes(), &got); err != nil {
		return nil, errors.Join(errors.New(last(errs.Bytes())), failed, err)
	}
	if !got.Pass {
		log := filepath.Join("bin", id+".log")
		fmt.Println("        its words are in", log)
		return got.Figures, errors.Join(errors.New(got.Error), os.WriteFile(log, errs.Bytes(), 0o600))
	}
	return got.Figures, nil
}

func (r *run) measures(ctx context.Context, id string) (figures, error) {
	return r.scenario(ctx, id, "-bench", "-reps", fmt.Sprint(r.reps), fmt.Sprint("-quick=", r.quick))
}

// list is a figure that was measured several times; none where it is missing.
func (f figures) list(name string) []float64 {
	var out []float64
	_ = json.Unmarshal(f[name], &out)
	return out
}

// text is a figure that is a word.
func (f figures) text(name string) string {
	var out string
	_ = json.Unmarshal(f[name], &out)
	return out
}

// number is a figure that was measured once.
func (f figures) number(name string) (float64, bool) {
	var out *float64
	if json.Unmarshal(f[name], &out) != nil || out == nil {
		return 0, false
	}
	return *out, true
}
