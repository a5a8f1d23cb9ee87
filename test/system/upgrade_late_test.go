//go:build linux

package system

import (
	"path/filepath"
	"runtime"
	"testing"

	"warren/fleet/update/updatetest"
	"warren/internal/testing/releasetest"
	"warren/internal/testing/restictest"
	"warren/internal/testing/waittest"
)

// A laptop of the previous release sleeps through an upgrade until its membership has expired. The next
// format waits for it, so that every step of an update from afar still works: the renewal, the news from
// the controller, the tunnel, a job, and a download from the controller.
func TestAMachineThatSleptThroughAnUpgradeCanBeUpdated(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	restictest.Program(t)
	const days = 420
	old := meshOf(t, releasetest.Previous).exe
	m := newMesh(t)
	m.at("hq").exe = old
	m.at("laptop").exe = old
	s := restoreScenario{m, m.found()}
	laptop := s.join(s.hq, "laptop")
	agree(t, s.hq, laptop)
	laptop.stop()
	s.hq.restartAs("")
	s.hq.succeeds("snapshots", "stores", "add", "main", "--on", "hq", "--dir", filepath.Join(s.dir, "store"))
	s.hq.succeeds("snapshots", "plans", "add", "files", "laptop", "--store", "main", "--path", s.file("letter", "dear"), "--every", leapDays)

	current := s.travel(days, s.hq)
	notice := []string{"policy", "apply", s.file("notice", noticePolicy), "--yes"}
	awaitProblem(s.hq, "members-expired")
	s.hq.leads()
	s.hq.refused(6, "approve laptop, whose membership has expired", notice...)

	laptop.exe = s.shiftedProgram(old, days*oneDay)
	laptop.up()
	s.hq.succeeds("approve", "laptop", "--yes")
	s.applyPolicy("after the renewal", laptop)
	s.hq.succeeds("shell", "laptop", "--", "true")
	s.hq.succeeds("snapshots", "take", "laptop") // it downloads restic in the way in which it would download a package
	s.hq.deliversUpdate("laptop")
	s.hq.refused(6, "upgrade laptop", notice...)

	laptop.restartAs(current)
	s.hq.succeeds(notice...)
	s.hq.succeeds("shell", "laptop", "--", "true")

	laptop.restartAs(s.shiftedProgram(old, days*oneDay))
	awaitProblem(s.hq, "locked-out")
}

// outdatedRelease is the release before the previous one.
const outdatedRelease = "f34fbf473a598436490048cbe43ed943f0d58eb6"

func TestAnOutdatedMemberIsNamedAndGetsRevocations(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	outdated := meshOf(t, outdatedRelease).exe
	u := meshOf(t, releasetest.Previous)
	previous := u.exe
	u.hq = u.found()
	u.at("till").exe = outdated
	till := u.join(u.hq, "till")
	u.join(u.hq, "thief", "--role", "technician").stop()
	agree(t, u.hq, till)
	u.hq.restartAs(u.now)

	u.hq.prints("069cf475 or later, but till runs an older one", "status")
	u.hq.prints("update till to 069cf475 first", "status")
	serviceAccount := []string{"invite", "--role", "technician", "--service-account"}
	u.hq.leads()
	u.hq.refused(6, "once every machine has warren 069cf475 or later", serviceAccount...)
	u.hq.refused(6, "update till -- FILE", "update", "true", "--yes", "--", u.fakePackage())
	u.hq.deliversUpdate("till")
	u.at("late").exe = outdated
	u.at("late").refused(5, "too old", "join", read[madeInvite](u.hq, "invite").Link, "--yes", "--no-wait")

	till.restartAs(previous)
	awaitNoProblem(u.hq, "older-members")

	t.Log("It misses an entry and a revocation, and goes back to the release that cannot read the entry.")
	till.stop()
	u.exe = u.now
	u.hq.succeeds(serviceAccount...)
	u.join(u.hq, "bot", serviceAccount[1:]...).stop()
	u.hq.must("revoke", "thief", "--reason", "stolen", "--yes")
	till.exe = outdated
	till.up()
	until(t, timeout, "till knows of the revocation", func() bool { return read[struct{ Revoked bool }](till, "device", "thief").Revoked })
	till.refused(4, "bot", "device", "bot")
	awaitProblem(u.hq, "older-members")
}

func (m *mesh) fakePackage() string {
	return m.file("warren.deb", string(updatetest.Deb("9.0.0", runtime.GOARCH, "program")))
}

// deliversUpdate wants a machine to verify an update and to answer it. It is no service, so it refuses.
func (o *daemon) deliversUpdate(device string) {
	o.mesh.t.Helper()
	o.succeeds("update", device, "--name", "update", "--yes", "--", o.mesh.fakePackage())
	o.prints("does not run as the systemd service", "job", "show", "update")
}
