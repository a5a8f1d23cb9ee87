//go:build linux

package system

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/internal/fakefeed"
	"warren/internal/waittest"
)

// format18 is the release with service accounts, proposed jobs, vulnerabilities and searches that alert.
const format18 = "069cf475f8f541c0f11af88a12eae96f9f9e9d3c"

// format18Upgrade is a mesh that a release has made, and filled with what format 18 can hold.
type format18Upgrade struct {
	*format13Upgrade
	// bot reads the machines of acme, with a token that the release has made.
	bot serviceAccount
	// proposal is the bot's job that waits for the next step's approval.
	proposal request
}

// A mesh of format 18 is upgraded like one of format 13. It also has a service account, a proposed
// job, a threshold, a search that alerts, a feed and an accepted vulnerability, which the release
// has made.
func TestUpgradeFromFormat18(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	const cve = "CVE-2030-0001"
	u := &format18Upgrade{format13Upgrade: filledLikeFormat13(t, format18)}
	u.bot = u.joinServiceAccount(u.hq, "bot", "--on", "customer:acme", "--monitor", "read")
	u.members = append(u.members, u.bot.daemon)
	u.policy = u.hq.must("policy", "show")
	u.proposal = u.bot.propose("acme-gw", "echo", "it was approved")

	u.anna.must("alerts", "thresholds", "set", "DiskFull", "98", "--on", "acme-gw")
	u.anna.must("searches", "save", "unmatched", "tag:unmatched", "--alert", "info")
	u.anna.must("patches", "feeds", "import", u.file("debian.zip", string(fakefeed.Zip(time.Now(), fakefeed.Debian12(cve, "glibc", "99")))))
	u.anna.must("patches", "accept", cve, "--on", "bolt-srv", "--until", "9d", "--reason", "it is isolated")

	backedUp := u.backedUpLists()
	backedUp["alerts thresholds"] = []string{"acme-gw", "98"}
	backedUp["searches"] = []string{"tag:unmatched", `"info"`}
	backedUp["technicians"] = append(backedUp["technicians"], `"service_account":true`)
	backedUp["audit --limit 0"] = append(backedUp["audit --limit 0"], "acceptance "+strings.ToLower(cve))
	u.upgradeInTurn(backedUp, func() {
		u.keepsWorking()
		u.checkUnprotectedKeys()
		u.checkNoticeWaits()
		if u.runs(u.hq2) { // until a controller is upgraded, only the release takes part in these
			u.checkServiceAccount()
			u.anna.prints("debian", "patches", "feeds", "--json")
		}
	})
}

// checkNoticeWaits wants an upgraded admin's machine to refuse "notice" while a member could not read it.
func (u *format18Upgrade) checkNoticeWaits() {
	u.t.Helper()
	isOlder := func(member *daemon) bool { return !u.runs(member) }
	if !u.runs(u.anna) || !slices.ContainsFunc(u.members, isOlder) {
		return
	}
	policy := u.file("notice", `{"grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "notice": "optional"}]}`)
	u.anna.refused(6, `"notice" once every machine has this version`, "policy", "apply", policy, "--yes")
}

// checkUnprotectedKeys wants an upgraded controller to name the admin's machine until that is upgraded.
func (u *format18Upgrade) checkUnprotectedKeys() {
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
func (u *format18Upgrade) checkServiceAccount() {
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

func TestWhatAnOlderControllerWouldGetWrongWaitsForItsUpgrade(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	u := meshOf(t, format18)
	hq := u.found()
	hq.must("customers", "add", "acme", "--yes")
	hq.must("customers", "add", "globex", "--yes")
	u.join(hq, "till", "--customer", "globex")
	hq.succeeds("device", "set", "till", "--customer", "acme", "--yes")
	u.join(hq, "kiosk", "--customer", "acme")

	u.at("jo").exe = u.now
	jo := u.join(hq, "jo", "--role", "technician")
	hq.succeeds("technicians", "grant", "jo", "--on", "customer:acme", "--manage", "--yes")
	jo.succeeds("report", "availability", "customer:acme") // globex is hidden from jo anyway
	u.at("ben").exe = u.now
	ben := u.join(hq, "ben", "--role", "technician", "--admin")
	ben.succeeds("report", "availability", "kiosk")
	ben.refused(6, "till has changed its customer", "report", "availability", "customer:acme")
	rename := []string{"device", "set", "till", "--name", "shop-acme", "--yes"}
	until(t, timeout, "the rename is refused", func() bool { return strings.Contains(jo.run(rename...).Stderr, "too old to tell") })

	hq.restartAs(u.now)
	jo.succeeds(rename...)
	ben.succeeds("report", "availability", "customer:acme")
}

// The release did not check the parameters of a script from a file.
func TestAJobOfTheReleaseIsCheckedBeforeItRunsAgain(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	u := meshOf(t, format18)
	hq := u.found()
	u.join(hq, "till")
	script := u.file("greet.sh", "#!/bin/sh\n# --- warren\n# parameters:\n#   MOOD: {choices: [calm, loud]}\n# ---\necho $MOOD\n")
	hq.succeeds("job", "create", "till", "--name", "greet", "--script", script, "--param", "MOOD=sad", "--yes")

	hq.restartAs(u.now)
	hq.prints("done", "job", "show", "greet")
	if r := hq.run("job", "again", "greet", "--yes"); r.Code != 2 || !strings.Contains(r.Stderr, `MOOD cannot be "sad"`) {
		t.Errorf("job again exited with %d: %s", r.Code, r.Stderr)
	}
}
