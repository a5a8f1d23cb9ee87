package patch

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/inventory"
	"warren/fleet/job"
	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

// privateRoot is a folder that stands for a machine. Its programs are shell scripts,
// which mostly point a real program at that folder ($ROOT); no other can be started.
type privateRoot struct {
	host
	t        *testing.T
	programs map[string]string
	jobs     int
	reboots  []time.Duration

	mu sync.Mutex
	// Of the last run:
	output     bytes.Buffer
	changes    []string
	checkpoint []byte
}

func newPrivateRoot(t *testing.T, needs ...string) *privateRoot {
	t.Parallel()
	needtest.Programs(t, needs...)
	if len(needs) > 0 {
		needtest.Root(t)
	}
	p := &privateRoot{t: t, programs: map[string]string{}}
	p.host = host{
		root: t.TempDir(), lockTimeout: waittest.Patience, privileged: true,
		command: func(ctx context.Context, name string, args ...string) *exec.Cmd {
			if script, ok := p.programs[name]; ok {
				return p.shell(ctx, script, args...)
			}
			return nil
		},
		reboot: func(_ context.Context, _ job.Call, notice time.Duration) error {
			p.reboots = append(p.reboots, notice)
			return nil
		},
	}
	return p
}

func (p *privateRoot) shell(ctx context.Context, script string, args ...string) *exec.Cmd {
	cmd := inventory.ThisHost().Command(ctx, "sh", append([]string{"-ec", script, "sh"}, args...)...)
	cmd.Dir = p.root
	cmd.Env = append(cmd.Env, "ROOT="+p.root, "HOME="+p.root, job.MarkVariable+"=mark")
	return cmd
}

func (p *privateRoot) sh(script string, args ...string) string {
	p.t.Helper()
	out, err := p.shell(p.t.Context(), script, args...).CombinedOutput()
	if err != nil {
		p.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func (p *privateRoot) write(name, text string) {
	p.t.Helper()
	check(p.t, os.MkdirAll(filepath.Dir(p.path(name)), 0o755))
	check(p.t, os.WriteFile(p.path(name), []byte(text), 0o755))
}

func (p *privateRoot) read(name string) string {
	text, _ := os.ReadFile(p.path(name))
	return string(text)
}

func (p *privateRoot) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.output.Write(b)
}

func (p *privateRoot) said() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.output.String()
}

// actionOf reads "patch.apply nginx --security=true".
func actionOf(line string) *jobv1.Action {
	f := strings.Fields(line)
	a := &jobv1.Action{Name: f[0], Options: map[string]string{}}
	for _, word := range f[1:] {
		if key, value, ok := strings.Cut(word, "="); ok && strings.HasPrefix(key, "--") {
			a.Options[key[2:]] = value
		} else {
			a.Args = append(a.Args, word)
		}
	}
	return a
}

func (p *privateRoot) action(name string) job.Action {
	all := p.actions()
	return all[slices.IndexFunc(all, func(a job.Action) bool { return a.Name == name })]
}

// start runs an action as the next job. Their ids are 0001, 0002 and so on.
func (p *privateRoot) start(ctx context.Context, line string, resumed []byte) <-chan error {
	if resumed == nil {
		p.jobs++
	}
	p.jobID = fmt.Sprintf("%04d", p.jobs)
	p.output.Reset()
	p.changes = nil
	c := job.Call{
		Action: actionOf(line), Stdout: p, Stderr: p, Resumed: resumed,
		Checkpoint: func(state []byte) error { p.checkpoint = state; return nil },
		Changed: func(c *jobv1.Change) {
			p.changes = append(p.changes, c.GetSubject()+" "+c.GetBefore()+">"+c.GetAfter()+map[bool]string{true: " security"}[c.GetSecurity()])
		},
	}
	done := make(chan error, 1)
	do := p.action(c.GetName()).Do
	go func() { done <- do(ctx, c) }()
	return done
}

// ends wants an error that matches, or none for "", and the changes.
func (p *privateRoot) ends(done <-chan error, pattern string, changes ...string) {
	p.t.Helper()
	err := <-done
	if (err == nil) != (pattern == "") || err != nil && !regexp.MustCompile(pattern).MatchString(err.Error()) {
		p.t.Fatalf("got error %v, want %q; the output:\n%s", err, pattern, p.said())
	}
	if diff := cmp.Diff(changes, p.changes, cmpopts.EquateEmpty()); diff != "" {
		p.t.Fatalf("changes, -want +got:\n%s\nthe output:\n%s", diff, p.said())
	}
}

func (p *privateRoot) ok(line string, changes ...string) {
	p.t.Helper()
	p.ends(p.start(p.t.Context(), line, nil), "", changes...)
}

func (p *privateRoot) fails(line, pattern string, changes ...string) {
	p.t.Helper()
	p.ends(p.start(p.t.Context(), line, nil), pattern, changes...)
}

func (p *privateRoot) says(text string) {
	p.t.Helper()
	waittest.Until(p.t, "output with "+text, func() bool { return strings.Contains(p.said(), text) })
}

// waiting wants the updates that the inventory would have.
func (p *privateRoot) waiting(want ...string) {
	p.t.Helper()
	pending, err := inventory.Host{Root: p.root, Command: p.command}.Software().Pending(p.t.Context())
	check(p.t, err)
	var got []string
	for _, u := range pending {
		got = append(got, strings.TrimSpace(u.GetName()+" "+u.GetInstalled()+">"+u.GetAvailable()+map[bool]string{true: " security"}[u.GetSecurity()]+" "+u.GetUrgency()))
	}
	equal(p.t, got, want)
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
