package releasetest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"warren/internal/disk"
	"warren/internal/retry"
)

// Previous is the commit of the previous release. This build must work in a mesh with members of
// that release.
const Previous = "069cf475f8f541c0f11af88a12eae96f9f9e9d3c"

// ErrNoHistory means that the clone is too shallow to have the commit.
var ErrNoHistory = errors.New("this clone does not reach back that far; try: git fetch --unshallow")

// recipeVersion is part of the cached programs' paths. Raise it when a change makes Build produce a
// different program from the same commit, so that programs that were cached earlier are not used.
const recipeVersion = "v1"

// goFlags are the FLAGS of today's Makefile. With any others, Go would compile all
// third-party packages again. The Makefiles of earlier commits add no flag to them.
const goFlags = "-tags=ts_omit_cloud -gcflags=all=-dwarf=false -trimpath -buildvcs=false"

// lockInterval is how often a caller checks whether another caller's build has ended.
const lockInterval = 100 * time.Millisecond

// Build returns the absolute path of the warren program built from a commit of the clone at root.
// The commit is a full hash. If no caller has built the program yet, Build does so, which can take
// minutes. If another caller is building it, in any process, Build waits for that caller.
func Build(ctx context.Context, root, commit string) (string, error) {
	exe, err := findOrCompile(ctx, root, commit)
	if err != nil {
		return "", fmt.Errorf("build commit %s: %w", commit, err)
	}
	return exe, nil
}

func findOrCompile(ctx context.Context, root, commit string) (string, error) {
	dir, err := makeFolder(root, commit)
	if err != nil {
		return "", err
	}
	exe := filepath.Join(dir, "warren")
	if fileExists(exe) {
		return exe, nil
	}

	lock, err := waitForLock(ctx, filepath.Join(dir, "lock"))
	if err != nil {
		return "", err
	}
	defer disk.Unlock(lock)
	if fileExists(exe) { // The previous holder of the lock has built it.
		return exe, nil
	}
	return exe, compileCommit(ctx, root, commit, exe)
}

// makeFolder creates the folder for a commit's program in the user's cache folder. It falls back to
// a folder in the clone if there is no cache folder, as in a test that has pointed HOME at nothing.
func makeFolder(root, commit string) (string, error) {
	name := filepath.Join(recipeVersion, commit+"-"+runtime.GOOS+"-"+runtime.GOARCH)
	if cache, err := os.UserCacheDir(); err == nil {
		dir := filepath.Join(cache, "warren", "releases", name)
		if os.MkdirAll(dir, 0o750) == nil {
			return filepath.Abs(dir)
		}
	}

	dir := filepath.Join(root, "bin", "old", name)
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return "", err
	}
	return filepath.Abs(dir)
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// waitForLock returns the locked file, which the caller passes to disk.Unlock.
func waitForLock(ctx context.Context, path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	for !disk.TryLock(file, disk.FirstByte) {
		if !retry.Pause(ctx, lockInterval) {
			_ = file.Close()
			return nil, fmt.Errorf("wait for another build: %w", ctx.Err())
		}
	}
	return file, nil
}

// compileCommit builds the commit in a temporary folder, and renames the program to exe as its last
// step.
func compileCommit(ctx context.Context, root, commit, exe string) error {
	if err := runBuildStep(ctx, root, "git", "cat-file", "-e", commit+"^{commit}"); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return ErrNoHistory
	}

	source, err := os.MkdirTemp("", "warren-old")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(source) }()
	archive := filepath.Join(source, "source.tar")
	if err := runBuildStep(ctx, root, "git", "archive", "-o", archive, commit); err != nil {
		return err
	}
	if err := runBuildStep(ctx, source, "tar", "-xf", archive); err != nil {
		return err
	}

	if err := makeEmbedded(ctx, source); err != nil {
		return err
	}

	// The name is unique, because the linker of a caller that was killed may still be writing.
	unfinished := filepath.Join(filepath.Dir(exe), "unfinished-"+filepath.Base(source))
	defer func() { _ = os.Remove(unfinished) }()
	if err := runBuildStep(ctx, source, "go", "build", "-ldflags=-s -w", "-o", unfinished, "./cmd/warren"); err != nil {
		return err
	}
	if err := disk.SyncPath(unfinished); err != nil {
		return err
	}
	return os.Rename(unfinished, exe)
}

// makeEmbedded builds the embedded programs for which the commit's Makefile has a target.
func makeEmbedded(ctx context.Context, source string) error {
	makefile, err := os.ReadFile(filepath.Join(source, "Makefile"))
	if err != nil {
		return err
	}
	for _, target := range []string{"telemetry", "poller"} {
		if !strings.Contains(string(makefile), "\n"+target+":") {
			continue
		}
		if err := runBuildStep(ctx, source, "make", target); err != nil {
			return err
		}
	}
	return nil
}

// runBuildStep runs one command of a build in dir. The build is cached for all callers, so it must
// not depend on this caller's flags for Go or for make.
func runBuildStep(ctx context.Context, dir, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(),
		"GOFLAGS="+goFlags,
		"CGO_ENABLED=0",
		"GOOS="+runtime.GOOS,
		"GOARCH="+runtime.GOARCH,
		"GOWORK=off",
		"MAKEFLAGS=",
		// As in the Makefile: the compiler is faster when it collects garbage only at a limit.
		"GOGC=off",
		"GOMEMLIMIT=1500MiB",
	)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w\n%s", program, args[0], err, out)
	}
	return nil
}
