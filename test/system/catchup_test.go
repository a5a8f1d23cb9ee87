//go:build linux

package system

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"warren/internal/testing/releasetest"
	"warren/internal/testing/waittest"
	"warren/test/harness"
)

// restoreScenario is a mesh whose only controller, hq, goes back in time.
type restoreScenario struct {
	*mesh
	hq *daemon
}

func newRestoreScenario(t *testing.T) restoreScenario {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	return restoreScenario{m, m.found()}
}

// policyFile lets every technician do everything, so that only a revocation keeps anybody out.
func (s restoreScenario) policyFile(comment string) string {
	return s.file("policy", "// "+comment+"\n"+`{"grants": [{"src": ["*"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]}]}`)
}

func (s restoreScenario) applyPolicy(comment string, readers ...*daemon) {
	s.t.Helper()
	s.hq.must("policy", "apply", s.policyFile(comment), "--yes")
	for _, o := range readers {
		o.prints(comment, "policy", "show")
	}
}

func (s restoreScenario) backUp() {
	_ = os.Remove(filepath.Join(s.dir, "mesh.age")) // there may be none yet
	s.hq.must("backup", "--passphrase-file", s.file("pass", "correct horse"), filepath.Join(s.dir, "mesh.age"))
}

// restore replaces hq by its backup without starting it, and returns what the command has said.
func (s restoreScenario) restore(flags ...string) string {
	s.t.Helper()
	s.hq.crash()
	if err := os.RemoveAll(s.hq.dir); err != nil {
		s.t.Fatal(err)
	}
	r := s.hq.run(append([]string{"restore", "--passphrase-file", filepath.Join(s.dir, "pass"), filepath.Join(s.dir, "mesh.age"), "--yes"}, flags...)...)
	if r.Code != 0 {
		s.t.Fatalf("restore: %v", r)
	}
	return r.Stderr
}

// snapshotDisk copies hq's folder, and returns a function that stops hq and puts the copy back.
func (s restoreScenario) snapshotDisk() (rollBack func()) {
	s.hq.stop()
	putBack := copyForRollback(s.hq)
	s.hq.up()
	return func() {
		s.hq.stop()
		putBack()
	}
}

func (s restoreScenario) recoverController(flags ...string) {
	s.hq.stop()
	s.hq.must(append([]string{"controllers", "recover", "--yes"}, flags...)...)
	s.hq.up()
}

// revokeBobAfterABackup has an admin whom the backup does not know revoke bob, whose laptop is off and never hears of it.
func (s restoreScenario) revokeBobAfterABackup(pc *daemon) (anna, bob *daemon) {
	bob = s.join(s.hq, "bob", "--role", "technician")
	s.applyPolicy("before the backup", pc)
	bob.succeeds("shell", "pc", "--", "true")
	bob.stop()
	s.backUp()

	anna = s.join(s.hq, "anna", "--role", "technician", "--admin")
	anna.succeeds("revoke", "bob", "--reason", "left", "--yes")
	s.hq.must("device", "set", "pc", "--tag", "+later", "--yes")
	s.applyPolicy("after the backup", pc, anna)
	return anna, bob
}

func hasRevokedBob(o *daemon) bool { return revokedByName(o)["bob"] }

func awaitTags(o *daemon, tags ...string) {
	o.mesh.t.Helper()
	until(o.mesh.t, timeout, fmt.Sprintf("%s has the tags %q", o.name, tags), func() bool {
		return slices.Equal(read[struct{ Tags []string }](o, "device", o.name).Tags, tags)
	})
}

func awaitProblem(o *daemon, code string) {
	o.mesh.t.Helper()
	o.untilNoComplaint([]string{"--json", "status"}, func(r harness.Result) string {
		if strings.Contains(r.Stdout, `"`+code+`"`) {
			return ""
		}
		return code + " is missing: " + r.Stdout
	})
}

func awaitNoProblem(o *daemon, codesOrSeverities ...string) {
	o.mesh.t.Helper()
	o.untilNoComplaint([]string{"--json", "status"}, func(r harness.Result) string {
		if slices.ContainsFunc(codesOrSeverities, func(word string) bool { return strings.Contains(r.Stdout, `"`+word+`"`) }) {
			return r.Stdout
		}
		return ""
	})
}

// The only member that is up runs the previous release.
func TestARestoredControllerCatchesUp(t *testing.T) {
	s := newRestoreScenario(t)
	s.at("pc").exe = meshOf(t, releasetest.Previous).exe
	pc := s.join(s.hq, "pc")
	anna, _ := s.revokeBobAfterABackup(pc)
	anna.stop()

	s.restore()
	s.hq.up()
	s.hq.prints("after the backup", "policy", "show")
	if !hasRevokedBob(s.hq) || !hasRevokedBob(pc) {
		t.Error("bob is a technician again")
	}

	// It has learnt of anna from pc, who alone is no majority.
	s.hq.prints("it waits for anna", "status")
	anna.up()
	awaitNoProblem(s.hq, awaitingMembers)
	s.applyPolicy("after the restore", pc)
	anna.succeeds("device", "set", "pc", "--tag", "+new", "--yes")
	awaitTags(pc, "later", "new")
	anna.succeeds("audit", "verify")
	awaitNoProblem(s.hq, "critical", "catching-up", "history-refused", "rolled-back")
}

func TestMachinesThatTheBackupLacksStayMembers(t *testing.T) {
	s := newRestoreScenario(t)
	s.backUp()
	second := s.grow(s.hq, "hq-2")[0]
	pc := s.join(s.hq, "pc")
	second.crash()

	s.restore()
	s.hq.up()
	s.applyPolicy("after the restore", pc)
	s.hq.succeeds("shell", "pc", "--", "true")

	awaitProblem(s.hq, "controllers-fenced")
	s.hq.must("controllers", "remove", "hq-2", "--yes")
	awaitNoProblem(s.hq, "critical", "controllers-fenced")
}

func TestGoingBackOnPurposeKeepsRevocations(t *testing.T) {
	s := newRestoreScenario(t)
	pc := s.join(s.hq, "pc", "--tag", "desk")
	anna, _ := s.revokeBobAfterABackup(pc)

	s.restore("--discard-newer")
	s.hq.up()
	pc.prints("before the backup", "policy", "show")
	awaitTags(pc, "desk")
	s.applyPolicy("after the restore", pc)
	if !hasRevokedBob(s.hq) || !hasRevokedBob(pc) {
		t.Error("bob is a technician again")
	}
	awaitProblem(anna, "not-recorded")

	awaitProblem(s.hq, "revocations-kept")
	s.hq.must("revoke", "bob", "--reason", "left", "--yes")
	awaitNoProblem(s.hq, "revocations-kept")
	awaitNoProblem(pc, "revocations-kept", "critical")
}

func TestAMemberThatReturnsLateKeepsItsRevocations(t *testing.T) {
	s := newRestoreScenario(t)
	pc := s.join(s.hq, "pc")
	anna, bob := s.revokeBobAfterABackup(pc)
	anna.stop()
	pc.stop()

	s.restore()
	s.goOnWithoutMembers()
	bob.up()
	s.applyPolicy("after the restore", bob)
	pc.up()
	pc.prints("after the restore", "policy", "show")
	if r := bob.run("shell", "pc", "--", "true"); r.Code == 0 || !hasRevokedBob(pc) {
		t.Errorf("pc has forgotten that bob was revoked: %v", r)
	}
	awaitProblem(s.hq, "revocations-kept")
}

func TestTagsAgreeAfterTheChangesHaveForked(t *testing.T) {
	s := newRestoreScenario(t)
	pc := s.join(s.hq, "pc", "--tag", "desk")
	s.backUp()
	s.hq.must("device", "set", "pc", "--tag", "+lost", "--yes")
	awaitTags(pc, "desk", "lost")
	pc.stop()

	s.restore()
	s.goOnWithoutMembers()
	s.hq.must("device", "set", "pc", "--tag", "-desk,+new", "--yes")
	pc.up()
	awaitTags(pc, "new")
	awaitNoProblem(pc, "changes-differ", "critical")
}

// rollBackBehind stops hq, and rolls it back behind a policy and an audit record that pc remembers.
func (s restoreScenario) rollBackBehind(pc *daemon) {
	s.hq.succeeds("ping", "pc")
	rollBack := s.snapshotDisk()
	records := read[struct{ Size uint64 }](s.hq, "audit", "verify").Size
	s.applyPolicy("after the snapshot", pc)
	until(s.t, timeout, "pc remembers an audit record that will be lost", func() bool { return vouched(s.t, pc) > records })
	rollBack()
}

func (s restoreScenario) recoverFromRollback(pc *daemon) {
	awaitProblem(s.hq, "rolled-back")
	s.recoverController()
	s.hq.succeeds("audit", "verify")
	awaitNoProblem(pc, "critical")
	awaitNoProblem(s.hq, "critical", "rolled-back")
}

func TestARolledBackControllerCatchesUp(t *testing.T) {
	s := newRestoreScenario(t)
	pc := s.join(s.hq, "pc")
	s.rollBackBehind(pc)

	s.hq.up()
	s.applyPolicy("after the rollback", pc)
	s.recoverFromRollback(pc)
}

func TestARolledBackControllerWaitsForAMemberThatItHasNeverSeen(t *testing.T) {
	s := newRestoreScenario(t)
	pc := s.at("pc")
	pc.must("join", read[struct{ Link string }](s.hq, "invite", "--no-approval").Link, "--name", "pc", "--yes")
	rollBack := s.snapshotDisk()
	pc.up()
	s.applyPolicy("after the snapshot", pc)
	pc.stop()
	rollBack()

	s.hq.up()
	s.hq.leads()
	pc.begin()
	s.applyPolicy("after the rollback", pc)
}

// A controller that hears of its lost checkpoint in time signs no second history, so pc is off at first.
func TestAMemberNoticesTheSecondHistoryOfARolledBackController(t *testing.T) {
	s := newRestoreScenario(t)
	pc := s.join(s.hq, "pc")
	s.rollBackBehind(pc)
	pc.stop()

	s.hq.up()
	s.hq.succeeds("audit", "verify")
	pc.up()
	awaitProblem(pc, "audit-contradicted")
	s.recoverFromRollback(pc)
}

func TestAnAdminChoosesBetweenTwoTails(t *testing.T) {
	s := newRestoreScenario(t)
	left, right := s.join(s.hq, "left"), s.join(s.hq, "right")
	s.hq.succeeds("ping", "right")
	s.backUp()
	rollBack := s.snapshotDisk()
	right.stop()
	s.applyPolicy("the left history", left)
	left.stop()
	rollBack()
	s.hq.up()
	right.up()
	s.applyPolicy("the right history", right)

	s.restore()
	left.up()
	s.hq.up()
	s.hq.refused(5, "controllers recover --from", "policy", "apply", s.policyFile("too early"), "--yes")
	if policy := s.hq.must("policy", "show"); strings.Contains(policy, " history") {
		t.Errorf("the controller has chosen by itself: %s", policy)
	}

	s.recoverController("--from", "left")
	s.hq.prints("the left history", "policy", "show")
	right.prints("the left history", "policy", "show")
	s.applyPolicy("after the choice", left, right)
	awaitNoProblem(s.hq, "critical", "history-refused")
}

// Each restore makes new tunnel keys, and a rollback brings older ones back.
func TestTunnelsComeBackAfterEachRestoreOfOneBackup(t *testing.T) {
	s := newRestoreScenario(t)
	s.join(s.hq, "pc")
	s.backUp()
	rollBack := s.snapshotDisk()
	for range 2 {
		s.restore()
		s.hq.up()
		s.hq.succeeds("shell", "pc", "--", "true")
	}

	rollBack()
	s.hq.up()
	s.recoverController()
	s.hq.succeeds("shell", "pc", "--", "true")
}
