package catchup

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/auditqueue"
	"warren/consensus/store"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/internal/wake"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/statedir"
	"warren/node/view"
)

// The trust log is the signed history of the mesh's members. A controller that was restored from a
// backup, or whose disk was rolled back, has lost its end. Members still hold that end, called a
// tail, and anything that the controller appended without it would fork the log. So at every start
// the controller holds changes back for one round, in which it fetches tails from the members and
// adopts them if they agree. After a restore the rounds go on until most members have answered. A
// member's position is the length and the last hashes of its log.

const (
	// These are the times to wait for members at startup, unless all have connected sooner. After a
	// restore the wait is longer than a member's pause between two attempts. At any other start it
	// is shorter than the command timeout, proposer.Patience, so that it makes no command fail.
	waitAfterRescue = 20 * time.Second // after an admin's restore or recovery
	waitForFirst    = 8 * time.Second  // while no member has connected
	waitForOthers   = 2 * time.Second  // once a member has connected
	// roundTimeout bounds the time in which tails are fetched.
	roundTimeout = time.Minute
	// retryPause is the time between two attempts, and roundPause the time between two rounds.
	retryPause = 200 * time.Millisecond
	roundPause = 2 * time.Second

	// witnesses is how many members are asked even if they hold nothing that the others lack, and
	// how many are asked at once.
	witnesses = 4
	// maxAttempts bounds the unanswered requests to one member, and maxTails the tails in memory.
	maxAttempts = 5
	maxTails    = 32
)

// Config configures a Collector.
type Config struct {
	Self  identity.NodeID
	View  *view.Cache  // this machine's verified copy of the trust log
	Store *store.Store // this controller's Raft replica
	// Rescue is the record of the last restore or recovery, as it was when the node started.
	// SaveRescue stores a changed record.
	Rescue     statedir.Rescue
	SaveRescue func(statedir.Rescue) error
	// Ask fetches the part of a member's log that follows the position in req. member may be Self.
	Ask func(ctx context.Context, member identity.NodeID, req *warrenv1.NewerRequest) (*warrenv1.View, error)
	// EnterRevocations commits the revocations that only the View has. It is called before changes
	// are released.
	EnterRevocations func(context.Context) error
	// Note adds an event to the audit log.
	Note func(auditqueue.Event)
	Log  *slog.Logger
}

// Collector fetches and adopts tails for one controller. It is safe for concurrent use.
type Collector struct {
	cfg     Config
	started time.Time
	// loaded is closed once the replica has read its log.
	loaded chan struct{}
	// tailAvailable is raised when there may be a tail to fetch or adopt.
	tailAvailable wake.Signal
	// released is raised when a round has ended.
	released wake.Signal
	// A machine may also offer its tail unasked. These semaphores bound the offers that are read
	// at once, so that unknown machines cannot take the members' slots.
	memberSlots, strangerSlots chan struct{}

	mu       sync.Mutex
	rescue   statedir.Rescue // Pending until most members have answered after a restore
	starting bool            // the first round has not ended
	holding  bool            // changes are held back until the round ends
	// blocked, if set, is the error with which changes are refused until an admin has acted.
	blocked *fault.Error
	members map[identity.NodeID]*memberReport
	tails   []tail
	// answered has the machines that hold nothing which this controller has not looked at.
	answered map[identity.NodeID]bool
	// offered has the members that have sent their revocations.
	offered map[identity.NodeID]bool
	// givenUp says that an admin has chosen to go on without the other members.
	givenUp bool
	// refused has the reason for each member whose tail was not taken.
	refused map[identity.NodeID]error
	// rollbackRevealedBy is the member whose tail has shown a rollback that no admin has announced.
	rollbackRevealedBy identity.NodeID
}

// memberReport is the log position that a member has reported.
type memberReport struct {
	position *warrenv1.NewerRequest
	// since is when the member first reported.
	since time.Time
	// attempts counts the requests for its tail. It is maxAttempts once the member has answered.
	attempts int
}

// New returns a Collector, which holds changes back until Run has asked the members.
func New(cfg Config) *Collector {
	cfg.Log = cfg.Log.With("part", "catch-up")
	answered := map[identity.NodeID]bool{}
	for _, text := range cfg.Rescue.Answered {
		if id, err := identity.ParseNodeID(text); err == nil {
			answered[id] = true
		}
	}

	return &Collector{
		cfg: cfg, started: time.Now(), loaded: make(chan struct{}),
		memberSlots: make(chan struct{}, witnesses), strangerSlots: make(chan struct{}, witnesses),
		rescue: cfg.Rescue, starting: true, holding: true, answered: answered, offered: map[identity.NodeID]bool{},
		members: map[identity.NodeID]*memberReport{}, refused: map[identity.NodeID]error{},
	}
}

// Hear records the log position that a member reports.
func (c *Collector) Hear(member identity.NodeID, position *warrenv1.NewerRequest) {
	log := c.ownLog()
	ahead := log != nil && exceedsLog(position, log)

	c.mu.Lock()
	defer c.mu.Unlock()
	report := &memberReport{position: position, since: time.Now()}
	if earlier := c.members[member]; earlier != nil {
		report.since = earlier.since
	}
	c.members[member] = report
	if ahead || slices.Contains(c.rescue.Unheard, member.String()) {
		c.tailAvailable.Raise()
	}
	if !ahead {
		delete(c.refused, member)
	}
}

// Released returns a channel that is closed when the next round ends.
func (c *Collector) Released() <-chan struct{} { return c.released.Watch() }

// Run asks the members once at the start, and again whenever one of them holds more than this
// controller, until ctx ends.
func (c *Collector) Run(ctx context.Context) error {
	if !c.awaitReplica(ctx) {
		return nil
	}
	close(c.loaded)

	for {
		tailAvailable := c.tailAvailable.Watch()
		if c.mayAdopt() {
			c.beginEpoch(ctx)
			c.collectTails(ctx)
			c.resolveTails(ctx)
		}
		if ctx.Err() != nil {
			return nil
		}
		c.noteKept(c.cfg.Self, KeptReports(c.cfg.View.Now().Log))
		c.finishRound(ctx)
		c.forgetUnheard()

		if c.currentRescue().Pending {
			retry.Pause(ctx, offerTime/2)
			continue
		}
		retry.Pause(ctx, roundPause)
		select {
		case <-ctx.Done():
			return nil
		case <-tailAvailable:
		}
	}
}

// awaitReplica waits until the replica leads and has read its log, or another controller leads.
func (c *Collector) awaitReplica(ctx context.Context) bool {
	for ctx.Err() == nil {
		changed := c.cfg.Store.State().Watch()
		err := c.cfg.Store.Verify(ctx)
		if c.ownLog() != nil && (err == nil || errors.Is(err, store.ErrNotLeader)) {
			return true
		}
		retry.PauseOrWake(ctx, retryPause, changed)
	}
	return false
}

func (c *Collector) ownLog() *trust.Log { return c.cfg.Store.State().Log() }

func (c *Collector) isLeader() bool {
	leader, known := c.cfg.Store.Leader()
	return known && leader == c.cfg.Self
}

// isFollower reports whether this controller is one of several and is not the leader.
func (c *Collector) isFollower() bool {
	return !c.isLeader() && len(c.cfg.View.Now().Log.Controllers()) > 1
}

// mayAdopt reports whether this controller leads and may have lost changes. Several voters lose
// changes only if all of them were rolled back, so they stop looking soon after startup.
func (c *Collector) mayAdopt() bool {
	hasOtherVoters := slices.ContainsFunc(c.cfg.Store.Voters(), func(v store.Voter) bool { return v.Votes && v.Node != c.cfg.Self })

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.blocked != nil || !c.isLeader() {
		return false
	}
	return !hasOtherVoters || c.starting || time.Since(c.started) < roundTimeout
}

// collectTails fetches tails until no member has more and the other members have had time to
// connect.
func (c *Collector) collectTails(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()

	began := time.Now()
	// This machine's own copy is ahead if its recovered replica lagged behind the lost controllers.
	if position := c.cfg.View.Now().Request(); exceedsLog(position, c.ownLog()) {
		c.requestTail(ctx, c.cfg.Self, position)
	}

	for witnessesLeft := witnesses; ctx.Err() == nil; retry.Pause(ctx, retryPause) {
		waited := c.hasWaited(began)
		next := c.pickMembers(&witnessesLeft)
		if waited && len(next) == 0 {
			return
		}

		var asking sync.WaitGroup
		for member, position := range next {
			asking.Go(func() { c.requestTail(ctx, member, position) })
		}
		asking.Wait()
	}
}

// hasWaited reports whether the members have had enough time to connect since this controller
// started.
func (c *Collector) hasWaited(began time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	waited := time.Since(began)
	anyConnected := len(c.members)+len(c.tails) > 0
	switch {
	case !c.starting, c.givenUp:
		return true
	case c.rescue.Pending: // if the backup has no members, they may all have joined since
		return waited >= waitAfterRescue || anyConnected && c.allConnected()
	case anyConnected:
		return waited >= waitForOthers || c.allConnected()
	default: // a member that has never been up may have come up in the time that was lost
		return waited >= waitForFirst || len(c.unconnectedMembers()) == 0
	}
}

// allConnected reports whether every member that has ever been up has connected. c.mu must be held.
func (c *Collector) allConnected() bool {
	return !slices.ContainsFunc(c.unconnectedMembers(), func(id identity.NodeID) bool {
		_, wasUp := c.cfg.View.Facts().Endpoints(id) // a node announces its endpoints when it starts
		return wasUp
	})
}

// unconnectedMembers lists the other nodes that have not connected since the start. c.mu is held.
func (c *Collector) unconnectedMembers() []identity.NodeID {
	log := c.cfg.View.Now().Log
	return slices.DeleteFunc(c.otherMembers(), func(id identity.NodeID) bool {
		return c.members[id] != nil || log.Revoked(warrenv1.RevocationKind_REVOCATION_KIND_CONTROLLER, id[:])
	})
}

// pickMembers chooses the members to ask next: members that hold something new, and a few more as
// witnesses to compare against.
func (c *Collector) pickMembers(witnessesLeft *int) map[identity.NodeID]*warrenv1.NewerRequest {
	log := c.ownLog()
	c.mu.Lock()
	defer c.mu.Unlock()

	// After a restore a member may hold revocations and nothing else, which its position does not
	// show. One that connects after the first round offers them itself.
	needsWitnesses := c.starting && c.rescue.Pending || slices.ContainsFunc(c.tails, func(t tail) bool { return t.extends(log) })

	picked := map[identity.NodeID]*warrenv1.NewerRequest{}
	for member, report := range c.members {
		switch {
		case report.attempts >= maxAttempts || len(picked) == witnesses || c.hasTailOf(member):
			continue
		case c.isNew(report.position, log):
			// Always picked, without using up a witness.
		case needsWitnesses && *witnessesLeft > 0:
			*witnessesLeft--
		default:
			continue
		}
		report.attempts++
		picked[member] = report.position
	}
	return picked
}

// isNew reports whether a member's position is beyond both log and the fetched tails, and there is
// space for another tail. c.mu must be held.
func (c *Collector) isNew(position *warrenv1.NewerRequest, log *trust.Log) bool {
	return exceedsLog(position, log) && len(c.tails) < maxTails && !slices.ContainsFunc(c.tails, func(t tail) bool { return t.coversPosition(position) })
}

func (c *Collector) hasTailOf(member identity.NodeID) bool {
	return slices.ContainsFunc(c.tails, func(t tail) bool { return t.member == member })
}

// requestTail asks a member for its tail. The error is dropped, since a refusal is recorded for
// Problems, and an unanswered request is repeated.
func (c *Collector) requestTail(ctx context.Context, member identity.NodeID, position *warrenv1.NewerRequest) {
	_ = c.fetchAndRecordTail(member, position, func(req *warrenv1.NewerRequest) (*warrenv1.View, error) {
		part, err := c.cfg.Ask(ctx, member, req)
		c.noteKept(member, part.GetKept()) // the tail ends the wait for this member, whose offer may come later
		return part, err
	})
}

// fetchAndRecordTail fetches a machine's tail, and records either the tail or why it was refused.
func (c *Collector) fetchAndRecordTail(member identity.NodeID, position *warrenv1.NewerRequest, ask fetchPartFunc) error {
	base := c.cfg.Store.State().Snapshot()
	fetched, err := fetchTail(base, member, ask)
	if errors.Is(err, errUnanswered) {
		c.cfg.Log.Debug("member gave no log", "node", member.Short(), "err", err)
		return err
	}
	if err == nil {
		err = checkTail(fetched, position, base.Log())
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if report := c.members[member]; report != nil && (err != nil || fetched.extends(base.Log())) {
		report.attempts = maxAttempts // do not ask this member again
	}
	if _, known := base.Log().Device(member); known || err == nil {
		c.answered[member] = true
	}
	if err != nil {
		c.recordRefusal(member, err)
		return err
	}
	if !c.isChosen(fetched, base.Log()) {
		return errors.New("an admin has chosen another member's log")
	}

	delete(c.refused, member)
	if !c.hasTailOf(member) {
		c.tails = append(c.tails, fetched)
	}
	if fetched.extends(base.Log()) {
		c.holding = c.holding || !c.isDiscarded(fetched, base.Log())
		c.tailAvailable.Raise()
	}

	// A machine that joined within the discarded tail will never be a member here, so tell it.
	if _, known := base.Log().Device(member); !known && c.isDiscarded(fetched, base.Log()) {
		return errors.New("an admin has discarded what was newer than the backup")
	}
	return nil
}

// checkTail refuses a tail that verifies, but cannot be what this controller has lost.
func checkTail(t tail, position *warrenv1.NewerRequest, localLog *trust.Log) error {
	// The sender must be in its own log, as a machine that runs warren.
	if d, ok := t.log.Device(t.member); !ok || d.Client != nil {
		return errForked
	}
	// It has reported more entries, yet sent none that continue this controller's log.
	if t.log.Len() == localLog.Len() && position.GetEntries() > localLog.Len() {
		return errForked
	}
	return t.checkContinues(localLog)
}

// isChosen returns true unless an admin has chosen another member's tail. c.mu must be held.
func (c *Collector) isChosen(t tail, localLog *trust.Log) bool {
	choiceApplies := c.rescue.From != "" && (c.rescue.Pending || t.beginsBefore(localLog, c.rescue.Time))
	return !choiceApplies || t.member == c.cfg.Self || t.member.String() == c.rescue.From
}

// isDiscarded reports whether an admin has given up the tail with --discard-newer.
func (c *Collector) isDiscarded(t tail, localLog *trust.Log) bool {
	return c.cfg.Rescue.DiscardNewer && t.beginsBefore(localLog, c.cfg.Rescue.Time)
}

// recordRefusal records why a tail was not adopted. Anybody can offer a tail, so only refusals of
// members are recorded. c.mu must be held.
func (c *Collector) recordRefusal(member identity.NodeID, cause error) {
	if _, known := c.cfg.View.Now().Log.Device(member); !known {
		return
	}
	if c.refused[member] == nil {
		c.cfg.Log.Warn("log of a member was refused", "node", member.Short(), "err", cause)
	}
	c.refused[member] = cause
}
