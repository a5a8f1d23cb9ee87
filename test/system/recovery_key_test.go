//go:build linux

package system

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"warren/internal/testing/releasetest"
)

// takeRecoveryKey moves the key off hq, as its founder is told to.
func (s restoreScenario) takeRecoveryKey() string {
	path := filepath.Join(s.dir, "recovery.txt")
	if err := os.Rename(filepath.Join(s.hq.dir, "recovery.txt"), path); err != nil {
		s.t.Fatal(err)
	}
	return path
}

// says runs a command that has to work and to say these words on standard error.
func (o *daemon) says(words string, args ...string) {
	o.mesh.t.Helper()
	if r := o.run(args...); r.Code != 0 || !strings.Contains(r.Stderr, words) {
		o.mesh.t.Fatalf("%s: warren %s: %v\nwant %q", o.name, strings.Join(args, " "), r, words)
	}
}

func TestTheRecoveryKeyReplacesAStolenAdmin(t *testing.T) {
	s := newRestoreScenario(t)
	key := s.takeRecoveryKey()
	s.at("pc").exe = meshOf(t, releasetest.Previous).exe
	pc := s.join(s.hq, "pc")
	spare := s.join(s.hq, "spare")
	thief := s.join(s.hq, "anna", "--role", "technician", "--admin")
	thief.succeeds("device", "set", "pc", "--tag", "+stolen", "--yes")
	awaitTags(pc, "stolen")

	other := s.at("other")
	other.must("init", "--name", "other")
	spare.refused(3, "another mesh's", "technicians", "recover", "anna", "--recovery-key", filepath.Join(other.dir, "recovery.txt"), "--yes")
	spare.refused(5, "--revoke anna", "technicians", "recover", "anna", "--recovery-key", key, "--yes")
	s.hq.refused(5, "owner works from this machine", "technicians", "recover", "ben", "--recovery-key", key, "--yes")
	spare.says("changes to pc stay in force", "technicians", "recover", "anna", "--recovery-key", key, "--revoke", "anna", "--dry-run")
	spare.says("works from, stays in the mesh", "technicians", "recover", "anna", "--recovery-key", key, "--revoke", "anna", "--keep-machine", "--dry-run")
	spare.says("works from, is revoked too", "technicians", "recover", "anna", "--recovery-key", key, "--revoke", "anna", "--dry-run")
	spare.says("because it is a controller", "technicians", "recover", "ben", "--recovery-key", key, "--revoke", "owner", "--dry-run")
	thief.must("invite")

	spare.says("These stay admins: owner.", "technicians", "recover", "anna", "--recovery-key", key, "--revoke", "Anna", "--yes")
	spare.succeeds("shell", "pc", "--", "true")
	until(t, timeout, "the thief is refused", func() bool { return thief.refuses("shell", "pc", "--", "true") })
	spare.prints(`"revoked": true`, "devices", "--json")
	awaitProblem(s.hq, "admin-recovered")
	awaitNoProblem(s.join(spare, "newcomer"), "changes-differ")
	spare.succeeds("audit", "verify")
}

func TestAThiefsWorkIsNotTakenOverWithANamesakes(t *testing.T) {
	s := newRestoreScenario(t)
	appoint := []string{"technicians", "recover", "owner", "--recovery-key", s.takeRecoveryKey(), "--yes"}
	signWork := func(name string) {
		s.hq.succeeds("job", "create", "hq", "--name", name, "--every", leapDays, "--yes", "--", "true")
		s.hq.succeeds("sources", "add", "tcp", name, "127.0.0.1:1", "--poller", "hq")
	}
	signWork("stolen")
	s.hq.succeeds("secrets", "add", "router", "--secret-file", s.file("password", "hunter2"))

	afterTheft := s.hq.run(append(appoint, "--revoke", "owner")...)
	advice := regexp.MustCompile(`technicians remove \w+ --take-over`).FindString(afterTheft.Stderr)
	if advice == "" || !strings.Contains(afterTheft.Stderr, "only the recovery key opens these secrets: router") {
		t.Fatalf("the work and the secrets of the stolen key are not named: %v", afterTheft)
	}
	signWork("honest")

	generations, _ := filepath.Glob(filepath.Join(s.hq.dir, "technician.key*"))
	for _, file := range generations {
		if err := os.WriteFile(file, []byte("damaged"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s.hq.refused(5, "cannot be read", appoint...)
	for _, file := range generations {
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
	}

	checkTakesOver := func(name string, args ...string) {
		t.Helper()
		r := s.hq.run(args...)
		taken := regexp.MustCompile(`Took over .*`).FindAllString(r.Stderr, -1)
		if !slices.Equal(taken, []string{"Took over job " + name + ".", "Took over source " + name + "."}) {
			t.Fatalf("want the job and the source %s, and nothing else: %v", name, r)
		}
	}
	checkTakesOver("honest", appoint...)
	s.hq.says("router", strings.Fields(advice+" --dry-run")...)
	checkTakesOver("stolen", strings.Fields(advice+" --yes")...)
}

func TestABackupFromBeforeTheRecoveryKeyWasReplaced(t *testing.T) {
	s := newRestoreScenario(t)
	oldKey, newKey := s.takeRecoveryKey(), filepath.Join(s.dir, "new.txt")
	pc := s.join(s.hq, "pc")
	s.backUp()
	s.hq.refused(2, "state folder", "technicians", "replace-recovery-key", filepath.Join(s.hq.dir, "new.txt"), "--recovery-key", oldKey, "--yes")
	s.hq.must("technicians", "replace-recovery-key", newKey, "--recovery-key", oldKey, "--yes")
	s.applyPolicy("after the replacement", pc)

	s.restore("--recovery-key", oldKey)
	s.hq.up()
	s.hq.refused(3, "was replaced", "technicians", "recover", "anna", "--recovery-key", oldKey, "--revoke", "owner", "--dry-run")

	s.hq.stop()
	s.hq.must("controllers", "recover", "--recovery-key", newKey, "--yes")
	s.hq.up()
	s.applyPolicy("after the restore", pc)
	awaitNoProblem(pc, "critical")
}

func TestADefaultMeshSurvivesItsOnlyController(t *testing.T) {
	s := newRestoreScenario(t)
	key := s.takeRecoveryKey()
	nas := s.join(s.hq, "nas")
	store := filepath.Join(s.dir, "store")
	s.hq.succeeds("snapshots", "stores", "add", "main", "--on", "nas", "--dir", store)
	s.hq.succeeds("continuity", "drill")
	s.hq.says("technicians recover", "continuity", "drill")
	s.hq.prints("no_surviving_admin", "--json", "continuity")

	s.hq.crash()
	copies, _ := filepath.Glob(filepath.Join(store, "controllers", "*.age"))
	if err := os.RemoveAll(s.hq.dir); err != nil || len(copies) == 0 {
		t.Fatalf("%d copies: %v", len(copies), err)
	}
	s.hq.says("no admin's key survives", "restore", copies[len(copies)-1], "--recovery-key", key, "--yes")
	nas.stop()
	s.hq.up()
	awaitProblem(s.hq, "technician-key-lost")
	awaitNoProblem(s.hq, "admin-on-controller")
	s.hq.says("no other member is online", "technicians", "recover", "owner", "--recovery-key", key, "--dry-run")
	nas.up()
	s.hq.refused(3, "technicians recover", "invite")

	s.hq.says("Took over", "technicians", "recover", "owner", "--recovery-key", key, "--yes")
	s.hq.succeeds("shell", "nas", "--", "true")
	s.hq.succeeds("snapshots", "plans", "add", "files", "hq", "--store", "main", "--path", key, "--every", leapDays)
	s.hq.succeeds("snapshots", "take", "hq")
	awaitNoProblem(s.hq, "critical", "technician-key-lost", "part-failed")

	s.hq.must("technicians", "recover", "ben", "--recovery-key", key, "--revoke", "owner", "--yes")
	awaitProblem(s.hq, "part-failed") // the only store has stopped, so the controller has no backups
}

func TestTheRecoveryKeyIsReplaced(t *testing.T) {
	s := newRestoreScenario(t)
	oldKey, newKey := s.takeRecoveryKey(), filepath.Join(s.dir, "new.txt")
	s.at("pc").exe = meshOf(t, releasetest.Previous).exe
	pc := s.join(s.hq, "pc")
	replace := []string{"technicians", "replace-recovery-key", newKey, "--recovery-key", oldKey, "--yes"}
	s.hq.succeeds(append(replace, "--dry-run")...)
	s.hq.says("Older backups still open with the old key", replace...)
	s.applyPolicy("after the replacement", pc)

	pc.refused(3, "was replaced", "technicians", "recover", "anna", "--recovery-key", oldKey, "--yes")
	pc.says("was replaced", "snapshots", "key", filepath.Join(s.dir, "age.txt"), "--recovery-key", oldKey)
	pc.must("technicians", "recover", "anna", "--recovery-key", newKey, "--yes")
	s.join(pc, "newcomer")
	pc.succeeds("audit", "verify")
	pc.prints("recovery key replaced", "audit")
}

func TestNewcomersGetTheChangesOfARemovedAdmin(t *testing.T) {
	for name, remove := range map[string]func(hq, anna *daemon){
		"by another": func(_, anna *daemon) { anna.must("technicians", "remove", "owner", "--take-over", "--yes") },
		"by himself": func(hq, anna *daemon) {
			hq.must("revoke", "owner", "--reason", "left", "--yes")
			awaitProblem(anna, "changes-unvouched")
			anna.must("technicians", "remove", "owner", "--yes")
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newRestoreScenario(t)
			anna := s.join(s.hq, "anna", "--role", "technician", "--admin")
			s.hq.must("device", "set", "anna", "--tag", "+by-owner", "--yes")
			awaitTags(anna, "by-owner")
			remove(s.hq, anna)

			ben := s.join(anna, "ben", "--role", "technician", "--admin")
			ben.prints("by-owner", "device", "anna")
			ben.succeeds("device", "set", "anna", "--tag", "+by-ben", "--yes")
			if status := s.hq.run("status"); strings.Contains(status.String(), " leave") {
				t.Errorf("the only controller is advised to leave: %v", status)
			}
		})
	}
}
