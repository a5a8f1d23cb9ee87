//go:build unix

package releasetest_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/releasetest"
	"warren/internal/testing/waittest"
)

// program prints the two files that the Makefile makes.
const program = `package main

import (
	_ "embed"
	"os"
)

//go:embed telemetry.txt
var telemetry string

//go:embed poller.txt
var poller string

func main() { os.Stdout.WriteString(telemetry + poller) }
`

// makefile adds a line to the file %s for each build.
const makefile = `# The programs that the release embeds.
telemetry:
	echo built >>'%s'
	echo telemetry >cmd/warren/telemetry.txt
poller:
	echo poller >cmd/warren/poller.txt
`

// release is a git repository with one commit, and a home folder in which nothing is built yet.
type release struct {
	t                  *testing.T
	root, commit, home string
	buildLog           string
}

func newRelease(t *testing.T, source string) *release {
	t.Helper()
	waittest.Long(t)
	needtest.Programs(t, "git", "make")
	r := &release{t: t, root: t.TempDir(), home: t.TempDir(), buildLog: filepath.Join(t.TempDir(), "builds")}

	// Go keeps its own cache and settings, which would otherwise move with the home folder.
	for _, name := range []string{"GOCACHE", "GOMODCACHE", "GOENV"} {
		t.Setenv(name, r.output("go", "env", name))
	}
	t.Setenv("HOME", r.home)
	t.Setenv("XDG_CACHE_HOME", "")
	// Go's telemetry would start a process that writes to the home folder after the test.
	t.Setenv("XDG_CONFIG_HOME", "")
	r.output("go", "telemetry", "off")

	r.write("go.mod", "module warren\n\ngo 1.22\n")
	r.write("Makefile", fmt.Sprintf(makefile, r.buildLog))
	r.write("cmd/warren/main.go", source)
	r.output("git", "init")
	r.output("git", "add", ".")
	r.output("git", "-c", "user.name=Test", "-c", "user.email=test@example.com", "commit", "-m", "Release")
	r.commit = r.output("git", "rev-parse", "HEAD")
	return r
}

func (r *release) write(name, text string) {
	r.t.Helper()
	path := filepath.Join(r.root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		r.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

// output runs a program in the repository.
func (r *release) output(program string, args ...string) string {
	r.t.Helper()
	cmd := exec.CommandContext(r.t.Context(), program, args...)
	cmd.Dir = r.root
	out, err := cmd.CombinedOutput()
	if err != nil {
		r.t.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// builds counts the builds that have begun.
func (r *release) builds() int {
	r.t.Helper()
	log, err := os.ReadFile(r.buildLog)
	if err != nil {
		r.t.Fatal(err)
	}
	return strings.Count(string(log), "\n")
}

// checkRuns checks that exe is a whole program with both embedded files.
func (r *release) checkRuns(exe string) {
	r.t.Helper()
	if got := r.output(exe); got != "telemetry\npoller" {
		r.t.Errorf("the program printed %q", got)
	}
}

func TestConcurrentCallersAndASecondCloneShareOneBuild(t *testing.T) {
	r := newRelease(t, program)
	const callers = 4
	paths := make([]string, callers)
	var group sync.WaitGroup
	for i := range callers {
		group.Go(func() {
			exe, err := releasetest.Build(t.Context(), r.root, r.commit)
			if err != nil {
				t.Error(err)
			}
			paths[i] = exe
		})
	}
	group.Wait()

	clone := t.TempDir()
	r.output("git", "clone", r.root, clone)
	exe, err := releasetest.Build(t.Context(), clone, r.commit)
	if err != nil {
		t.Fatal(err)
	}
	r.checkRuns(exe)
	if !strings.HasPrefix(exe, r.home) {
		t.Errorf("the program is %s, outside the home folder %s", exe, r.home)
	}
	for _, path := range paths {
		if path != exe {
			t.Errorf("a caller got %q, and the second clone got %q", path, exe)
		}
	}
	if got := r.builds(); got != 1 {
		t.Errorf("the release was built %d times", got)
	}
}

func TestAFailedBuildLeavesNoProgram(t *testing.T) {
	r := newRelease(t, program+"\nvar _ = mistake\n")
	for attempt := 1; attempt <= 2; attempt++ {
		exe, err := releasetest.Build(t.Context(), r.root, r.commit)
		if err == nil || !strings.Contains(err.Error(), "undefined: mistake") {
			t.Fatalf("attempt %d gave %q and the error %v", attempt, exe, err)
		}
		if got := r.builds(); got != attempt {
			t.Errorf("%d attempts began %d builds", attempt, got)
		}
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	err = filepath.WalkDir(filepath.Join(cache, "warren"), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && entry.Name() != "lock" {
			t.Errorf("the failed build left %s", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestAMissingCommitIsErrNoHistory(t *testing.T) {
	r := newRelease(t, program)
	_, err := releasetest.Build(t.Context(), r.root, strings.Repeat("1", len(r.commit)))
	if !errors.Is(err, releasetest.ErrNoHistory) {
		t.Errorf("the error is %v", err)
	}
}

func TestACallerWithoutAHomeGetsTheProgramInTheClone(t *testing.T) {
	r := newRelease(t, program)
	t.Setenv("HOME", "")
	exe, err := releasetest.Build(t.Context(), r.root, r.commit)
	if err != nil {
		t.Fatal(err)
	}
	r.checkRuns(exe)
	if !strings.HasPrefix(exe, filepath.Join(r.root, "bin")) {
		t.Errorf("the program is %s", exe)
	}
}
