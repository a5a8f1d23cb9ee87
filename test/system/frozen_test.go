//go:build linux

package system

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

// apart runs a test again in a process that has mounts of its own, and tells
// whether this is that process.
func apart(t *testing.T) bool {
	t.Helper()
	const inside = "WARREN_TEST_APART"
	if os.Getenv(inside) != "" {
		return true
	}
	needtest.Root(t)
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", "-test.count=1", "-test.timeout=10m")
	cmd.Env = append(os.Environ(), inside+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Errorf("with mounts of its own: %v\n%s", err, out)
	}
	return false
}

// onDisk gives a machine that does not exist yet a small file system.
func (o *daemon) onDisk() {
	o.mesh.t.Helper()
	if err := os.Mkdir(o.dir, 0o711); err != nil {
		o.mesh.t.Fatal(err)
	}
	if err := syscall.Mount("tmpfs", o.dir, "tmpfs", 0, "size=32m,mode=0711"); err != nil {
		o.mesh.t.Fatalf("mount: %v", err)
	}
	o.mesh.t.Cleanup(func() { _ = syscall.Unmount(o.dir, syscall.MNT_DETACH) })
}

func (o *daemon) fill() {
	o.mesh.t.Helper()
	f, err := os.OpenFile(filepath.Join(o.dir, "ballast"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		o.mesh.t.Fatal(err)
	}
	defer f.Close()
	if _, err := io.Copy(f, noise{}); err == nil {
		o.mesh.t.Fatal("the disk does not get full")
	}
}

type noise struct{}

func (noise) Read(b []byte) (int, error) { return len(b), nil }

func (o *daemon) empty() {
	o.mesh.t.Helper()
	if err := os.Remove(filepath.Join(o.dir, "ballast")); err != nil {
		o.mesh.t.Fatal(err)
	}
}

// readOnly mounts the machine's folder over itself, read-only or not.
func (o *daemon) readOnly(on bool) {
	o.mesh.t.Helper()
	flags := uintptr(syscall.MS_REMOUNT | syscall.MS_BIND)
	if on {
		if err := syscall.Mount(o.dir, o.dir, "", syscall.MS_BIND, ""); err != nil {
			o.mesh.t.Fatalf("bind: %v", err)
		}
		flags |= syscall.MS_RDONLY
	}
	if err := syscall.Mount("", o.dir, "", flags, ""); err != nil {
		o.mesh.t.Fatalf("remount: %v", err)
	}
}

func (o *daemon) warns(of string) bool {
	o.mesh.t.Helper()
	return strings.Contains(strings.Join(read[struct{ Warnings []string }](o, "status").Warnings, "\n"), of)
}

// A device and a controller whose disks are full, or read-only, when they start:
// that is when somebody has to get in.
func TestStartsOnADiskThatTakesNothing(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	if !apart(t) {
		return
	}
	m := newMesh(t)
	hq, kiosk := m.at("hq"), m.at("kiosk")
	hq.onDisk()
	kiosk.onDisk()
	m.found()
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	m.join(anna, "kiosk")
	works := func(when string) {
		t.Helper()
		for _, o := range []*daemon{kiosk, hq} {
			until(t, timeout, "anna works on "+o.name+", "+when, func() bool { return anna.run("shell", o.name, "--", "true").Code == 0 })
		}
	}
	works("at first")

	// Both run on while their disks get full, and start again.
	for _, o := range []*daemon{kiosk, hq} {
		o.fill()
	}
	works("with full disks")
	for _, o := range []*daemon{kiosk, hq} {
		o.crash()
		o.fill() // what the node has freed since
		o.up()
		if !o.warns("no space left") {
			t.Errorf("%s does not warn: %s", o.name, o.must("status"))
		}
	}
	works("started with full disks")
	anna.refused(6, "no space left", "invite")
	for _, o := range []*daemon{kiosk, hq} {
		o.empty()
	}
	until(t, timeout, "hq takes changes again", func() bool { return anna.run("invite").Code == 0 })
	for _, o := range []*daemon{kiosk, hq} {
		if o.warns("no space left") {
			t.Errorf("%s still warns", o.name)
		}
	}

	// Read-only, as after a fault of the disk.
	for _, o := range []*daemon{kiosk, hq} {
		o.stop()
		o.readOnly(true)
		o.up()
		if !o.warns("read-only") {
			t.Errorf("%s does not warn: %s", o.name, o.must("status"))
		}
	}
	works("started with read-only disks")
	anna.refused(6, "cannot be written to", "invite")

	// Somebody mends them from a shell.
	open := anna.open("hq")
	for _, o := range []*daemon{hq, kiosk} {
		o.readOnly(false)
	}
	until(t, timeout, "hq takes changes again", func() bool { return anna.run("invite").Code == 0 })
	for _, o := range []*daemon{kiosk, hq} {
		if o.warns("read-only") || o.warns("could not be written") {
			t.Errorf("%s still warns: %s", o.name, o.must("status"))
		}
	}
	if open.Exited() {
		t.Error("the shell on hq ended when its disk took changes again")
	}
	works("in the end")
	for _, o := range []*daemon{kiosk, hq} {
		o.stop()
	}
}

// One of three controllers starts read-only, another is gone: nothing can be
// decided until the first has its log again.
func TestVotesOnceItsDiskTakesChanges(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	if !apart(t) {
		return
	}
	m := newMesh(t)
	frozen := m.found()
	others := m.grow(frozen, "hq-2", "hq-3")
	anna := m.join(frozen, "anna", "--role", "technician", "--admin")
	frozen.stop()
	frozen.readOnly(true)
	frozen.up()
	until(t, timeout, "another leads", func() bool { return others[0].leader() != "" })
	anna.must("invite") // though she asks hq first
	others[1].crash()
	until(t, timeout, "nobody leads", func() bool { return anna.run("invite").Code == 6 })
	frozen.readOnly(false)
	until(t, timeout, "two of three decide", func() bool { return anna.run("invite").Code == 0 })
	until(t, timeout, "hq follows hq-2", func() bool { return frozen.controllers()["hq-2"].Reachable })
	agree(t, frozen, others[0])
	if frozen.warns("could not be written") {
		t.Errorf("it still warns: %s", frozen.must("status"))
	}
	frozen.stop()
}
