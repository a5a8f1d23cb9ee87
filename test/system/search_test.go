//go:build linux

package system

import (
	"fmt"
	"testing"

	"warren/internal/testing/porttest"
)

// replaceController makes a new machine the only controller, and anna an admin.
func (s restoreScenario) replaceController() (anna, successor *daemon) {
	anna = s.join(s.hq, "anna", "--role", "technician", "--admin")
	successor = s.grow(s.hq, "hq-2")[0]
	anna.prints("hq-2", "controllers")
	anna.says("may know only hq: pc", "controllers", "remove", "hq", "--yes")
	s.hq.stop()
	return anna, successor
}

func TestAnAbsentMachineFollowsTheSuccessorAndNoStranger(t *testing.T) {
	s := newRestoreScenario(t)
	pc := s.join(s.hq, "pc")
	pc.stop()
	anna, successor := s.replaceController()
	anna.stop() // or pc would hear of the successor from a peer
	successor.stop()

	stranger := s.at("stranger")
	stranger.port = s.hq.port
	stranger.must("init", "--name", "other")
	stranger.up()
	pc.port = porttest.Port(t)
	pc.up()
	awaitProblem(pc, "stranger-at-address")
	if known := pc.controllers(); len(known) != 1 {
		t.Errorf("the stranger has changed the controllers: %v", known)
	}
	stranger.stop()

	successor.port = s.hq.port
	successor.up()
	pc.prints("hq-2", "controllers")
	awaitNoProblem(pc, "critical", "stranger-at-address")
	anna.up() // she knows the successor, but not at this address
	anna.succeeds("device", "set", "pc", "--tag", "+found", "--yes")
	anna.succeeds("shell", "pc", "--", "true")
}

func TestANewLinkGivesAMemberTheNewAddress(t *testing.T) {
	s := newRestoreScenario(t)
	pc := s.join(s.hq, "pc")
	newLink := func() string { return read[struct{ Link string }](s.hq, "invite").Link }
	pc.refused(5, "already in mesh", "join", newLink(), "--yes")
	pc.must("join", newLink(), "--unattended")

	for _, o := range []*daemon{pc, s.hq} { // so that neither finds the other, as behind NAT
		o.stop()
		o.port = porttest.Port(t)
	}
	s.hq.up()
	s.hq.leads()
	link := newLink()
	s.hq.stop()
	pc.up()
	pc.refused(5, "no address was added", "join", link, "--yes")

	s.hq.up()
	pc.says("A verified controller answers", "join", link, "--yes")
	s.applyPolicy("from the new address", pc)
	s.hq.succeeds("shell", "pc", "--", "true")
	s.at("next").must("join", link, "--name", "next", "--yes", "--no-wait") // the link is still unused
}

func TestMembersFindAControllerThatWasRestoredElsewhere(t *testing.T) {
	s := newRestoreScenario(t)
	s.backUp()
	pc := s.join(s.hq, "pc")
	s.applyPolicy("after the backup", pc)
	s.restore()
	s.hq.port = porttest.Port(t)
	address := fmt.Sprintf("127.0.0.1:%d", s.hq.port)
	pc.refused(6, "no controller answers", "controllers", "find", address)

	s.hq.up()
	pc.succeeds("controllers", "find", address)
	s.hq.prints("after the backup", "policy", "show")
	s.hq.succeeds("shell", "pc", "--", "true")
}

func TestARemovedControllerIsAStranger(t *testing.T) {
	s := newRestoreScenario(t)
	s.join(s.hq, "pc").stop()
	rollBack := s.snapshotDisk()
	anna, successor := s.replaceController()
	anna.stop() // so that nobody tells the old copy of its removal
	successor.stop()

	s.hq.up()
	rollBack()
	s.hq.up()
	anna.refused(3, "no controller of this mesh", "controllers", "find", fmt.Sprintf("127.0.0.1:%d", s.hq.port))
}

func TestAControllerOfAForkedLogIsAStranger(t *testing.T) {
	s := newRestoreScenario(t)
	pc := s.join(s.hq, "pc")
	s.backUp()
	s.join(s.hq, "later").stop()
	s.applyPolicy("after the backup", pc)
	pc.stop()

	s.restore("--discard-newer")
	s.goOnWithoutMembers()
	forked := s.grow(s.hq, "hq-2")[0]
	agree(t, s.hq, forked)
	pc.refused(3, "has not shown a log that continues", "controllers", "find", fmt.Sprintf("127.0.0.1:%d", forked.port))
}
