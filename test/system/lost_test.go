//go:build linux

package system

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"warren/internal/testing/porttest"
)

// lostRow is a row of the manual's page "When something is lost", and a mesh to try it in.
type lostRow struct {
	restoreScenario
	text string
}

// follow runs the row's commands on a machine, with the scenario's files and address in place of the page's.
func (r lostRow) follow(o *daemon, more ...string) {
	r.t.Helper()
	actual := map[string]string{"hq.example.com": fmt.Sprint("127.0.0.1:", r.hq.port)}
	for _, name := range []string{"mesh.age", "recovery.txt", "new.txt"} {
		actual[name] = filepath.Join(r.dir, name)
	}

	for _, command := range regexp.MustCompile("`warren ([^`]+)`").FindAllStringSubmatch(r.text, -1) {
		args := []string{"--yes"}
		for word := range strings.FieldsSeq(command[1]) {
			args = append(args, cmp.Or(actual[word], word))
		}
		o.succeeds(append(args, more...)...)
	}
}

func TestThePageWhenSomethingIsLost(t *testing.T) {
	t.Parallel()
	scenarios := map[string]func(lostRow){
		"A technician's laptop is stolen":            lostRow.stolenLaptop,
		"A machine is stolen or scrapped":            lostRow.scrappedMachine,
		"A machine was reinstalled":                  lostRow.reinstalledMachine,
		"A machine was off for months":               lostRow.expiredMachine,
		"A machine has lost the time":                lostRow.emptyBattery,
		"A machine does not find the controllers":    lostRow.movedController,
		"One of three controllers is lost":           lostRow.lostVoter,
		"More than half of the controllers are lost": lostRow.lostMajority,
		"A controller's disk was rolled back":        lostRow.rolledBackController,
		"All controllers are lost":                   lostRow.lostControllers,
		"A change has to be undone with a backup":    lostRow.undoneChange,
		"The last admin's key is lost or stolen":     lostRow.stolenAdmin,
		"Somebody else has the recovery key":         lostRow.copiedRecoveryKey,
		"The recovery key is lost":                   lostRow.lostRecoveryKey,
	}
	page, err := os.ReadFile("../../docs/lost.md")
	rows := regexp.MustCompile(`(?m)^\| ([A-Z][^|]*) \|(.*warren .*)`).FindAllStringSubmatch(string(page), -1)
	if err != nil || len(rows) != len(scenarios) {
		t.Fatalf("the page has %d rows for %d scenarios: %v", len(rows), len(scenarios), err)
	}

	for i, row := range rows {
		scenario := scenarios[row[1]]
		if scenario == nil {
			t.Fatalf("no scenario tries %q", row[1])
		}
		t.Run(fmt.Sprint(i+1), func(t *testing.T) { scenario(lostRow{newRestoreScenario(t), row[2]}) })
	}
}

func (r lostRow) stolenLaptop() {
	r.join(r.hq, "bob", "--role", "technician")
	r.hq.must("device", "set", "bob", "--name", "bobs-laptop", "--yes")
	revoking, returning, _ := strings.Cut(r.text, "Invite them again")
	lostRow{r.restoreScenario, revoking}.follow(r.hq)
	if !hasRevokedBob(r.hq) || !read[struct{ Revoked bool }](r.hq, "device", "bobs-laptop").Revoked {
		r.t.Error("bob or his laptop is still in the mesh")
	}

	link := read[struct{ Link string }](r.hq, "invite", "--role", "technician").Link
	r.at("new-laptop").must("join", link, "--name", "new-laptop", "--person", "bob", "--yes", "--no-wait")
	lostRow{r.restoreScenario, returning}.follow(r.hq)
	r.hq.must("technicians", "grant", "bob", "--on", "tag:office", "--dry-run") // it refuses a revoked name
}

func (r lostRow) scrappedMachine() {
	r.join(r.hq, "kiosk")
	r.hq.succeeds("snapshots", "stores", "add", "main", "--on", "hq", "--dir", filepath.Join(r.dir, "store"))
	r.hq.succeeds("snapshots", "plans", "add", "files", "kiosk", "--store", "main", "--path", r.file("menu", "tea"), "--every", leapDays)
	r.hq.succeeds("snapshots", "take", "kiosk")
	r.follow(r.hq)
	r.hq.prints("[]", "snapshots", "--all", "--json")
}

func (r lostRow) reinstalledMachine() {
	r.join(r.hq, "pc").crash()
	again := r.at("pc-2")
	again.must("join", read[struct{ Link string }](r.hq, "invite").Link, "--name", "pc-2", "--yes", "--no-wait")
	r.follow(r.hq)
	again.up()
	r.hq.succeeds("shell", "pc", "--", "true")
}

func (r lostRow) expiredMachine() {
	laptop := r.join(r.hq, "laptop")
	r.travel(200, r.hq, laptop)
	awaitProblem(r.hq, "members-expired")
	r.follow(r.hq)
	r.hq.succeeds("shell", "laptop", "--", "true")
}

func (r lostRow) emptyBattery() {
	pc := r.join(r.hq, "pc")
	r.travel(-3650, pc)
	awaitProblem(pc, "clock-behind")
	r.follow(r.hq, "--", "true")
}

func (r lostRow) movedController() {
	pc := r.join(r.hq, "pc")
	for _, o := range []*daemon{pc, r.hq} {
		o.stop()
		o.port = porttest.Port(r.t)
	}
	r.hq.up()
	pc.up()
	r.follow(pc)
	r.applyPolicy("from the new address", pc)
}

func (r lostRow) lostVoter() {
	others := r.grow(r.hq, "hq-2", "hq-3")
	others[1].crash()
	r.follow(r.hq)
	awaitProblem(r.hq, "two-voters")
	r.applyPolicy("with two controllers", others[0])
}

func (r lostRow) lostMajority() {
	for _, o := range r.grow(r.hq, "hq-2", "hq-3") {
		o.crash()
	}
	r.hq.stop()
	r.follow(r.hq)
	r.hq.up()
	r.hq.succeeds("invite")
}

func (r lostRow) rolledBackController() {
	pc := r.join(r.hq, "pc")
	r.rollBackBehind(pc)
	r.hq.up()
	awaitProblem(r.hq, "rolled-back")
	r.hq.stop()
	r.follow(r.hq)
	r.hq.up()
	r.applyPolicy("after the rollback", pc)
	awaitNoProblem(pc, "critical")
}

func (r lostRow) lostControllers() {
	pc := r.join(r.hq, "pc")
	r.join(r.hq, "lost-too").crash()
	r.backUp()
	r.applyPolicy("after the backup", pc)
	r.restore()
	r.hq.up()
	r.hq.prints("after the backup", "policy", "show")
	r.hq.prints("it waits for lost-too", "status")

	r.follow(r.hq)
	r.hq.succeeds("invite")
	pc.prints("after the backup", "policy", "show")
}

func (r lostRow) undoneChange() {
	pc := r.join(r.hq, "pc")
	r.applyPolicy("before the backup", pc)
	r.backUp()
	r.applyPolicy("after the backup", pc)
	r.hq.crash()
	if err := os.RemoveAll(r.hq.dir); err != nil {
		r.t.Fatal(err)
	}

	r.follow(r.hq, "--passphrase-file", filepath.Join(r.dir, "pass"))
	r.hq.up()
	r.hq.prints("before the backup", "policy", "show")
	pc.prints("before the backup", "policy", "show")
}

func (r lostRow) stolenAdmin() {
	r.takeRecoveryKey()
	spare := r.join(r.hq, "spare")
	r.follow(spare)
	spare.succeeds("invite")
	r.hq.refused(3, "revoked", "invite")
}

func (r lostRow) copiedRecoveryKey() {
	old := r.takeRecoveryKey()
	r.follow(r.hq)
	r.hq.refused(3, "replaced", "technicians", "recover", "thief", "--recovery-key", old, "--revoke", "owner", "--yes")
}

func (r lostRow) lostRecoveryKey() {
	r.takeRecoveryKey()
	r.follow(r.hq)
	r.hq.prints("technician", "invites")
}
