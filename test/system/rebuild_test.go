//go:build linux

package system

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"warren/internal/testing/releasetest"
)

func heldBackups(o *daemon) []string {
	files, _ := filepath.Glob(filepath.Join(o.dir, "controller-backups", "*.age"))
	return files
}

func TestThreeControllersLeaveBackupsAndSealWithoutTheFirst(t *testing.T) {
	s := newRestoreScenario(t)
	key := s.takeRecoveryKey()
	others := s.grow(s.hq, "hq-2", "hq-3")
	web := s.join(s.hq, "web")
	anna := s.join(s.hq, "anna", "--role", "technician", "--admin")
	until(t, timeout, "members hold backups, and a controller knows that the key is gone", func() bool {
		_, err := os.Stat(filepath.Join(others[0].dir, "fleet", "recovery-key-location"))
		return err == nil && len(heldBackups(web)) > 0 && len(heldBackups(anna)) > 0
	})

	// ben's machine has never heard from the first controller.
	s.hq.crash()
	until(t, timeout, "the others lead", func() bool { return anna.run("invite").Code == 0 })
	ben := s.join(anna, "ben", "--role", "technician", "--admin")
	ben.succeeds("secrets", "add", "router", "--secret-file", s.file("password", "hunter2"))
	if list := read[[]struct{ Recovery string }](ben, "secrets"); list[0].Recovery != "sealed" {
		t.Errorf("without the first controller the secret is %+v", list)
	}

	for _, o := range others {
		o.crash()
	}
	for _, holder := range []*daemon{web, anna} {
		files := heldBackups(holder)
		if len(files) > 2 {
			t.Errorf("%s keeps %q", holder.name, files)
		}
		s.at("trial").says("will no longer be a controller", "restore", files[len(files)-1], "--recovery-key", key, "--dry-run")
	}
}

func TestTheRestoreOfAnOlderBackupIsNoticed(t *testing.T) {
	s := newRestoreScenario(t)
	key := s.takeRecoveryKey()
	web := s.join(s.hq, "web")
	until(t, timeout, "web holds a backup", func() bool { return len(heldBackups(web)) > 0 })
	older := filepath.Join(s.dir, "older.age")
	s.check(os.Link(heldBackups(web)[0], older))
	s.hq.succeeds("secrets", "add", "router", "--secret-file", s.file("password", "newer"))
	until(t, timeout, "web holds a newer one", func() bool { return len(heldBackups(web)) > 1 })

	s.hq.crash()
	s.check(os.RemoveAll(s.hq.dir))
	s.hq.must("restore", older, "--recovery-key", key, "--yes")
	s.hq.up()
	awaitProblem(s.hq, "newer-controller-backup")
}

// The backup is older than a replacement of the recovery key, so members do not believe its restore.
func TestARebuildFromAnOlderBackupWithAReplacedKey(t *testing.T) {
	s := newRestoreScenario(t)
	oldKey, newKey := s.takeRecoveryKey(), filepath.Join(s.dir, "new.txt")
	anna := s.join(s.hq, "anna", "--role", "technician", "--admin")
	web := s.join(s.hq, "web")
	until(t, timeout, "web holds a backup", func() bool { return len(heldBackups(web)) > 0 })
	older := filepath.Join(s.dir, "older.age")
	s.check(os.Link(heldBackups(web)[0], older))

	anna.succeeds("technicians", "replace-recovery-key", newKey, "--recovery-key", oldKey, "--yes")
	s.saveSecret(anna, "add", "router", "newer")
	anna.prints(`"holder"`, "continuity", "drill", "--recovery-key", newKey, "--json")
	s.hq.crash()
	s.check(os.RemoveAll(s.hq.dir))
	s.hq.must("restore", older, "--recovery-key", oldKey, "--yes")
	s.hq.up()
	awaitNoProblem(s.hq, awaitingMembers, "catching-up", "recovery-key-kept")
	awaitKeyRefused(s.hq, oldKey)

	s.hq.stop()
	s.hq.must("controllers", "recover", "--recovery-key", newKey, "--yes")
	s.hq.up()
	for _, member := range []*daemon{anna, web} {
		until(t, timeout, "the alarm ends on "+member.name, func() bool {
			r := member.run("status")
			return r.Code == 0 && !strings.Contains(r.Stdout, "critical")
		})
	}
	anna.succeeds("audit", "verify")
	anna.prints("newer", "secrets", "open", "router")
}

func TestAMemberOfFormat18BesideARebuiltController(t *testing.T) {
	s := newRestoreScenario(t)
	key := s.takeRecoveryKey()
	s.at("anna").exe = meshOf(t, releasetest.Previous).exe
	anna := s.join(s.hq, "anna", "--role", "technician", "--admin")

	// It changes a secret that is sealed to the recovery key, which then has to be sealed again.
	s.saveSecret(s.hq, "add", "router", "old")
	anna.prints("old", "secrets", "open", "router")
	s.saveSecret(anna, "set", "router", "new")
	s.hq.refused(3, "not sealed to the recovery key", "secrets", "open", "router", "--recovery-key", key)
	awaitProblem(s.hq, "secrets-unsealed")
	s.hq.must("secrets", "set", "router", "--recovery")
	awaitNoProblem(s.hq, "secrets-unsealed")

	// It would be the first choice as a holder, and is passed over.
	web := s.join(s.hq, "web", "--customer", "acme")
	until(t, timeout, "a customer's machine holds the backup", func() bool { return len(heldBackups(web)) > 0 })
	if len(heldBackups(anna)) > 0 {
		t.Error("the older member holds a backup")
	}

	// Without its answer there is no majority.
	s.hq.crash()
	anna.stop()
	files := heldBackups(web)
	s.check(os.RemoveAll(s.hq.dir))
	s.hq.says("on anna drops its newer secrets", "restore", files[len(files)-1], "--recovery-key", key, "--yes")
	s.hq.up()
	s.hq.refused(6, "controllers give-up", "backup", "--passphrase-file", s.file("pass", "correct horse"), filepath.Join(s.dir, "early.age"))
	s.hq.prints("it waits for anna", "status")
	anna.up()
	awaitNoProblem(s.hq, awaitingMembers, "catching-up")
	anna.prints("new", "secrets", "open", "router", "--reason", "after the rebuild")
	s.saveSecret(anna, "add", "wifi", "later")
	if got := anna.must("status"); strings.Contains(got, "two histories") {
		t.Errorf("the older member does not follow the restore: %s", got)
	}
}
