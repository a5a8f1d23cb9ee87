package runner

import (
	"crypto/ed25519"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect/v2"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/internal/testing/needtest"
	"warren/mesh/identity"
)

const counts = "echo ran >>count"

func TestWhoMayHandOver(t *testing.T) {
	m := newMachine(t)
	m.want(m.ask(controller, request(m.sign(counts), 0)), denied, "only from its author's machine")
	m.want(m.ask(tomsNode, request(m.sign(counts), 0)), denied, "only from its author's machine")
	m.want(m.ask(annasNode, request(m.sign(counts, stored), 0)), denied, "only from a controller")
	m.want(m.ask(controller, &jobv1.SubmitRequest{}), denied, "")
	m.want(m.hand(m.sign(counts, stored), 5), denied, "no run with the number 5")

	j := m.sign(counts)
	forged := request(j, 0)
	forged.FollowProof = must(j.FollowProof(tom, ownKey.ID()))
	for caller, req := range map[identity.NodeID]*jobv1.SubmitRequest{{42}: request(j, 0), annasNode: forged} {
		if err := m.submitRun(from(t.Context(), caller), req, nil); connect.CodeOf(err) != connect.CodePermissionDenied {
			t.Errorf("from %s: %v", caller.Short(), err)
		}
	}
	if _, err := m.Withdraw(from(t.Context(), annasNode), &jobv1.WithdrawRequest{}); connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("withdrawn by a technician: %v", err)
	}
	m.stop()
	if len(m.notes) != 5 || m.notes[0].Kind != Refused || m.file("count") != "" {
		t.Errorf("notes: %+v", m.notes)
	}
}

// S-11: a manifest is used once, whatever becomes of the ledger's entry and the clock.
func TestAUsedManifestNeverRunsAgain(t *testing.T) {
	m := newMachine(t)
	began := m.clock()
	j := m.sign(counts, stored)
	m.hand(j, 0)
	m.end(j, 1)
	m.want(m.hand(m.sign("echo other >>count", stored, versionOf(j, 1)), 0), denied, "accepted before")

	m.reboot(200 * time.Hour)
	m.want(m.follow(m.sign("true")), done, "")
	m.mu.Lock()
	if err := m.ledger.rewriteFile(); err != nil || m.ledger.entries[j.ID] != nil {
		t.Errorf("not pruned: %v", err)
	}
	m.mu.Unlock()
	m.restart()
	m.at(began)
	m.want(m.hand(j, 0), skipped, "expired")
	m.at(began.Add(time.Second))
	m.want(m.follow(m.sign("true", func(d *job.Draft) { d.Manifest.Expires -= 1000_000 })), done, "")
	m.equal(m.file("count"), "ran\n")
}

func TestVersionsOnlyRise(t *testing.T) {
	m := newMachine(t)
	first := m.sign("echo 1 >>count", standing)
	second := m.sign("echo 2 >>count", stored, versionOf(first, 2))
	m.hand(second, 0)
	m.end(second, 1)
	m.reboot(200 * time.Hour)
	m.want(m.hand(first, 0), skipped, "version 2")
	third := m.sign("echo 3 >>count", stored, versionOf(first, 3))
	m.hand(third, 0)
	m.end(third, 1)
	m.equal(m.file("count"), "2\n3\n")
}

func TestNobodyTakesAnothersID(t *testing.T) {
	m := newMachine(t)
	j := m.sign("echo anna >>count", stored)
	for _, key := range []ed25519.PrivateKey{tom, adam} {
		theirs := must(draft(m.clock(), counts, stored, versionOf(j, 9)).Sign(key))
		req := request(theirs, 0)
		theirs.Id = j.GetId()
		req.Assignment.Manifest = must(identity.Sign(identity.TypeJob, theirs.Manifest, key))
		m.want(m.ask(controller, req), denied, "not one of its author's")
	}
	m.hand(j, 0)
	m.end(j, 1)
	m.equal(m.file("count"), "anna\n")
}

func TestANewVersionWaitsForTheOneThatRuns(t *testing.T) {
	m := newMachine(t)
	first := m.sign(untilGo+"echo 1 >>count", stored)
	second := m.sign("echo 2 >>count", stored, versionOf(first, 2))
	m.hand(first, 0)
	m.await("started")
	m.want(m.hand(second, 0), scheduled, "")
	m.restart()
	m.write("go", "")
	m.end(second, 1)
	m.equal(m.file("count"), "1\n2\n")
}

func TestACancelledManifestNeverRuns(t *testing.T) {
	m := newMachine(t)
	early, held := m.sign(counts), m.sign(counts, stored, terms(&jobv1.Terms{Schedule: &jobv1.Schedule{At: "2900-01-01T00:00"}}))
	m.want(m.hand(held, 0), scheduled, "")
	if err := m.cancelAs(tom, held); connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("cancelled by another technician: %v", err)
	}
	untouched := m.sign("true")
	for _, err := range []error{m.cancelAs(anna, early), m.cancelAs(adam, held), m.cancelAs(tom, untouched)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	m.reboot(time.Hour)
	m.want(m.hand(early, 0), cancelled, "")
	m.want(m.end(held, 1), cancelled, "")
	m.want(m.hand(held, 0), cancelled, "")
	m.want(m.follow(untouched), done, "")
	m.equal(m.file("count"), "")
}

func TestThirtyNewJobsAnHour(t *testing.T) {
	m := newMachine(t, func(r *Runner) { r.cfg.PerHour = DefaultPerHour })
	first := m.sign("true")
	m.follow(first)
	for range DefaultPerHour - 1 {
		m.want(m.follow(m.sign("true")), done, "")
	}
	m.restart()
	late := m.sign("true")
	m.want(m.follow(late), denied, "limit of 30 new jobs an hour; again later, or raise jobs-per-hour")
	m.want(m.follow(first), done, "")
	m.at(m.clock().Add(time.Hour))
	m.want(m.follow(late), done, "")
}

// S-11: controllers trigger a remediation no more often than it was signed for.
func TestARemediationCountsItsOwnLimit(t *testing.T) {
	m := newMachine(t)
	j := m.sign(`echo "$WARREN_ALERT_THING" >>count`, standing, terms(&jobv1.Terms{Trigger: &jobv1.Trigger{Alert: "ServiceFailed", Limit: 2, PeriodSeconds: 3600}}))
	fired := 0
	fire := func(run uint64, thing string) *jobv1.Result {
		req := request(j, run)
		req.Alert, req.Thing = "a1", thing
		m.ask(controller, req)
		fired++
		return m.end(j, fired)
	}
	m.equal(fire(100, "getty@tty1.service").GetAlert(), "a1")
	m.want(m.hand(j, 100), done, "")
	m.want(m.hand(j, 99), skipped, "past this run")
	m.want(fire(101, "-rf ../$(id)*\n"), done, "")
	m.reboot(time.Minute)
	m.want(fire(102, "x"), denied, "limit of 2 in 1h")
	m.at(m.clock().Add(-24 * time.Hour))
	m.want(fire(103, "x"), denied, "limit")
	m.at(m.clock().Add(61 * time.Minute))
	m.want(m.hand(j, 103), denied, "limit")
	m.want(fire(104, "/var"), done, "")
	m.equal(m.file("count"), "getty@tty1.service\n_rf___/__id___\n/var\n")
}

func TestNothingRunsOffTheRecord(t *testing.T) {
	m := newMachine(t)
	path := filepath.Join(m.cfg.Dir, "ledger")
	m.follow(m.sign("true"))
	m.mu.Lock()
	m.ledger.path = filepath.Join(path, "below a file")
	m.mu.Unlock()
	j := m.sign(counts)
	m.want(m.follow(j), failed, "warren shell web")
	m.equal(m.file("count"), "")
	m.mu.Lock()
	m.ledger.path = path
	m.mu.Unlock()
	m.want(m.follow(j), done, "")
}

// The state folder is a small noexec file system of the test's own.
func TestAFullOrReadOnlyDisk(t *testing.T) {
	needtest.Root(t)
	dir := t.TempDir()
	if err := syscall.Mount("test", dir, "tmpfs", syscall.MS_NOEXEC, "size=2m"); err != nil {
		t.Skip("this machine lets nobody mount:", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	m := newMachine(t, func(r *Runner) { r.cfg.Dir = dir })
	m.want(m.follow(m.sign("#!/bin/sh\ncat /dev/zero >"+dir+"/full")), failed, "exit code 1")
	m.equal(string(m.follow(m.sign("echo still")).GetStdout()), "still\n") // from the reserve

	big := strings.Repeat("#", job.MaxWork-1000)
	res := m.follow(m.sign(big))
	for i := 0; i < 5 && res.GetState() == done; i++ {
		res = m.follow(m.sign(big))
	}
	m.want(res, failed, "disk is full or read-only")
	if err := os.Remove(dir + "/full"); err != nil {
		t.Fatal(err)
	}
	m.want(m.follow(m.sign("true")), done, "")

	m.stop()
	if err := syscall.Mount("", dir, "", syscall.MS_REMOUNT|syscall.MS_RDONLY|syscall.MS_NOEXEC, ""); err != nil {
		t.Skip("another test's child has a file open:", err)
	}
	m.start()
	m.want(m.follow(m.sign(counts)), failed, "read-only file system); warren shell web")
}

func TestADamagedLedger(t *testing.T) {
	m := newMachine(t)
	used, unseen := m.sign(counts), m.sign("true")
	m.follow(used)
	m.stop()
	whole := m.file("runs/ledger")

	m.write("runs/ledger", whole+recordMagic+"\x01\x02\x03\x04\xff\x00\x00\x00torn")
	m.start()
	m.want(m.follow(used), done, "")
	m.want(m.follow(unseen), done, "")
	m.restart()
	m.want(m.follow(unseen), done, "")
	m.stop()

	for i, damaged := range []string{strings.ReplaceAll(whole, string(used.ID[:]), "sixteen other ch"), "what?"} {
		m.write("runs/ledger", damaged)
		m.start()
		m.want(m.follow(used), denied, "no longer knows")
		m.at(m.clock().Add(time.Second))
		m.want(m.follow(m.sign(fmt.Sprint("exit ", i+1))), failed, "exit code")
		m.stop()
	}
	m.equal(m.file("count"), "ran\n")
}

func TestTheLedgerStaysSmall(t *testing.T) {
	m := newMachine(t)
	for range 12 {
		j := m.sign(strings.Repeat("#", job.MaxWork-1000), stored)
		m.hand(j, 0)
		m.end(j, 1)
	}
	if n := len(m.file("runs/ledger")); n > rewriteSlack+4*job.MaxWork {
		t.Errorf("%d bytes", n)
	}
}
