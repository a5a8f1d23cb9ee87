//go:build unix

package system

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/internal/testing/waittest"
	"warren/test/harness"
)

// A scenario is told with real processes on loopback, through the same verbs that
// people type.

const (
	openPolicy = `{"grants": [
		{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]},
		{"src": ["ben"], "dst": ["tag:kiosk"], "verbs": ["ping"]},
	]}`
	// In narrowPolicy nobody opens a shell.
	narrowPolicy = `{"grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["ping"]}]}`
	// In tagPolicy a tag lets them in.
	tagPolicy = `{"grants": [{"src": ["role:admin"], "dst": ["tag:open"], "verbs": ["*"], "users": ["*", "root"]}]}`
)

// signs applies a text by a verb that takes a file.
func (o *daemon) signs(text string, verb ...string) {
	o.mesh.t.Helper()
	file := filepath.Join(o.mesh.dir, "signed")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		o.mesh.t.Fatal(err)
	}
	o.must(append(verb, "apply", file)...)
}

func (o *daemon) apply(policy string) {
	o.mesh.t.Helper()
	o.signs(policy, "policy")
}

func (o *daemon) policyRevision() uint64 {
	o.mesh.t.Helper()
	return read[struct{ Revision uint64 }](o, "policy", "show").Revision
}

func TestFirstShell(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	kiosk := m.join(anna, "kiosk", "--tag", "kiosk")

	anna.must("ping", "kiosk")
	if out := anna.must("shell", "kiosk", "--", "echo", "hello there"); out != "hello there\n" {
		t.Errorf("the shell printed %q", out)
	}
	for _, o := range []*daemon{kiosk, anna, hq} {
		o.stop()
	}
}

func TestEverythingGoesOnWithoutControllers(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	ben := m.join(hq, "ben", "--role", "technician")
	kiosk := m.join(hq, "kiosk", "--tag", "kiosk")
	web := m.join(hq, "web")
	hq.apply(openPolicy)
	for _, o := range []*daemon{anna, ben, kiosk, web} {
		until(t, timeout, o.name+" has the policy", func() bool { return o.policyRevision() == 2 })
	}
	anna.must("ping", "kiosk")
	ben.must("ping", "kiosk")

	// What changes while a machine is away reaches it from its peers.
	web.stop()
	anna.must("device", "set", "web", "--tag", "+late", "--yes")
	tagged := func(o *daemon) func() bool {
		return func() bool { return slices.Contains(read[struct{ Tags []string }](o, "device", "web").Tags, "late") }
	}
	until(t, timeout, "anna knows of web's tag", tagged(anna))

	hq.crash()
	for _, o := range []*daemon{kiosk, anna, ben} {
		o.stop()
	}
	// A controller's absence slows nobody's start.
	for _, o := range []*daemon{kiosk, anna, ben, web} {
		o.up()
	}

	until(t, 20*time.Second, "anna reaches kiosk", func() bool { return anna.run("ping", "kiosk").Code == 0 })
	anna.must("shell", "kiosk", "--", "true")
	anna.must("shell", "web", "--", "true")
	until(t, 20*time.Second, "ben reaches kiosk", func() bool { return ben.run("ping", "kiosk").Code == 0 })
	if s := read[struct{ Ready bool }](kiosk, "status"); !s.Ready {
		t.Error("kiosk is not ready without a controller")
	}
	until(t, timeout, "web knows of its tag", tagged(web))

	// What was denied stays denied.
	ben.refused(3, "policy does not grant", "shell", "kiosk", "--", "true")
	ben.refused(3, "policy", "shell", "web", "--", "true")
	kiosk.refused(3, "policy does not let this machine connect to", "ping", "web")
	kiosk.refused(3, "no technician works from this machine", "shell", "web", "--", "true")

	// What needs a controller says so, in time.
	began := time.Now()
	anna.refused(6, "no controller answers", "invite")
	inTime(t, 15*time.Second, began, "invite gave up")
	anna.refused(6, "is offline", "ping", "hq")

	// And the mesh is whole again when it returns.
	hq.up()
	hq.leads()
	until(t, timeout, "anna is in touch", func() bool {
		return anna.run("invite").Code == 0
	})
}

// session is a shell that sleeps, seen from the technician's side.
type session struct {
	*harness.Process
	t   *testing.T
	pid string
}

// open starts a shell on device that would run for long.
func (o *daemon) open(device string) *session {
	o.mesh.t.Helper()
	p, err := harness.Start(o.command(o.mesh.t.Context(), "shell", device, "--", "sh", "-c", "echo pid $$; exec sleep 1000"))
	o.mesh.check(err)

	s := &session{Process: p, t: o.mesh.t}
	until(o.mesh.t, timeout, "the shell on "+device+" runs", func() bool {
		_, after, found := strings.Cut(s.Output(), "pid ")
		s.pid, _, _ = strings.Cut(after, "\n")
		return found && strings.Contains(after, "\n")
	})
	return s
}

// endsWithin wants both ends of the session gone in time.
func (s *session) endsWithin(limit time.Duration, why string) {
	s.t.Helper()
	began := time.Now()
	if err := s.WaitForExit(waittest.Context(s.t), 255); err != nil {
		s.t.Fatalf("%s: %v", why, err)
	}
	inTime(s.t, limit, began, why+": the session ended")
	until(s.t, limit, why+": the command on the device is gone", func() bool {
		_, err := os.Stat(filepath.Join("/proc", s.pid))
		return os.IsNotExist(err)
	})
}

func TestWhatLosesItsRightsLosesItsSessions(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	if _, err := os.Stat("/proc/self"); err != nil {
		t.Skip("needs /proc to see processes end")
	}
	m := newMesh(t)
	hq := m.found()
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	m.join(hq, "kiosk")
	m.join(hq, "web")
	laptop := m.join(hq, "laptop", "--owner-device")

	// A private machine is pinged, and no more.
	anna.must("ping", "laptop")
	anna.refused(3, "is a private device", "shell", "laptop", "--", "true")

	// A revoked device.
	s := anna.open("kiosk")
	stays := anna.open("web")
	hq.must("revoke", "kiosk", "--reason", "stolen", "--yes")
	s.endsWithin(5*time.Second, "device revoked")
	until(t, 5*time.Second, "anna knows that kiosk is revoked", func() bool {
		r := anna.run("ping", "kiosk")
		return r.Code == 3 && strings.Contains(r.Stderr, `"kiosk" was revoked`)
	})
	anna.refused(3, "was revoked", "shell", "kiosk", "--", "true")
	hq.refused(3, "was revoked", "ping", "kiosk")
	if stays.Exited() {
		t.Error("the session on web ended with the one on kiosk")
	}

	// A changed record: a new name ends nothing, a lost tag does.
	anna.must("device", "set", "web", "--tag", "+open", "--yes")
	hq.apply(tagPolicy)
	anna.must("device", "set", "web", "--name", "www", "--yes")
	until(t, timeout, "anna works on www", func() bool { return anna.run("shell", "www", "--", "true").Code == 0 })
	if stays.Exited() {
		t.Error("the session on web ended with its name")
	}
	anna.must("device", "set", "www", "--name", "web", "--tag", "-open", "--yes")
	stays.endsWithin(5*time.Second, "tag taken away")
	hq.apply(openPolicy)
	until(t, timeout, "the wide policy is there", func() bool { return anna.run("shell", "web", "--", "true").Code == 0 })
	stays = anna.open("web")

	// A narrower policy.
	hq.apply(narrowPolicy)
	stays.endsWithin(5*time.Second, "policy narrowed")
	anna.refused(3, "policy does not grant", "shell", "web", "--", "true")
	hq.apply(openPolicy)
	until(t, 5*time.Second, "the wide policy is back", func() bool {
		return anna.run("shell", "web", "--", "true").Code == 0
	})

	// A revoked technician.
	s = anna.open("web")
	hq.must("technicians", "remove", "anna", "--reason", "left", "--yes")
	s.endsWithin(5*time.Second, "technician removed")
	until(t, 5*time.Second, "anna knows", func() bool {
		r := anna.run("shell", "web", "--", "true")
		return r.Code == 3 && bytes.Contains([]byte(r.Stderr), []byte(`technician "anna" was revoked`))
	})
	laptop.refused(3, "no technician works from this machine", "shell", "web", "--", "true")
}

func TestViewFollows(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	kiosk := m.join(hq, "kiosk")
	web := m.join(hq, "web")

	// At once where a machine is in touch.
	hq.must("revoke", "web", "--reason", "test", "--yes")
	until(t, 5*time.Second, "kiosk knows of the revocation", func() bool {
		return read[struct{ Revoked bool }](kiosk, "device", "web").Revoked
	})
	until(t, 5*time.Second, "web knows of its own", func() bool {
		return strings.Contains(web.must("status"), "this machine was revoked")
	})

	// And on return where it was away.
	kiosk.stop()
	hq.apply(openPolicy)
	m.join(hq, "late")
	kiosk.up()
	until(t, 10*time.Second, "kiosk has caught up", func() bool {
		return kiosk.policyRevision() == 2 && kiosk.run("device", "late").Code == 0
	})
	var revisions [2]uint64
	until(t, 5*time.Second, "both name one revision", func() bool {
		for i, o := range []*daemon{hq, kiosk} {
			revisions[i] = read[struct{ Revision uint64 }](o, "status").Revision
		}
		return revisions[0] == revisions[1]
	})
}
