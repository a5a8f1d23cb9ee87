//go:build unix

package system

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/node/platform"
	"warren/node/statedir"
)

// Two of three are lost; the last goes on alone, and what comes back of the
// others is no second mesh.
func TestRecoveryOfTheLastController(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	rest := m.grow(hq, "hq-2", "hq-3")
	kiosk := m.join(hq, "kiosk")
	agree(t, hq, rest[0], rest[1], kiosk)
	for _, o := range append(rest, hq) {
		o.crash()
	}
	hq.up()
	hq.refused(6, "no controller leads", "invite")
	hq.refused(5, "a warren node is already running on state folder", "controllers", "recover", "--yes")
	hq.stop()

	// Without an admin's key it wants the recovery key.
	rest[0].refused(3, "no admin's key is here", "controllers", "recover", "--yes")
	if r := rest[0].run("controllers", "recover", "--dry-run", "--recovery-key", filepath.Join(hq.dir, "recovery.txt")); r.Code != 0 {
		t.Errorf("with the recovery key: %v", r)
	}
	r := hq.run("controllers", "recover", "--yes")
	if r.Code != 0 || !strings.Contains(r.Stderr, "hq is recovered as the only controller") {
		t.Fatalf("recover: %v", r)
	}
	hq.up()
	until(t, timeout, "hq takes changes", func() bool { return hq.run("invite").Code == 0 })
	if c := hq.controllers(); len(c) != 1 || !c["hq"].Voter {
		t.Errorf("the controllers are %+v", c)
	}
	web := m.join(hq, "web")
	until(t, timeout, "kiosk follows", func() bool { return kiosk.run("device", "web").Code == 0 })

	// The others come back, a majority of what was: they hear that they order
	// no more, and lead nobody.
	for _, o := range rest {
		o.up()
	}
	for _, o := range rest {
		until(t, timeout, o.name+" is no controller", func() bool {
			c := o.controllers()
			return len(c) == 1 && c["hq"].Voter
		})
	}
	m.grow(hq, "hq-4", "hq-5")
	agree(t, append([]*daemon{hq, kiosk, web}, rest...)...)
}

// A controller's disk is lost with everybody else's; a backup brings back the
// mesh, and the machines need not join again.
func TestRestoreFromBackup(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	second := m.grow(hq, "hq-2")[0]
	kiosk := m.join(hq, "kiosk")
	hq.must("ping", "kiosk")
	pass, file := filepath.Join(m.dir, "pass"), filepath.Join(m.dir, "mesh.age")
	if err := os.WriteFile(pass, []byte("correct horse\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	hq.must("backup", "--passphrase-file", pass, file)
	kept := read[struct{ Size uint64 }](hq, "audit", "verify").Size
	m.join(hq, "lost")
	until(t, timeout, "kiosk remembers what is going to be lost", func() bool { return vouched(t, kiosk) > kept+1 })
	for _, o := range []*daemon{hq, second} {
		o.crash()
		if err := os.RemoveAll(o.dir); err != nil {
			t.Fatal(err)
		}
	}
	// Any bit that changed is noticed.
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, at := range []int{30, len(data) / 2, len(data) - 1} {
		bent := slices.Clone(data)
		bent[at] ^= 1
		other := file + ".bent"
		if err := os.WriteFile(other, bent, 0o600); err != nil {
			t.Fatal(err)
		}
		if r := hq.run("restore", "--passphrase-file", pass, other, "--yes"); r.Code != 2 && r.Code != 3 {
			t.Errorf("byte %d of %d changed: %v", at, len(data), r)
		}
	}
	r := hq.run("restore", "--passphrase-file", pass, file, "--yes")
	if r.Code != 0 || !strings.Contains(r.Stderr, "hq-2 will no longer be a controller") {
		t.Fatalf("restore: %v", r)
	}
	hq.up()
	until(t, timeout, "hq takes changes", func() bool { return hq.run("invite").Code == 0 })
	late := m.join(hq, "late")
	until(t, timeout, "kiosk follows", func() bool { return kiosk.run("device", "late").Code == 0 })
	until(t, timeout, "hq works on kiosk", func() bool { return hq.run("shell", "kiosk", "--", "true").Code == 0 })
	if c := late.controllers(); len(c) != 1 {
		t.Errorf("the controllers are %+v", c)
	}
	for _, o := range []*daemon{hq, kiosk, late} {
		until(t, timeout, o.name+" knows that hq was restored, and holds nothing against it", func() bool {
			found := problems(o)
			return found["audit-resumed"] == "info" && !slices.Contains(slices.Collect(maps.Values(found)), "critical")
		})
	}
}

// vouched is the longest audit log that a machine remembers a controller vouching for.
func vouched(t *testing.T, o *daemon) (size uint64) {
	t.Helper()
	data, err := statedir.At(platform.Dir(o.dir)).Checkpoints()
	if err != nil {
		t.Fatal(err)
	}
	var all warrenv1.Witnessed
	if err := proto.Unmarshal(data, &all); err != nil {
		t.Fatal(err)
	}
	for _, s := range all.GetLine() {
		var c warrenv1.Checkpoint
		if err := proto.Unmarshal(s.GetPayload(), &c); err != nil {
			t.Fatal(err)
		}
		size = max(size, c.GetSize())
	}
	return size
}

// problems are the severities of what is wrong, by code.
func problems(o *daemon) map[string]string {
	out := map[string]string{}
	for _, p := range read[struct {
		Problems []struct{ Code, Severity string }
	}](o, "status").Problems {
		out[p.Code] = p.Severity
	}
	return out
}
