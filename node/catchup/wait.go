package catchup

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/auditqueue"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
	"warren/node/problem"
)

// After a restore or a recovery, a controller takes no change until more than half of its members
// have answered, or until an admin or the recovery key gives up on them.

const (
	// offerTime is how long an older member gets to offer its revocations, which its position does
	// not show. It makes no offer if it has none.
	offerTime = time.Second

	giveUpCommand = "warren controllers give-up, as an admin or with --recovery-key FILE"
)

// otherMembers lists the machines that may hold what this controller has lost. Expired ones are
// among them, since their renewals may be lost too. So are those that a member's newer log has
// added, since that member may have missed what they have seen. c.mu must be held.
func (c *Collector) otherMembers() (ids []identity.NodeID) {
	log := c.cfg.View.Now().Log
	lostControllers := slices.Concat(c.rescue.Removed, c.rescue.Fenced)
	for d := range log.DevicesByID() {
		hasLeft := d.Gone() || d.Ended(log.Signed())
		runsWarren := d.Client == nil // otherwise it is a stock WireGuard client
		isLost := len(lostControllers) > 0 && slices.Contains(lostControllers, d.ID.String())
		if runsWarren && !hasLeft && !isLost && d.ID != c.cfg.Self {
			ids = append(ids, d.ID)
		}
	}
	return ids
}

// missingMembers returns the members that have not answered, and how many of them have to. If an
// admin has chosen one member's history, only that member counts. c.mu must be held.
func (c *Collector) missingMembers() (missing []identity.NodeID, needed int) {
	members := c.otherMembers()
	if chosen, err := identity.ParseNodeID(c.rescue.From); err == nil {
		members = slices.DeleteFunc([]identity.NodeID{chosen}, func(id identity.NodeID) bool { return id == c.cfg.Self })
	}
	if len(members) == 0 {
		return nil, 0
	}

	missing = slices.DeleteFunc(slices.Clone(members), func(id identity.NodeID) bool { return c.answered[id] })
	majority := len(members)/2 + 1
	return missing, max(0, majority-(len(members)-len(missing)))
}

// countAnswers notes the members that hold nothing new, and reports whether the wait is over. c.mu
// must be held.
func (c *Collector) countAnswers(localLog *trust.Log) (isOver bool) {
	expectsMore := len(c.tails) > 0
	for id, report := range c.members {
		switch {
		case c.answered[id]:
		case exceedsLog(report.position, localLog):
			expectsMore = expectsMore || report.attempts < maxAttempts
		case c.offered[id], report.position.GetFormat() < command.AlwaysOffersSince && time.Since(report.since) > offerTime:
			c.answered[id] = true
		}
	}

	_, needed := c.missingMembers()
	hasBegunEpoch := c.rescue.Floor != nil
	return hasBegunEpoch && (c.givenUp || needed == 0 && !expectsMore)
}

// advanceRescue ends the wait if it is over, and otherwise stores who has answered, since laptops
// that have answered may be off after a restart of this controller.
func (c *Collector) advanceRescue(ctx context.Context) {
	c.mu.Lock()
	isOver := c.countAnswers(c.ownLog())
	rescue := c.rescue
	if !isOver && len(c.answered) == len(rescue.Answered) {
		c.mu.Unlock()
		return
	}
	rescue.Answered = nil
	for id := range c.answered {
		rescue.Answered = append(rescue.Answered, id.String())
	}
	if isOver && !c.givenUp {
		rescue.Unheard = c.unheardTechnicians()
	}
	c.mu.Unlock()

	if isOver {
		_ = c.cfg.EnterRevocations(ctx) // the leader retries, and logs failures
		rescue.Pending = false
		rescue.Answered = nil
	}
	if err := c.saveRescue(rescue); err != nil {
		c.cfg.Log.Warn("progress of the restore was not stored", "err", err)
	}
}

// unheardTechnicians lists the machines that keep secrets on disk and have not connected. c.mu must be
// held.
func (c *Collector) unheardTechnicians() (ids []string) {
	log := c.cfg.View.Now().Log
	for _, id := range c.unconnectedMembers() {
		t, _ := log.TechnicianOfNode(id)
		if !c.answered[id] && t.Active(time.Now()) && t.NotAfter.IsZero() && !t.ServiceAccount {
			ids = append(ids, id.String())
		}
	}
	return ids
}

// Unheard returns the NodeIDs of the technicians' machines that have not connected since the restore,
// although the wait is over. They may hold newer secrets.
func (c *Collector) Unheard() (ids [][]byte) {
	log := c.cfg.View.Now().Log
	for _, text := range c.currentRescue().Unheard {
		id, _ := identity.ParseNodeID(text)
		d, _ := log.Device(id)
		if t, _ := log.TechnicianOfNode(id); t.Active(time.Now()) && !d.Gone() {
			ids = append(ids, id[:])
		}
	}
	return ids
}

// forgetUnheard takes the members that have connected off the stored list.
func (c *Collector) forgetUnheard() {
	c.mu.Lock()
	rescue := c.rescue
	rescue.Unheard = slices.DeleteFunc(slices.Clone(rescue.Unheard), func(text string) bool {
		id, _ := identity.ParseNodeID(text)
		return c.members[id] != nil
	})
	changed := len(rescue.Unheard) < len(c.rescue.Unheard)
	c.mu.Unlock()

	if changed {
		if err := c.saveRescue(rescue); err != nil {
			c.cfg.Log.Warn("progress of the restore was not stored", "err", err)
		}
	}
}

// Awaited says whom this controller waits for. It returns nil if enough members have answered.
func (c *Collector) Awaited() *warrenv1.AwaitedMembers {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.rescue.Pending || c.givenUp {
		return nil
	}
	missing, needed := c.missingMembers()
	if needed == 0 {
		return nil
	}

	awaited := &warrenv1.AwaitedMembers{Restored: c.rescue.Time.UnixMilli(), Needed: uint32(needed)}
	for _, id := range missing {
		awaited.Missing = append(awaited.Missing, id[:])
	}
	return awaited
}

// SignGiveUp signs the statement that ends a controller's wait.
func SignGiveUp(mesh identity.MeshID, awaited *warrenv1.AwaitedMembers, key ed25519.PrivateKey) (*warrenv1.Statement, error) {
	return identity.Sign(identity.TypeGiveUp, &warrenv1.GiveUp{Mesh: mesh[:], Restored: awaited.GetRestored()}, key)
}

// GiveUp ends the wait on a statement from SignGiveUp, and returns whom the controller was waiting
// for. With a nil statement it changes nothing.
func (c *Collector) GiveUp(ctx context.Context, statement *warrenv1.Statement) (*warrenv1.AwaitedMembers, error) {
	awaited := c.Awaited()
	if statement == nil || awaited == nil {
		return awaited, nil
	}

	var m warrenv1.GiveUp
	signers, err := identity.Open(statement, identity.TypeGiveUp, &m)
	log := c.cfg.View.Now().Log
	if mesh := log.Mesh(); err != nil || !bytes.Equal(m.GetMesh(), mesh[:]) || m.GetRestored() != awaited.GetRestored() {
		return nil, fault.New(fault.Invalid, "the statement is not about this restore").Try("again")
	}
	event := auditqueue.Event{
		Kind: warrenv1.NoteKind_NOTE_KIND_NOTED, From: c.cfg.Self, Verb: "restore", Time: time.Now(),
		Cause: fmt.Sprintf("gave up on %d of the members after a restore", len(awaited.GetMissing())),
	}
	_, _ = rand.Read(event.Session[:]) // never fails
	switch _, isAdmin, err := log.Inviter(signers[0], time.Now()); {
	case signers[0].Equal(log.RecoveryKey()):
		event.Cause += ", with the recovery key"
	case err == nil && isAdmin:
		event.Technician = signers[0]
	default:
		return nil, fault.New(fault.Denied, "the controller does not know the signer as an admin").Try("--recovery-key FILE, with the newest recovery key")
	}

	c.cfg.Note(event)
	c.mu.Lock()
	c.givenUp = true
	c.mu.Unlock()
	return awaited, c.Hold(ctx, command.Command{Kind: command.EntriesAppended})
}

// Awaited implements CatchUpService.
func (s offerService) Awaited(ctx context.Context, req *warrenv1.AwaitedRequest) (*warrenv1.AwaitedMembers, error) {
	peer, _ := peertls.PeerFrom(ctx)
	if d, isMember := s.cfg.View.Now().Log.Device(peer.ID); !isMember || d.Gone() {
		return nil, fault.New(fault.Denied, "node %s is not a member", peer.ID.Short())
	}

	awaited, err := s.GiveUp(ctx, req.GetGiveUp())
	if awaited == nil {
		awaited = &warrenv1.AwaitedMembers{}
	}
	return awaited, err
}

// MissingNames returns the sorted names of the members that have not answered, without those that
// log hides.
func MissingNames(awaited *warrenv1.AwaitedMembers, log trust.Shown) (names []string) {
	for _, raw := range awaited.GetMissing() {
		var id identity.NodeID
		copy(id[:], raw)
		if d, ok := log.Device(id); ok {
			names = append(names, d.Name)
		}
	}
	slices.Sort(names)
	return names
}

// AwaitedProblems says in warren status whom a restored controller waits for. awaited may be nil.
func AwaitedProblems(awaited *warrenv1.AwaitedMembers, log trust.Shown) []problem.Problem {
	if awaited.GetNeeded() == 0 {
		return nil
	}

	names := "other machines"
	if visible := MissingNames(awaited, log); len(visible) > 0 {
		names = fault.FirstNames(visible)
	}
	return []problem.Problem{{
		Code: problem.AwaitingMembers, Severity: problem.Critical, Args: []string{names, fmt.Sprint(awaited.GetNeeded())},
		Summary: fmt.Sprintf("the restored controller takes no change, join or renewal until %d more of its members have answered; it waits for %s", awaited.GetNeeded(), names),
		Hint:    "start them, and run warren controllers find HOST:PORT there if the controller has a new address; if they are lost, " + giveUpCommand,
	}}
}
