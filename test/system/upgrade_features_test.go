//go:build linux

package system

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/internal/fakefeed"
)

const (
	acceptedCVE = "CVE-2030-0001"
	// noticePolicy has a word that the previous release cannot read.
	noticePolicy = `{"grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"], "notice": "optional"}]}`
	// leapDays is a schedule that does not come during a test.
	leapDays = "0 2 29 2 *"
)

// addCustomerServices adds a manager, a secret, a ticket, a backup of files and a recording.
func (u *filledUpgrade) addCustomerServices() {
	u.t.Helper()
	u.anna.succeeds("technicians", "grant", "ben", "--on", "customer:acme", "--manage", "--yes")
	u.anna.must("secrets", "add", "safe", "--customer", "acme", "--reader", "anna,ben", "--secret-file", u.file("safe", "open sesame"))
	u.ticket = read[struct{ ID string }](u.acmePoller, "tickets", "ask", "The printer jams", "Since today.").ID
	u.addFileBackup()
	u.checkRecordings()
}

// addAutomation adds a service account, a proposed job, a threshold, a search that alerts, a feed and an
// accepted vulnerability.
func (u *filledUpgrade) addAutomation() {
	u.t.Helper()
	u.bot = u.joinServiceAccount(u.hq, "bot", "--on", "customer:acme", "--monitor", "read")
	u.members = append(u.members, u.bot.daemon)
	u.policy = u.hq.must("policy", "show")
	u.proposal = u.bot.propose("acme-gw", "echo", "it was approved")

	u.anna.must("alerts", "thresholds", "set", "DiskFull", "98", "--on", "acme-gw")
	u.anna.must("searches", "save", "unmatched", "tag:unmatched", "--alert", "info")
	u.anna.must("patches", "feeds", "import", u.file("debian.zip", string(fakefeed.Zip(time.Now(), fakefeed.Debian12(acceptedCVE, "glibc", "99")))))
	u.anna.must("patches", "accept", acceptedCVE, "--on", "bolt-srv", "--until", "9d", "--reason", "it is isolated")
}

func (u *filledUpgrade) checkCustomerServices() {
	u.t.Helper()
	u.ben.prints("open sesame", "secrets", "open", "safe")
	u.checkTicket()
	u.checkRecordings()
	u.checkManager()
}

// stepText is a text that no other step writes. The release alone has written that of step 0.
func stepText(step int) string { return fmt.Sprint("written-in-step-", step) }

func (u *filledUpgrade) addFileBackup() {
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
func (u *filledUpgrade) checkFileBackups() {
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

func (u *filledUpgrade) checkTicket() {
	u.t.Helper()
	u.acmePoller.succeeds("tickets", "reply", u.ticket, "question "+stepText(u.step))
	u.ben.prints("question "+stepText(u.step), "tickets", "show", u.ticket)
	u.ben.succeeds("tickets", "note", u.ticket, "note "+stepText(u.step))
	u.anna.prints("note "+stepText(u.step), "tickets", "show", u.ticket)
}

// checkRecordings records a session, and searches both that recording and the release's.
func (u *filledUpgrade) checkRecordings() {
	u.t.Helper()
	u.ben.succeeds("shell", "acme-gw", "--", "echo", stepText(u.step))
	for _, step := range []int{0, u.step} {
		u.anna.prints(stepText(step), "sessions", "recordings", "--search", stepText(step))
	}
}

// checkManager has the manager sign two changes, which a machine has to verify by the release's mandate.
func (u *filledUpgrade) checkManager() {
	u.t.Helper()
	name := fmt.Sprintf("step-%d-acme", u.step)
	u.addPrivateSource(u.ben, name, u.acmePoller)
	u.ben.succeeds("sources", "remove", name, "--yes")
}

// checkNoticeWaits wants an upgraded admin's machine to refuse "notice" while a member could not read it.
func (u *filledUpgrade) checkNoticeWaits() {
	u.t.Helper()
	isOlder := func(member *daemon) bool { return !u.runs(member) }
	if !u.runs(u.anna) || !slices.ContainsFunc(u.members, isOlder) {
		return
	}
	u.anna.refused(6, `"notice" once every machine has this version`, "policy", "apply", u.file("notice", noticePolicy), "--yes")
}

// checkUnprotectedKeys wants an upgraded controller to name the admin's machine until that is upgraded.
func (u *filledUpgrade) checkUnprotectedKeys() {
	u.t.Helper()
	if !u.runs(u.hq2) || u.runs(u.anna) {
		return
	}
	until(u.t, timeout, "status names the older machine with an admin's key", func() bool {
		_, named, _ := strings.Cut(u.hq2.must("status"), "have reported no newer one: ")
		named, _, _ = strings.Cut(named, "\n")
		return strings.Contains(named, u.anna.name)
	})
}

// checkServiceAccount reads through the API, runs the job that was proposed earlier, and proposes
// another. The account's machine is upgraded after both controllers.
func (u *filledUpgrade) checkServiceAccount() {
	u.t.Helper()
	if u.runs(u.hq) && !u.runs(u.bot.daemon) {
		u.to(u.bot.daemon)
	}

	var answer string
	until(u.t, timeout, "the API answers", func() bool {
		var status int
		status, answer = u.bot.post(fleetv1connect.SearchServiceSearchProcedure, "{}")
		return status == http.StatusOK && strings.Contains(answer, "acme-gw")
	})
	if strings.Contains(answer, "bolt") {
		u.t.Errorf("the API shows a device of another customer: %s", answer)
	}

	job := read[request](u.anna, u.proposal.approval()...).Job
	u.anna.prints("it was approved", "job", "logs", job)
	u.proposal = u.bot.propose("acme-gw", "echo", "it was approved")
}
