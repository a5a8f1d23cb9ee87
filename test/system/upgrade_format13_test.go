//go:build linux

package system

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"warren/internal/restictest"
	"warren/internal/waittest"
)

// format13 is the release with backups, tickets, secrets, recordings and managers.
const format13 = "f34fbf473a598436490048cbe43ed943f0d58eb6"

// format13Upgrade is a mesh that a release has made, and filled with what format 13 can hold.
type format13Upgrade struct {
	*format9Upgrade
	ticket string
	// savedFile is in the backup plan of acme-gw, and firstBackup is when the release backed it up.
	savedFile, firstBackup string
}

// A mesh of format 13 is upgraded like one of format 9. It also has a backup of files, a ticket, a
// secret, a recording and a manager, which the release has made. Each is read and added to at
// every step.
func TestUpgradeFromFormat13(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	u := filledLikeFormat13(t, format13)
	u.upgradeInTurn(u.backedUpLists(), u.keepsWorking)
}

// filledLikeFormat13 returns a mesh in which a release has stored all that format 13 can hold.
func filledLikeFormat13(t *testing.T, release string) *format13Upgrade {
	restictest.Program(t)
	recordsBen := strings.Replace(format9Policy, `["customer:acme"], "verbs"`, `["customer:acme"], "record": "required", "verbs"`, 1)
	u := &format13Upgrade{format9Upgrade: &format9Upgrade{upgrade: meshOf(t, release), policy: recordsBen}}
	u.fill()

	u.anna.succeeds("technicians", "grant", "ben", "--on", "customer:acme", "--manage", "--yes")
	u.anna.must("secrets", "add", "safe", "--customer", "acme", "--reader", "anna,ben", "--secret-file", u.file("safe", "open sesame"))
	u.ticket = read[struct{ ID string }](u.acmePoller, "tickets", "ask", "The printer jams", "Since today.").ID
	u.addFileBackup()
	u.checkRecordings()
	return u
}

func (u *format13Upgrade) backedUpLists() map[string][]string {
	backedUp := backedUpLists()
	backedUp["secrets"] = []string{`"name":"safe"`, `"ben"`}
	backedUp["tickets show "+u.ticket] = []string{"The printer jams", "Since today."}
	backedUp["snapshots plans"] = []string{u.savedFile}
	backedUp["technicians"] = []string{`"customer":"acme"`}
	return backedUp
}

func (u *format13Upgrade) keepsWorking() {
	u.format9Upgrade.keepsWorking()
	u.ben.prints("open sesame", "secrets", "open", "safe")
	u.checkTicket()
	u.checkRecordings()
	if u.runs(u.hq2) { // until the store is upgraded, only the release takes part in a backup
		u.checkFileBackups()
	}
	u.checkManager()
}

// stepText is a text that no other step writes. The release alone has written that of step 0.
func stepText(step int) string { return fmt.Sprint("written-in-step-", step) }

func (u *format13Upgrade) addFileBackup() {
	u.t.Helper()
	u.savedFile = u.file("saved", stepText(0))
	u.anna.succeeds("snapshots", "stores", "add", "main", "--on", u.hq2.name, "--dir", filepath.Join(u.dir, "store"))
	u.anna.succeeds("snapshots", "plans", "add", "files", "acme-gw", "--store", "main", "--path", u.savedFile, "--every", leapDays)
	u.anna.succeeds("snapshots", "take", "acme-gw")

	type row struct {
		LastBackup string `json:"last_backup"`
	}
	until(u.t, timeout, "the backup is listed", func() bool {
		for _, r := range read[[]row](u.anna, "snapshots") {
			u.firstBackup = r.LastBackup
		}
		return u.firstBackup != ""
	})
}

// checkFileBackups takes another backup, and restores both that one and the release's.
func (u *format13Upgrade) checkFileBackups() {
	u.t.Helper()
	u.file("saved", stepText(u.step))
	u.anna.succeeds("snapshots", "take", "acme-gw")

	for step, flags := range map[int][]string{0: {"--at", u.firstBackup}, u.step: nil} {
		target := u.t.TempDir()
		u.anna.succeeds(append([]string{"snapshots", "restore", "acme-gw", "--to", "acme-gw:" + target}, flags...)...)
		restored, err := os.ReadFile(filepath.Join(target, u.savedFile))
		if string(restored) != stepText(step) {
			u.t.Errorf("the backup of step %d restored %q: %v", step, restored, err)
		}
	}
}

func (u *format13Upgrade) checkTicket() {
	u.t.Helper()
	u.acmePoller.succeeds("tickets", "reply", u.ticket, "question "+stepText(u.step))
	u.ben.prints("question "+stepText(u.step), "tickets", "show", u.ticket)
	u.ben.succeeds("tickets", "note", u.ticket, "note "+stepText(u.step))
	u.anna.prints("note "+stepText(u.step), "tickets", "show", u.ticket)
}

// checkRecordings records a session, and searches both that recording and the release's.
func (u *format13Upgrade) checkRecordings() {
	u.t.Helper()
	u.ben.succeeds("shell", "acme-gw", "--", "echo", stepText(u.step))
	for _, step := range []int{0, u.step} {
		u.anna.prints(stepText(step), "sessions", "recordings", "--search", stepText(step))
	}
}

// checkManager has the manager sign two changes, which a machine has to verify by the release's mandate.
func (u *format13Upgrade) checkManager() {
	u.t.Helper()
	name := fmt.Sprintf("step-%d-acme", u.step)
	u.addPrivateSource(u.ben, name, u.acmePoller)
	u.ben.succeeds("sources", "remove", name, "--yes")
}
