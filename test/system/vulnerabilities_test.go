//go:build linux

package system

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/internal/fakefeed"
	"warren/internal/testing/waittest"
)

func TestAnAcceptanceAndASearchAlertOutlastTheirAuthorAndARestore(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	const cve = "CVE-2030-0001"
	m := newMesh(t)
	hq := m.found()
	m.join(hq, "web")
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	agree(t, hq, anna)

	feed := m.file("debian.zip", string(fakefeed.Zip(time.Now(), fakefeed.Debian12(cve, "glibc", "99"))))
	hq.must("patches", "feeds", "import", feed)
	anna.must("patches", "accept", cve, "--on", "web", "--until", "9d", "--reason", "the kiosk is isolated")
	anna.must("searches", "save", "is-web", `device.name == "web"`, "--alert", "warning")

	wantBothInForce := func(controller *daemon, when string) {
		t.Helper()
		until(t, 5*time.Minute, "the risk is accepted "+when, func() bool {
			findings := controller.run("patches", "vulnerabilities", "--cve", cve, "--all", "--json").Stdout
			return strings.Contains(findings, "the kiosk is isolated")
		})
		until(t, 5*time.Minute, "the search alerts "+when, func() bool {
			type alert struct{ Name, State string }
			return slices.Contains(read[[]alert](controller, "alerts"), alert{"is-web", "firing"})
		})
	}
	wantBothInForce(hq, "at first")

	removal := hq.run("technicians", "remove", "anna", "--yes")
	if removal.Code != 0 || !strings.Contains(removal.Stdout+removal.Stderr, cve) {
		t.Fatalf("the removal fails or does not list the acceptance: %+v", removal)
	}
	wantBothInForce(hq, "after its author has left")

	passphrase := m.file("passphrase", "correct horse")
	backup := filepath.Join(m.dir, "mesh.age")
	hq.must("backup", "--passphrase-file", passphrase, backup)
	hq.stop()

	restored := m.at("restored")
	restored.port = hq.port
	restored.must("restore", "--passphrase-file", passphrase, backup, "--yes")
	restored.up()
	restored.leads()
	restored.must("patches", "feeds", "import", feed) // A backup has no feeds.
	wantBothInForce(restored, "after a restore")
}
