package releasetest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// ErrNoHistory tells that the clone is too shallow.
var ErrNoHistory = errors.New("this clone does not reach back that far; try: git fetch --unshallow")

// Build gives warren as of a commit of the clone at root, without the console's
// pages and the codecs. It is built once, and kept in bin/old.
func Build(ctx context.Context, root, commit string) (string, error) {
	exe, err := filepath.Abs(filepath.Join(root, "bin", "old", commit[:12], "warren"))
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(exe); err == nil {
		return exe, nil
	}
	if exec.CommandContext(ctx, "git", "-C", root, "cat-file", "-e", commit+"^{commit}").Run() != nil {
		return "", fmt.Errorf("build commit %s: %w", commit, ErrNoHistory)
	}
	source, err := os.MkdirTemp("", "warren-old")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(source) }()
	archive := filepath.Join(source, "source.tar")
	unfinished := exe + "." + filepath.Base(source) // tests may build the same commit at once
	for _, args := range [][]string{
		{"git", "-C", root, "archive", "-o", archive, commit},
		{"tar", "-C", source, "-xf", archive},
		{"sh", "-c", `cd "$0" && if grep -q ^telemetry: Makefile; then make telemetry; fi`, source},
		// Under another name first: what has the right one is whole.
		{"go", "-C", source, "build", "-tags=ts_omit_cloud", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", unfinished, "./cmd/warren"},
	} {
		cmd := exec.CommandContext(ctx, args[0], args[1:]...)
		cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0")
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("build commit %s: %s: %w\n%s", commit, args[0], err, out)
		}
	}
	return exe, os.Rename(unfinished, exe)
}
