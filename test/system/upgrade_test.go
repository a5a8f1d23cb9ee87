//go:build unix

package system

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/internal/testing/needtest"
	"warren/internal/testing/releasetest"
	"warren/internal/testing/waittest"
	"warren/test/harness"
)

// upgrade is a mesh on the way from an earlier build to this one.
type upgrade struct {
	*mesh
	now string // this build
	// hq founded the mesh, anna works from her own machine.
	hq, anna *daemon
	// members are all that stay, the controllers and devices among them too.
	members, controllers, devices []*daemon
	guests, changes               int
}

// meshOf has no machines yet. They will run the build of that commit.
func meshOf(t *testing.T, commit string) *upgrade {
	t.Helper()
	exe, err := releasetest.Build(t.Context(), "../..", commit)
	if errors.Is(err, releasetest.ErrNoHistory) {
		t.Log(err)
		needtest.Missing(t, "the history of this clone")
	}
	if err != nil {
		t.Fatal(err)
	}
	m := newMesh(t)
	u := &upgrade{mesh: m, now: m.exe}
	m.exe = exe
	return u
}

// upgradeChecks are what works at every step, whichever builds the machines run: a verb
// that has to do so gets a line here. Those that the previous release does not know ask u.runs.
func upgradeChecks() []upgradeCheck {
	return []upgradeCheck{
		{"shells", (*upgrade).opensShells},
		{"a terminal and a copy", (*upgrade).opensTerminalAndCopies},
		{"a command on many machines", (*upgrade).runsCommand},
		{"a newcomer, and its revocation", (*upgrade).letsInAndRevokes},
		{"a change of policy", (*upgrade).changesPolicy},
		{"a change of records", (*upgrade).changesRecords},
		{"a signed document", (*upgrade).signsDocument},
		{"a route", (*upgrade).addsRoute},
	}
}

type upgradeCheck struct {
	what string
	do   func(*upgrade)
}

// runs reports whether a machine runs this build already.
func (u *upgrade) runs(o *daemon) bool { return o.exe == u.now }

func (u *upgrade) opensShells() {
	u.t.Helper()
	for _, d := range u.devices {
		u.shell(d.name)
	}
}

// shell wants a command to run on a device; a machine that has just started
// may take a moment to be reached.
func (u *upgrade) shell(device string) {
	u.t.Helper()
	var r harness.Result
	until(u.t, timeout, "anna works on "+device, func() bool {
		r = u.anna.run("shell", device, "--", "echo", "hello from", device)
		return r.Code == 0
	})
	if r.Stdout != "hello from "+device+"\n" {
		u.t.Errorf("the shell on %s printed %q", device, r.Stdout)
	}
}

func (u *upgrade) opensTerminalAndCopies() {
	u.t.Helper()
	for _, d := range u.devices {
		if out := u.anna.must("shell", "-t", d.name, "--", "tty"); !strings.Contains(out, "/dev/") {
			u.t.Errorf("the terminal on %s is %q", d.name, out)
		}
		copied := filepath.Join(u.t.TempDir(), "copied")
		u.anna.must("cp", "doc.go", d.name+":"+copied)
		if got, err := os.ReadFile(copied); !strings.Contains(string(got), "package system") {
			u.t.Errorf("the copy on %s: %q, %v", d.name, got, err)
		}
	}
}

func (u *upgrade) runsCommand() {
	u.t.Helper()
	for _, d := range u.devices {
		if out := u.anna.must("run", d.name, "--", "echo", "hello"); out != "hello\n" {
			u.t.Errorf("the command on %s printed %q", d.name, out)
		}
	}
}

// letsInAndRevokes has one machine join, of either build in turn, and leave
// against its will.
func (u *upgrade) letsInAndRevokes() {
	u.t.Helper()
	u.guests++
	guest := u.at(fmt.Sprintf("guest-%d", u.guests))
	if u.guests%2 == 0 {
		guest.exe = u.now
	}
	u.join(u.anna, guest.name)
	u.shell(guest.name)
	s := u.anna.open(guest.name)
	u.anna.must("revoke", guest.name, "--reason", "test", "--yes")
	s.endsWithin(timeout, guest.name+" revoked")
	for _, o := range u.members {
		until(u.t, timeout, o.name+" knows that "+guest.name+" is revoked", func() bool {
			return read[struct{ Revoked bool }](o, "device", guest.name).Revoked
		})
	}
	guest.crash()
}

func (u *upgrade) changesPolicy() {
	u.t.Helper()
	revision := u.anna.policyRevision() + 2
	u.anna.apply(narrowPolicy)
	until(u.t, timeout, u.devices[0].name+" goes by the narrow policy", func() bool {
		r := u.anna.run("shell", u.devices[0].name, "--", "true")
		return r.Code == 3 && strings.Contains(r.Stderr, "policy does not grant")
	})
	u.anna.apply(openPolicy)
	for _, o := range u.members {
		until(u.t, timeout, o.name+" has the policy", func() bool { return o.policyRevision() == revision })
	}
	u.opensShells()
}

func (u *upgrade) changesRecords() {
	u.t.Helper()
	web := u.devices[1]
	u.changes++
	tag := fmt.Sprintf("step-%d", u.changes)
	until(u.t, timeout, "the controllers take changes of records", func() bool {
		return u.anna.run("device", "set", web.name, "--tag", "+"+tag, "--yes").Code == 0
	})
	for _, o := range u.members {
		until(u.t, timeout, o.name+" knows the tag", func() bool {
			return slices.Contains(read[struct{ Tags []string }](o, "device", web.name).Tags, tag)
		})
	}
	if status := u.anna.must("status"); strings.Contains(status, "runs an older one") {
		u.t.Errorf("the status calls the previous release outdated: %s", status)
	}
	u.opensShells()
}

func (u *upgrade) signsDocument() {
	u.t.Helper()
	window := []string{"alerts", "maintenance", u.devices[1].name, "--reason", "upgrade"}
	until(u.t, timeout, "the controllers take documents", func() bool { return u.anna.run(window...).Code == 0 })
	if list := u.anna.must("alerts", "silences"); !strings.Contains(list, "upgrade") {
		u.t.Errorf("the window is not listed: %s", list)
	}
	u.anna.must("audit", "verify")
	u.opensShells()
}

func (u *upgrade) addsRoute() {
	u.t.Helper()
	lan := fmt.Sprintf("127.9.%d.0/24", u.changes)
	u.anna.must("gateway", "routes", "add", lan)
	for _, o := range u.members {
		until(u.t, timeout, o.name+" knows the route", func() bool {
			return slices.Contains(read[struct{ Routes []string }](o, "device", "kiosk").Routes, lan)
		})
	}
	u.anna.must("audit", "verify")
	u.opensShells()
}

// works runs every upgrade check once.
func (u *upgrade) works(when string) {
	u.t.Helper()
	for _, d := range upgradeChecks() {
		began := time.Now()
		d.do(u)
		u.t.Logf("%s: %s, in %s", when, d.what, time.Since(began).Round(time.Millisecond))
		if u.t.Failed() {
			u.t.Fatalf("it was %s, %s", d.what, when)
		}
	}
}

// to restarts one machine as this build, as a package does: the new program is
// there before the old node ends, and speaks to it.
func (u *upgrade) to(o *daemon) {
	u.t.Helper()
	o.exe = u.now
	o.must("status")
	o.must("peers")
	if o == u.anna {
		u.opensShells()
	}
	o.stop()
	o.up()
}

// restartAs starts the node again with another program; empty is this version.
func (o *daemon) restartAs(exe string) {
	o.mesh.t.Helper()
	o.stop()
	o.exe = exe
	o.up()
}

// A mesh that the previous release made is upgraded one machine at a time, and at
// every step people go on working. What that build wrote opens whole: the state
// folders of every role, a machine that waits for its approval, a link, a
// backup.
func TestRollingUpgrade(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	u := meshOf(t, releasetest.Previous)
	m := u.mesh
	u.hq = m.found()
	u.controllers = append(m.grow(u.hq, "hq-2", "hq-3"), u.hq)
	u.anna = m.join(u.hq, "anna", "--role", "technician", "--admin")
	agree(t, slices.Concat(u.controllers, []*daemon{u.anna})...)
	kiosk, web := m.join(u.anna, "kiosk", "--tag", "kiosk", "--role", "gateway", "--site", "Paris"), m.join(u.anna, "web")
	u.devices = []*daemon{kiosk, web}
	u.members = append([]*daemon{u.anna, kiosk, web}, u.controllers...)

	link := read[struct{ Link string }](u.anna, "invite", "--uses", "2").Link
	waits := m.at("waits")
	claim := read[struct{ ID string }](waits, "join", link, "--name", "waits", "--yes", "--no-wait")
	pass, backup := filepath.Join(m.dir, "pass"), filepath.Join(m.dir, "mesh.age")
	if err := os.WriteFile(pass, []byte("correct horse\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	u.hq.must("backup", "--passphrase-file", pass, backup)
	audit := len(strings.Split(u.hq.must("audit", "--json"), "\n"))

	// A device and the technician's machine first, then the controllers with the
	// leader in the middle, so that old ones follow a new one and the other way
	// round.
	lead := u.hq.leader()
	at := slices.IndexFunc(u.controllers, func(o *daemon) bool { return o.name == lead })
	u.controllers[1], u.controllers[at] = u.controllers[at], u.controllers[1]
	for _, o := range slices.Concat([]*daemon{kiosk, u.anna}, u.controllers, []*daemon{web}) {
		u.to(o)
		u.works("with " + o.name + " upgraded")
	}
	if slices.ContainsFunc(u.members, func(o *daemon) bool { return !u.runs(o) }) {
		t.Error("a machine was left out")
	}
	agree(t, u.members...)

	// What the release left half done.
	waits.exe = u.now
	u.anna.must("approve", claim.ID, "--yes")
	waits.up()
	u.shell("waits")
	late := m.at("late")
	late.exe = u.now
	claim = read[struct{ ID string }](late, "join", link, "--name", "late", "--yes", "--no-wait")
	u.anna.must("approve", claim.ID, "--yes")
	late.up()
	u.shell("late")
	if now := len(strings.Split(u.hq.must("audit", "--json"), "\n")); now <= audit {
		t.Errorf("the audit log has %d lines and had %d", now, audit)
	}
	u.hq.must("audit", "verify")

	// The backup brings the mesh back where every controller is lost.
	for _, o := range u.controllers {
		o.crash()
	}
	again := m.at("again")
	again.exe = u.now
	if r := again.run("restore", "--passphrase-file", pass, backup, "--yes"); r.Code != 0 || !strings.Contains(r.Stderr, "hq-2 will no longer be a controller") {
		t.Fatalf("restore: %v", r)
	}
	again.up()
	// The members do not know its address.
	until(t, timeout, "it gives up on them", func() bool { return again.run("controllers", "give-up", "--yes").Code == 0 })
	until(t, timeout, "what was restored takes changes", func() bool { return again.run("invite").Code == 0 })
	again.must("device", "kiosk")
}
