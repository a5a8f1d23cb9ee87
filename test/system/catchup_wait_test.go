//go:build linux

package system

import (
	"path/filepath"
	"strings"
	"testing"
)

const awaitingMembers = "awaiting-members"

// goOnWithoutMembers starts the restored controller, and ends its wait.
func (s restoreScenario) goOnWithoutMembers() {
	s.t.Helper()
	s.hq.up()
	s.hq.succeeds("controllers", "give-up", "--yes")
}

func TestARestoredControllerWaitsForMostMembers(t *testing.T) {
	s := newRestoreScenario(t)
	anna := s.join(s.hq, "anna", "--role", "technician", "--admin")
	left, right := s.join(s.hq, "left"), s.join(s.hq, "right")
	stolen := s.join(s.hq, "stolen")
	link := read[struct{ Link string }](s.hq, "invite", "--no-approval").Link
	s.backUp()
	anna.stop()
	stolen.stop()
	s.hq.must("device", "set", "stolen", "--tag", "+later", "--yes")
	s.applyPolicy("after the backup", left, right)
	left.stop()
	right.stop()

	s.restore()
	s.hq.up()
	anna.up()
	anna.prints("left, right, stolen", "status")
	s.hq.refused(6, "controllers give-up", "policy", "apply", s.policyFile("too early"), "--yes")
	s.hq.refused(6, "controllers give-up", "invite")
	s.hq.refused(6, "controllers give-up", "backup", "--passphrase-file", s.file("pass", "correct horse"), filepath.Join(s.dir, "early.age"))
	anna.refused(6, "controllers give-up", "secrets", "add", "early", "--secret-file", s.file("password", "early"))
	anna.refused(6, "controllers give-up", "device", "set", "left", "--tag", "+early", "--yes")
	if r := s.at("newcomer").run("join", link, "--name", "newcomer", "--yes"); r.Code != 6 {
		t.Errorf("a machine joins while the controller waits: %v", r)
	}
	s.hq.must("revoke", "stolen", "--reason", "stolen", "--yes")

	// The controller goes on waiting after a restart, and remembers that anna has answered.
	anna.stop()
	s.hq.stop()
	s.hq.up()
	s.hq.prints("it waits for left, right", "status")
	left.up()
	awaitNoProblem(s.hq, awaitingMembers, "catching-up")
	s.hq.prints("after the backup", "policy", "show")
	s.applyPolicy("after the restore", left)
	if !read[struct{ Revoked bool }](left, "device", "stolen").Revoked {
		t.Error("the revocation during the wait was lost")
	}
}

func TestOnlyAnAdminOrTheRecoveryKeyGivesUpOnMembers(t *testing.T) {
	s := newRestoreScenario(t)
	key := s.takeRecoveryKey()
	bob := s.join(s.hq, "bob", "--role", "technician")
	s.join(s.hq, "pc").stop()
	s.backUp()

	s.restore()
	s.hq.up()
	awaitProblem(bob, awaitingMembers)
	bob.refused(3, "admin", "controllers", "give-up", "--yes")
	if said := s.hq.run("controllers", "give-up", "--dry-run").Stderr; !strings.Contains(said, "would go on without") {
		t.Errorf("a dry run says %q", said)
	}
	awaitProblem(s.hq, awaitingMembers)

	bob.says("goes on without", "controllers", "give-up", "--recovery-key", key, "--yes")
	s.applyPolicy("after the restore", bob)
	s.hq.prints("with the recovery key", "audit")
	awaitNoProblem(bob, awaitingMembers)
	s.hq.says("waits for nobody", "controllers", "give-up", "--yes")
}
