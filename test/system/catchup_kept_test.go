//go:build linux

package system

import (
	"path/filepath"
	"strings"
	"testing"

	"warren/test/harness"
)

// link is an invite that admits machines without approval.
type link struct{ ID, Link string }

func (s restoreScenario) newLink() link {
	return read[link](s.hq, "invite", "--no-approval", "--uses", "5", "--tag", "trusted")
}

func (s restoreScenario) joinBy(l link, name string) harness.Result {
	return s.at(name).run("join", l.Link, "--name", name, "--yes")
}

// awaitKeyRefused waits until a machine refuses a recovery key as replaced.
func awaitKeyRefused(o *daemon, key string) {
	o.mesh.t.Helper()
	until(o.mesh.t, timeout, o.name+" refuses "+filepath.Base(key), func() bool {
		return strings.Contains(o.run("technicians", "recover", "eve", "--recovery-key", key, "--dry-run").Stderr, "was replaced")
	})
}

func TestALateMemberKeepsItsNewerPolicyUntilAnAdminSignsAnother(t *testing.T) {
	s := newRestoreScenario(t)
	pc, bob := s.join(s.hq, "pc"), s.join(s.hq, "bob", "--role", "technician")
	s.applyPolicy("before the backup", pc, bob)
	bob.stop()
	s.backUp()
	s.hq.must("policy", "apply", s.file("policy", "// without bob\n"+`{"grants": [{"src": ["owner"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]}]}`), "--yes")
	pc.prints("without bob", "policy", "show")
	pc.stop()

	s.restore()
	s.goOnWithoutMembers()
	s.join(s.hq, "newcomer")
	bob.up()
	for range 2 { // the second time from its disk
		pc.up()
		pc.succeeds("device", "newcomer")
		s.hq.succeeds("shell", "pc", "--", "true")
		if r := bob.run("shell", "pc", "--", "true"); r.Code == 0 {
			t.Errorf("bob has his grant again: %v", r)
		}
		awaitProblem(s.hq, "policy-kept")
		pc.stop()
	}

	pc.up()
	s.applyPolicy("after the restore", pc)
	bob.succeeds("shell", "pc", "--", "true")
	awaitNoProblem(s.hq, "policy-kept")
	awaitNoProblem(pc, "policy-kept", "critical")
}

func TestAReplacedKeyAndARevokedInviteOutlastARestore(t *testing.T) {
	for name, restore := range map[string]func(s restoreScenario, pc *daemon){
		"that discards": func(s restoreScenario, pc *daemon) {
			s.restore("--discard-newer")
			s.hq.up()
			pc.up()
		},
		"that gives up": func(s restoreScenario, pc *daemon) {
			s.restore()
			s.goOnWithoutMembers()
			s.applyPolicy("on top of the backup")
			pc.up()
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newRestoreScenario(t)
			oldKey, newKey := s.takeRecoveryKey(), filepath.Join(s.dir, "new.txt")
			pc := s.join(s.hq, "pc")
			leaked := s.newLink()
			s.backUp()
			anna := s.join(s.hq, "anna", "--role", "technician", "--admin") // whom the backup does not know
			anna.succeeds("invites", "revoke", leaked.ID)
			s.hq.succeeds("technicians", "replace-recovery-key", newKey, "--recovery-key", oldKey, "--yes")
			s.applyPolicy("after the backup", pc)
			anna.stop()
			pc.stop()

			restore(s, pc)
			awaitProblem(s.hq, "invite-kept")
			awaitNoProblem(s.hq, awaitingMembers, "catching-up")
			pc.stop()
			s.hq.stop()
			s.hq.up()
			if r := s.joinBy(leaked, "intruder"); r.Code != 3 {
				t.Errorf("the revoked link works again: %v", r)
			}
			pc.up()
			s.hq.succeeds("invites", "revoke", leaked.ID)
			awaitNoProblem(s.hq, "invite-kept")

			newcomer := s.join(s.hq, "newcomer")
			for _, o := range []*daemon{s.hq, pc, newcomer} {
				awaitKeyRefused(o, oldKey)
			}
			newcomer.succeeds("technicians", "recover", "ben", "--recovery-key", newKey, "--yes")
			s.join(newcomer, "invited-by-ben")
			pc.succeeds("device", "invited-by-ben")
			s.hq.succeeds("audit", "verify")
			awaitNoProblem(s.hq, "recovery-key-kept")
		})
	}
}

func TestALateMemberRefusesWhatARevokedInviteHasAdmitted(t *testing.T) {
	s := newRestoreScenario(t)
	pc := s.join(s.hq, "pc")
	leaked := s.newLink()
	s.backUp()
	s.hq.must("invites", "revoke", leaked.ID)
	s.applyPolicy("after the backup", pc)
	pc.stop()

	s.restore()
	s.goOnWithoutMembers()
	if r := s.joinBy(leaked, "intruder"); r.Code != 0 {
		t.Fatal(r)
	}
	pc.up()
	s.hq.prints("lost the revocation of intruder", "status")
}

func TestAWithdrawnInviteOutlastsARestore(t *testing.T) {
	s := newRestoreScenario(t)
	bob := s.join(s.hq, "bob", "--role", "technician")
	withdrawn := read[link](bob, "invite")
	s.backUp()
	bob.must("invites", "revoke", withdrawn.ID)

	s.restore()
	s.hq.up()
	awaitNoProblem(s.hq, awaitingMembers, "catching-up")
	if r := s.at("intruder").run("join", withdrawn.Link, "--name", "intruder", "--yes", "--no-wait"); r.Code != 3 {
		t.Errorf("the withdrawn link works again: %v", r)
	}
}

func TestANameThatWasHandedOverAfterTheBackupStaysHandedOver(t *testing.T) {
	s := newRestoreScenario(t)
	s.join(s.hq, "pc", "--tag", "desk").stop()
	s.backUp()
	successor := s.join(s.hq, "pc-2")
	s.hq.must("approve", "pc-2", "--replaces", "pc", "--yes")
	type machine struct {
		ID      string
		Revoked bool
	}
	want := read[machine](s.hq, "device", "pc")
	successor.prints(want.ID, "--json", "device", "pc")

	s.restore()
	s.hq.up()
	s.applyPolicy("after the restore", successor)
	for _, o := range []*daemon{s.hq, successor} {
		if got := read[machine](o, "device", "pc"); got != want {
			t.Errorf("on %s, pc is %v, want %v", o.name, got, want)
		}
	}
	s.hq.prints("desk", "device", "pc")
	s.hq.succeeds("shell", "pc", "--", "true")
}
