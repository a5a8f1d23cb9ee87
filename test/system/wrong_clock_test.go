//go:build linux

package system

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"warren/test/harness"
)

const fiveYears = 5 * 365

// blamesClock waits until a command fails with a message that names a clock.
func (o *daemon) blamesClock(args ...string) {
	t := o.mesh.t
	t.Helper()
	var last harness.Result
	defer func() { t.Log(args, last) }()
	until(t, timeout, "the refusal names the clock", func() bool {
		last = o.run(args...)
		return last.Code != 0 && strings.Contains(last.Stdout+last.Stderr, "clock")
	})
}

func TestADeviceWithAWrongClock(t *testing.T) {
	s := newRestoreScenario(t)
	pc := s.join(s.hq, "pc")
	anna := s.join(s.hq, "anna", "--role", "technician", "--admin")
	bob := s.join(s.hq, "bob", "--role", "technician")
	s.hq.succeeds("policy", "apply", "--yes", s.file("policy", `{"grants": [
		{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]},
		{"src": ["bob"], "dst": ["pc"], "verbs": ["shell"], "users": ["*", "root"], "until": "2099-01-01"}]}`))
	bob.succeeds("shell", "pc", "--", "true")

	s.travel(-2*fiveYears, pc)
	awaitProblem(pc, "clock-behind")
	anna.succeeds("shell", "pc", "--", "true")
	anna.succeeds("run", "pc", "--", "true")
	bob.blamesClock("shell", "pc", "--", "true")

	s.travel(fiveYears, pc)
	for _, technician := range []*daemon{s.hq, anna} {
		technician.blamesClock("shell", "pc", "--", "true")
		technician.blamesClock("run", "pc", "--", "true")
	}

	pc.restartAs(s.exe)
	bob.succeeds("shell", "pc", "--", "true")
	awaitNoProblem(pc, "critical")
}

func TestAControllerWithAnEmptyBattery(t *testing.T) {
	s := newRestoreScenario(t)
	s.join(s.hq, "pc")
	anna := s.join(s.hq, "anna", "--role", "technician", "--admin")
	s.travel(-240, s.hq)

	awaitProblem(s.hq, "clock-behind")
	awaitNoProblem(s.hq, "no-admin")
	s.hq.succeeds("shell", "pc", "--", "true")
	anna.succeeds("shell", "hq", "--", "true")
	s.hq.blamesClock("policy", "apply", s.policyFile("too early"), "--yes")
	s.hq.blamesClock("invite")
	anna.blamesClock("invite")
	anna.blamesClock("job", "create", "pc", "--yes", "--", "true")
}

// WireGuard ignores a handshake that is dated before the peer's last one.
func TestATechnicianWhoseClockWasAheadConnectsAgain(t *testing.T) {
	s := newRestoreScenario(t)
	s.join(s.hq, "pc")
	anna := s.join(s.hq, "anna", "--role", "technician", "--admin")
	for _, daysAhead := range []int{3, 2, 1, 0} {
		s.travel(daysAhead, anna)
		anna.succeeds("shell", "pc", "--", "true")
		anna.succeeds("shell", "hq", "--", "true")
	}
}

func TestMachinesWhoseClocksAreBehindAreRenewed(t *testing.T) {
	s := newRestoreScenario(t)
	slow := s.join(s.hq, "slow")
	dead := s.join(s.hq, "dead")
	first := map[string]string{"slow": s.hq.expiryOf("slow"), "dead": s.hq.expiryOf("dead")}

	s.travel(40, s.hq)
	s.travel(-fiveYears, dead)
	s.travel(37, slow) // the other's renewal shows it that it is behind
	for name, expiry := range first {
		until(t, timeout, name+" is renewed", func() bool { return s.hq.expiryOf(name) != expiry })
	}
}

func TestAJoinWithAWrongClockKeepsTheInvite(t *testing.T) {
	s := newRestoreScenario(t)
	link := read[struct{ Link string }](s.hq, "invite", "--no-approval").Link
	wrong := s.at("wrong")
	wrong.exe = s.shiftedProgram(s.exe, -fiveYears*oneDay)
	wrong.refused(3, "clock", "join", link, "--name", "wrong", "--yes")
	s.at("right").must("join", link, "--name", "right", "--yes")
}

func TestWorkOnAControllerWhoseClockIsAheadLosesNothing(t *testing.T) {
	s := newRestoreScenario(t)
	s.join(s.hq, "pc")
	s.hq.succeeds("shell", "pc", "--", "true")
	before := read[struct{ ID string }](s.hq, "job", "create", "pc", "--yes", "--", "true")
	s.hq.prints(`"done"`, "job", "show", before.ID, "--json")

	s.travel(fiveYears, s.hq)
	s.hq.succeeds("job", "create", "hq", "--yes", "--", "true")
	s.applyPolicy("signed in the future")

	s.hq.restartAs(s.exe)
	s.hq.prints(`"done"`, "job", "show", before.ID, "--json")
	s.hq.succeeds("shell", "pc", "--", "true")
	s.hq.succeeds("run", "pc", "--", "true")
	awaitProblem(s.hq, "clock-behind")
	s.applyPolicy("signed today")
	awaitNoProblem(s.hq, "critical")
}

func TestAStoreWhoseClockWasAheadKeepsItsBackups(t *testing.T) {
	s := newRestoreScenario(t)
	s.hq.succeeds("snapshots", "stores", "add", "main", "--on", "hq", "--dir", filepath.Join(s.dir, "store"))
	s.hq.succeeds("snapshots", "plans", "add", "files", "hq", "--store", "main", "--path", s.file("ledger", "today"), "--every", leapDays, "--keep", "daily=1")
	s.hq.succeeds("snapshots", "take", "hq")
	thisYear := time.Now().UTC().Format("2006-")

	s.travel(fiveYears, s.hq)
	s.hq.succeeds("snapshots", "take", "hq")
	s.hq.succeeds("snapshots", "verify", "hq")
	s.hq.prints(`"time": "`+thisYear, "snapshots", "files", "hq", "--times", "--json")

	s.hq.restartAs(s.exe)
	s.hq.prints("dated in the future", "snapshots", "--json")
	s.hq.succeeds("snapshots", "take", "hq")
	s.hq.prints(`"ok"`, "snapshots", "--json") // the store verifies again by itself
}

func TestARestoreAfterAControllersClockWasAhead(t *testing.T) {
	s := newRestoreScenario(t)
	pc := s.join(s.hq, "pc")
	s.backUp()
	s.travel(10, s.hq)
	s.hq.succeeds("invite")
	s.hq.succeeds("invite")
	records := read[struct{ Size uint64 }](s.hq, "audit", "verify").Size
	until(t, timeout, "pc remembers a checkpoint from the future", func() bool { return vouched(t, pc) >= records })
	s.hq.restartAs(s.exe)

	s.restore()
	s.hq.up()
	s.applyPolicy("after the restore", pc)
	s.hq.succeeds("shell", "pc", "--", "true")
	s.hq.prints("session ended", "audit")
	s.hq.succeeds("audit", "verify")
	awaitNoProblem(pc, "critical")
	awaitNoProblem(s.hq, "critical")
}
