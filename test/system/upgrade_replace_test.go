//go:build linux

package system

import (
	"os"
	"path/filepath"
	"testing"

	"warren/internal/restictest"
	"warren/internal/waittest"
)

// meshWithOlderStore returns a mesh in which only the admin anna runs this build. Its controller has a
// store with one backup of the machine pc.
func meshWithOlderStore(t *testing.T) (u *upgrade, savedFile string) {
	t.Helper()
	restictest.Program(t)
	u = meshOf(t, format13)
	u.hq = u.found()
	u.anna = u.join(u.hq, "anna", "--role", "technician", "--admin")
	u.anna.stop()
	u.anna.exe = u.now
	u.anna.up()
	pc := u.join(u.hq, "pc", "--tag", "desk")

	savedFile = filepath.Join(u.dir, "saved")
	if err := os.WriteFile(savedFile, []byte("letters"), 0o600); err != nil {
		t.Fatal(err)
	}
	u.hq.succeeds("snapshots", "stores", "add", "main", "--on", "hq", "--dir", filepath.Join(u.dir, "store"))
	u.hq.succeeds("snapshots", "plans", "add", "files", "pc", "--store", "main", "--path", savedFile, "--every", leapDays)
	u.anna.succeeds("snapshots", "take", "pc")
	pc.stop()
	return u, savedFile
}

func TestReplacingAmongMembersOfFormat13(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	u, savedFile := meshWithOlderStore(t)
	successor := u.at("pc-2")
	successor.must("join", read[struct{ Link string }](u.anna, "invite").Link, "--name", "pc-2", "--yes", "--no-wait")
	u.anna.must("approve", "pc-2", "--replaces", "pc", "--yes")
	successor.up()
	u.anna.succeeds("snapshots", "stores", "set", "main", "--quota", "1GB")

	target := t.TempDir()
	u.anna.succeeds("snapshots", "restore", "pc", "--to", "pc:"+target)
	if restored, err := os.ReadFile(filepath.Join(target, savedFile)); string(restored) != "letters" {
		t.Errorf("the inherited backup restored %q: %v", restored, err)
	}
	u.hq.succeeds("snapshots", "take", "tag:desk")
}
