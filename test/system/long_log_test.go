//go:build unix

package system

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"warren/consensus/policy"
	"warren/consensus/trust/trusttest"
	"warren/internal/testing/waittest"
	"warren/node/enrol/enroltest"
	"warren/node/platform"
	"warren/node/statedir"
)

// A device joins a mesh whose log takes two parts, keeps it on disk, starts from there without
// a controller, and fetches it again when the files are damaged.
func TestADeviceLivesWithALongLog(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hub := m.at("hub")
	history := trusttest.New("firm", 300, policy.Default("owner"), time.Now().Add(-time.Hour))
	history.Renewals = 12
	if _, err := enroltest.Found(statedir.At(platform.Dir(hub.dir)), history, os.Getuid()); err != nil {
		t.Fatal(err)
	}
	hub.up()
	until(t, timeout, "hub leads", func() bool { return read[struct{ Leader string }](hub, "status").Leader == "hub" })
	kiosk := m.join(hub, "kiosk")
	knows := func(name string) bool { return kiosk.run("names", name).Code == 0 }
	packed := func() string {
		t.Helper()
		files, _ := filepath.Glob(filepath.Join(kiosk.dir, "trust", "*.entries"))
		if _, err := os.Stat(filepath.Join(kiosk.dir, "view")); len(files) != 1 || err == nil || !knows("m-299") {
			t.Fatalf("files of entries %v, a whole view: %v, m-299 is known: %v", files, err == nil, knows("m-299"))
		}
		return files[0]
	}
	packed()
	hub.must("revoke", "m-7", "--reason", "lost", "--yes")
	until(t, 5*time.Second, "the device hears of the revocation", func() bool { return !knows("m-7") })

	kiosk.crash()
	hub.stop()
	kiosk.up()
	entries := packed()
	if knows("m-7") {
		t.Error("the revocation was lost")
	}

	kiosk.stop()
	if err := os.Truncate(entries, 4096); err != nil {
		t.Fatal(err)
	}
	hub.up()
	kiosk.up()
	if packed() == entries || knows("m-7") || !strings.Contains(kiosk.proc.Output(), "view is missing") {
		t.Error("the damaged log was not fetched anew")
	}
}
