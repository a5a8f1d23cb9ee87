//go:build linux

package system

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// saveSecret adds or sets a secret that anna and the owner can open.
func (s restoreScenario) saveSecret(o *daemon, verb, name, password string) {
	s.t.Helper()
	o.succeeds("secrets", verb, name, "--reader", "anna,owner", "--secret-file", s.file("password", password))
}

// awaitPassword asks for the list first, since only a few secrets may be opened in a minute.
func awaitPassword(o *daemon, name, password string) {
	t := o.mesh.t
	t.Helper()
	awaitNoProblem(o, "secrets-kept", awaitingMembers)
	o.prints(name, "secrets")
	if got := o.run("secrets", "open", name); strings.TrimSpace(got.Stdout) != password {
		t.Errorf("%s opens %s: %v, want %q", o.name, name, got, password)
	}
}

// changeCopiesAfterABackup leaves anna's laptop with the only copy of what is newer than the backup.
func (s restoreScenario) changeCopiesAfterABackup() (anna *daemon) {
	anna = s.join(s.hq, "anna", "--role", "technician", "--admin")
	s.saveSecret(anna, "add", "router", "old")
	s.saveSecret(anna, "add", "retired", "unused")
	anna.must("register", "set", "vendors", "name=Telecom", "note=old")
	anna.must("register", "set", "vendors", "name=Former")
	s.backUp()

	s.saveSecret(anna, "set", "router", "newer")
	s.saveSecret(anna, "set", "router", "newest")
	s.saveSecret(anna, "add", "disk-key", "only here")
	anna.must("secrets", "remove", "retired", "--yes")
	anna.must("register", "set", "vendors", "Telecom", "note=newer")
	anna.must("register", "set", "vendors", "name=Printers")
	anna.must("register", "remove", "vendors", "Former", "--yes")
	anna.stop()
	return anna
}

func TestTechniciansHandBackNewerSecretsAndRows(t *testing.T) {
	s := newRestoreScenario(t)
	anna := s.changeCopiesAfterABackup()

	s.restore()
	s.hq.up()
	awaitProblem(s.hq, awaitingMembers)
	s.hq.says("waits for members", "secrets", "open", "router")
	anna.up()
	s.hq.prints("disk-key", "secrets")
	s.hq.prints("Printers", "register", "list", "vendors")
	for _, o := range []*daemon{s.hq, anna} {
		awaitPassword(o, "router", "newest")
		awaitPassword(o, "disk-key", "only here")
		o.prints("newer", "register", "show", "vendors", "Telecom")
		if lists := o.must("secrets") + o.must("register", "list", "vendors"); strings.Contains(lists, "retired") || strings.Contains(lists, "Former") {
			t.Errorf("%s lists what was removed: %s", o.name, lists)
		}
		awaitNoProblem(o, "rows-kept", "register-copy")
	}

	// What was handed back can be changed and removed, and a restart keeps it.
	s.saveSecret(s.hq, "set", "router", "after the restore")
	s.hq.must("secrets", "remove", "disk-key", "--yes")
	s.hq.must("register", "set", "vendors", "Telecom", "note=after")
	s.hq.stop()
	s.hq.up()
	anna.prints("after", "register", "show", "vendors", "Telecom")
	awaitPassword(anna, "router", "after the restore")
	anna.refused(4, "no secret", "secrets", "open", "disk-key")
	s.hq.succeeds("audit", "verify")
}

func TestALateCopyUndoesNothingAndDropsNothing(t *testing.T) {
	s := newRestoreScenario(t)
	anna := s.changeCopiesAfterABackup()

	s.restore()
	s.goOnWithoutMembers()
	for _, password := range []string{"first", "second", "after the restore"} { // beyond anna's revision
		s.saveSecret(s.hq, "set", "router", password)
	}
	s.hq.must("register", "set", "vendors", "Telecom", "note=after")
	anna.up()
	s.hq.prints("disk-key", "secrets")
	s.hq.prints("Printers", "register", "list", "vendors")
	awaitPassword(s.hq, "router", "after the restore")
	anna.prints("after", "register", "show", "vendors", "Telecom")

	anna.stop()
	anna.up()
	anna.prints("newest", "secrets", "open", "router.lost")
	anna.must("secrets", "remove", "router.lost", "--yes")
	awaitPassword(anna, "router", "after the restore")

	awaitProblem(anna, "rows-kept")
	file := filepath.Join(anna.dir, "register", "lost.json")
	if lost := contents(t, file); !strings.Contains(lost, `"note": "newer"`) || strings.Contains(lost, "Printers") {
		t.Errorf("anna keeps %s", lost)
	}
	s.check(os.Remove(file))
	awaitNoProblem(anna, "rows-kept")
}

// anna's laptop is the minority that is away. It has a newer router, and the backup's wifi.
func TestAMachineThatIsAwayIsNamedUntilItHasComparedItsSecrets(t *testing.T) {
	s := newRestoreScenario(t)
	anna := s.join(s.hq, "anna", "--role", "technician", "--admin")
	s.join(s.hq, "left")
	s.join(s.hq, "right")
	s.saveSecret(anna, "add", "router", "old")
	s.saveSecret(anna, "add", "wifi", "unchanged")
	s.backUp()
	s.saveSecret(anna, "set", "router", "newer")
	anna.stop()

	s.restore()
	s.hq.up()
	awaitNoProblem(s.hq, awaitingMembers, "catching-up")
	s.hq.stop()
	s.hq.up()
	s.hq.prints("wifi", "secrets")
	s.hq.says("was restored: anna", "secrets", "open", "router")
	s.hq.refused(6, "was restored: anna", "secrets", "set", "router", "--note", "after the restore")
	for _, name := range []string{"router", "wifi"} {
		s.hq.says("was restored: anna", "secrets", "set", name, "--secret-file", s.file("password", "after the restore"))
	}

	anna.up()
	anna.prints("to be compared with router.lost", "secrets")
	anna.says("secrets open router.lost", "secrets", "open", "router")
	if list := anna.must("secrets"); strings.Contains(list, "wifi.lost") {
		t.Errorf("a version that the backup had is shown as lost: %s", list)
	}
	until(t, timeout, "the warning ends", func() bool { return !strings.Contains(s.hq.run("secrets").Stderr, "anna") })
}

func TestGoingBackOnPurposeDropsNewerSecretsAndRows(t *testing.T) {
	s := newRestoreScenario(t)
	anna := s.changeCopiesAfterABackup()

	s.restore("--discard-newer")
	s.hq.up()
	anna.up()
	anna.prints("retired", "secrets")
	anna.prints("Former", "register", "list", "vendors")
	awaitPassword(anna, "router", "old")
	anna.refused(4, "no secret", "secrets", "open", "disk-key")
	awaitNoProblem(anna, "rows-kept")
}

func TestACopyOutlastsARollbackThatNobodyHasAnnounced(t *testing.T) {
	s := newRestoreScenario(t)
	anna := s.join(s.hq, "anna", "--role", "technician", "--admin")
	rollBack := s.snapshotDisk()
	s.saveSecret(anna, "add", "disk-key", "only here")
	anna.stop()

	rollBack()
	s.hq.up()
	s.saveSecret(s.hq, "add", "first", "one")
	s.saveSecret(s.hq, "add", "second", "two")
	anna.up()
	anna.prints("second", "secrets")
	awaitProblem(anna, "secrets-kept")

	s.recoverController()
	awaitPassword(s.hq, "disk-key", "only here")
}

func TestATechnicianOfOneCustomerHandsBackOnlyWhatIsStillTheirs(t *testing.T) {
	s := newRestoreScenario(t)
	for _, code := range []string{"acme", "bolt"} {
		s.hq.succeeds("customers", "add", code, "--yes")
	}
	bob := s.join(s.hq, "bob", "--role", "technician")
	const policy = `{"customers": {"acme": {}, "bolt": {}}, "grants": [{"src": ["owner"], "dst": ["*"], "verbs": ["*"]},
		{"src": ["bob"], "dst": ["customer:acme"], "verbs": ["ping"], "register": "write"},
		{"src": ["bob"], "dst": ["customer:bolt"], "verbs": ["ping"], "register": "write"}]}`
	s.hq.must("policy", "apply", s.file("policy", policy), "--yes")
	s.backUp()
	for _, code := range []string{"acme", "bolt"} {
		bob.succeeds("secrets", "add", code+"-router", "--customer", code, "--secret-file", s.file("password", "of "+code))
		bob.must("register", "set", "vendors", "name=Vendor of "+code, "--customer", code)
	}
	bob.stop()

	s.restore()
	s.goOnWithoutMembers()
	s.hq.must("customers", "offboard", "bolt", "--out", filepath.Join(s.dir, "export"), "--yes")
	bob.up()
	s.hq.prints("acme-router", "secrets")
	s.hq.prints("Vendor of acme", "register", "list", "vendors")
	awaitNoProblem(bob, "secrets-kept", "rows-kept")
	for _, o := range []*daemon{s.hq, bob} {
		if lists := o.must("secrets") + o.must("register", "list", "vendors"); strings.Contains(lists, "bolt") {
			t.Errorf("%s has what was offboarded: %s", o.name, lists)
		}
	}
}
