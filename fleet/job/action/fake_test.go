//go:build linux || windows

package action

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/inventory"
	"warren/fleet/job"
)

// fakeMachine is a folder that stands for a machine. It has only the programs that a
// test gives it, as shell scripts that run in that folder ($ROOT).
type fakeMachine struct {
	machine
	t        *testing.T
	programs map[string]string

	// Of the last call.
	thing   string
	saved   []byte
	output  bytes.Buffer
	changes []string
}

func newFakeMachine(t *testing.T) *fakeMachine {
	f := &fakeMachine{t: t, programs: map[string]string{}}
	f.machine = machine{second: time.Microsecond}
	f.Host = inventory.Host{Root: t.TempDir(), Command: func(ctx context.Context, name string, args ...string) *exec.Cmd {
		script, ok := f.programs[name]
		if !ok {
			return nil
		}
		cmd := exec.CommandContext(ctx, "sh", append([]string{"-ec", script, "fake-" + name}, args...)...)
		cmd.Dir = f.Root
		cmd.Env = append(os.Environ(), "ROOT="+f.Root, "PATH="+os.Getenv("PATH")+":/usr/sbin", "LC_ALL=C")
		return cmd
	}}
	return f
}

// call checks and does an action as the runner would. Words with "=" are options.
func (f *fakeMachine) call(ctx context.Context, name string, words ...string) error {
	a := &jobv1.Action{Name: name, Options: map[string]string{}}
	for _, word := range words {
		if key, value, ok := strings.Cut(word, "="); ok {
			a.Options[key] = value
		} else {
			a.Args = append(a.Args, word)
		}
	}
	f.output.Reset()
	f.changes = nil
	for _, action := range f.listActions() {
		if action.Name != name {
			continue
		}
		if err := action.Check(a); err != nil {
			return fmt.Errorf("invalid: %w", err)
		}
		return action.Do(ctx, job.Call{
			Action: a, Stdout: &f.output, Stderr: &bytes.Buffer{}, Thing: f.thing, Resumed: f.saved,
			Checkpoint: func(state []byte) error { f.saved = state; return nil },
			Changed: func(c *jobv1.Change) {
				f.changes = append(f.changes, fmt.Sprintf("%s %s: %s -> %s", c.GetKind(), c.GetSubject(), c.GetBefore(), c.GetAfter()))
			},
		})
	}
	return fmt.Errorf("no action %s", name)
}

func (f *fakeMachine) does(name string, words ...string) {
	f.t.Helper()
	if err := f.call(f.t.Context(), name, words...); err != nil {
		f.t.Fatalf("%s %q: %v\n%s", name, words, err, &f.output)
	}
}

func (f *fakeMachine) fails(want, name string, words ...string) {
	f.t.Helper()
	if err := f.call(f.t.Context(), name, words...); err == nil || !strings.Contains(err.Error(), want) {
		f.t.Errorf("%s %q: got %v, want %q", name, words, err, want)
	}
}

func (f *fakeMachine) changed(want ...string) {
	f.t.Helper()
	equal(f.t, f.changes, want)
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}
