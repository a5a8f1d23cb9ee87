//go:build linux

package system

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/releasetest"
	"warren/internal/testing/restictest"
	"warren/internal/testing/waittest"
)

// The machine gets its first plan only when its disk has no room for restic.
func TestAMachineWithAFullDiskIsBackedUp(t *testing.T) {
	waittest.Long(t)
	needtest.Root(t)
	restictest.Program(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	kiosk := m.join(hq, "kiosk")
	kiosk.stop()
	kiosk.exe = m.file("small-disk", fmt.Sprintf(smallLane, filepath.Join(kiosk.dir, "fleet", "backups"), m.exe))
	if err := os.Chmod(kiosk.exe, 0o700); err != nil {
		t.Fatal(err)
	}
	kiosk.up()
	kiosk.exe = ""

	hq.must("snapshots", "stores", "add", "main", "--on", "hq", "--dir", filepath.Join(m.dir, "store"))
	hq.must("snapshots", "plans", "add", "files", "kiosk", "--store", "main", "--path", m.file("letter", "text"), "--every", "0 2 29 2 *")
	hq.must("snapshots", "take", "kiosk")
	hq.must("snapshots", "verify", "kiosk")
}

func TestAnOlderTargetIsKnownToRestoreNumbers(t *testing.T) {
	waittest.Long(t)
	restictest.Program(t)
	t.Parallel()
	u := meshOf(t, releasetest.Previous)
	u.hq = u.found()
	u.join(u.hq, "older")
	u.to(u.hq)
	u.hq.must("snapshots", "stores", "add", "main", "--on", "hq", "--dir", filepath.Join(u.dir, "store"))
	u.hq.must("snapshots", "plans", "add", "files", "hq", "--store", "main", "--path", u.file("letter", "text"), "--every", "0 2 29 2 *")
	u.hq.must("snapshots", "take", "hq")

	restore := []string{"snapshots", "restore", "hq", "--to", "older:" + filepath.Join(u.dir, "restored")}
	until(t, timeout, "the restore warns", func() bool {
		r := u.hq.run(restore...)
		return r.Code == 0 && strings.Contains(r.Stderr, "older runs an older version")
	})
	u.hq.must(append(restore, "--numeric-owners")...)
}
