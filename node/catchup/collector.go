package catchup

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/store"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/internal/wake"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/statedir"
	"warren/node/view"
)

const (
	// These are the waits at a start, unless all members have connected sooner. After a restore the
	// wait is longer than a member's pause between two attempts. At any other start it is shorter
	// than proposer.Patience, so that no command fails over it.
	waitAfterRescue = 20 * time.Second
	waitForFirst    = 8 * time.Second
	waitForOthers   = 2 * time.Second
	// longestRound bounds the time in which tails are fetched.
	longestRound = time.Minute
	// pause is the time between two attempts, and roundPause that between two rounds.
	pause      = 200 * time.Millisecond
	roundPause = 2 * time.Second

	// witnesses is how many members are asked even if they hold nothing that the others lack, and
	// how many are asked at once.
	witnesses = 4
	// maxAttempts bounds the unanswered requests to one member, and maxTails the tails in memory.
	maxAttempts = 5
	maxTails    = 32
)

// Config of a Collector.
type Config struct {
	Self  identity.NodeID
	View  *view.Cache
	Store *store.Store
	// Rescue is the one that the node has started with, and SaveRescue stores a changed one.
	Rescue     statedir.Rescue
	SaveRescue func(statedir.Rescue) error
	// Ask calls NewsService.Newer on a member, which may be Self.
	Ask func(ctx context.Context, member identity.NodeID, req *warrenv1.NewerRequest) (*warrenv1.View, error)
	// EnterRevocations orders those that only the View has. It is called before changes are released.
	EnterRevocations func(context.Context) error
	Log              *slog.Logger
}

// Collector fetches and adopts the tails for one controller. It is safe for concurrent use.
type Collector struct {
	cfg     Config
	started time.Time
	// loaded is closed once the replica has read its log.
	loaded chan struct{}
	// news is raised when there may be a tail to fetch or adopt, and released when a round has ended.
	news, released wake.Signal
	// These bound the offers that are read at once. Strangers cannot take the members' slots.
	memberSlots, strangerSlots chan struct{}

	mu       sync.Mutex
	rescue   statedir.Rescue
	starting bool // the first round has not ended
	holding  bool
	// blocked refuses changes until an admin has acted.
	blocked *fault.Error
	members map[identity.NodeID]*claim
	tails   []tail
	// refused has the reason for each member whose tail was not taken.
	refused map[identity.NodeID]error
	// rolledBackBy is the member whose tail has shown a rollback that no admin has announced.
	rolledBackBy identity.NodeID
}

// claim is what a member says that it holds.
type claim struct {
	held *warrenv1.NewerRequest
	// attempts counts the requests for its tail. It is maxAttempts once the member has answered.
	attempts int
}

// New holds changes back until Run has asked the members.
func New(cfg Config) *Collector {
	cfg.Log = cfg.Log.With("part", "catch-up")
	return &Collector{
		cfg: cfg, started: time.Now(), loaded: make(chan struct{}),
		memberSlots: make(chan struct{}, witnesses), strangerSlots: make(chan struct{}, witnesses),
		rescue: cfg.Rescue, starting: true, holding: true,
		members: map[identity.NodeID]*claim{}, refused: map[identity.NodeID]error{},
	}
}

// Hear notes how much a member says that it holds.
func (c *Collector) Hear(member identity.NodeID, held *warrenv1.NewerRequest) {
	log := c.ownLog()
	ahead := log != nil && exceedsLog(held, log)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.members[member] = &claim{held: held}
	if ahead {
		c.news.Raise()
	} else {
		delete(c.refused, member)
	}
}

// Holding tells that the trust log must not change now.
func (c *Collector) Holding() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.holding || c.blocked != nil
}

// Hold returns nil once this controller may order a command of that kind.
func (c *Collector) Hold(ctx context.Context, kind command.Kind) error {
	for {
		released := c.released.Watch()
		if wait, err := c.checkHold(kind); !wait {
			return err
		}
		select {
		case <-released:
		case <-ctx.Done():
			return fault.New(fault.Unavailable, "the controller is still asking its members for changes that it may have lost").
				Try("again in a minute").Because("no-leader")
		}
	}
}

func (c *Collector) checkHold(kind command.Kind) (wait bool, refusal error) {
	if !c.Holding() || !c.leads() && len(c.cfg.View.Now().Log.Controllers()) > 1 {
		return false, nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	switch kind {
	case command.EntriesAppended, command.PolicyReplaced, command.MembersChanged:
	case command.Revoked, command.DocumentChanged, command.RowsChanged:
		// These fork nothing, but their signer may have been revoked since the backup.
		if !c.rescue.Pending {
			return false, nil
		}
	default:
		return false, nil
	}
	if c.blocked != nil {
		return false, c.blocked
	}
	return c.holding, nil
}

// Run asks the members once at the start, and again whenever one of them holds more than this
// controller, until ctx ends.
func (c *Collector) Run(ctx context.Context) error {
	if !c.awaitReplica(ctx) {
		return nil
	}
	close(c.loaded)

	for {
		news := c.news.Watch()
		if c.mayAdopt() {
			c.collect(ctx)
			c.settle(ctx)
		}
		if ctx.Err() != nil {
			return nil
		}
		c.release(ctx)

		retry.Pause(ctx, roundPause)
		select {
		case <-ctx.Done():
			return nil
		case <-news:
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
		retry.PauseOrWake(ctx, pause, changed)
	}
	return false
}

func (c *Collector) ownLog() *trust.Log { return c.cfg.Store.State().Log() }

func (c *Collector) leads() bool {
	leader, known := c.cfg.Store.Leader()
	return known && leader == c.cfg.Self
}

// mayAdopt tells that this controller leads and may have lost something. Several voters lose
// something only if all of them were rolled back, so they look no longer once they have run a while.
func (c *Collector) mayAdopt() bool {
	hasOtherVoters := slices.ContainsFunc(c.cfg.Store.Voters(), func(v store.Voter) bool { return v.Votes && v.Node != c.cfg.Self })

	c.mu.Lock()
	defer c.mu.Unlock()
	return c.blocked == nil && c.leads() && (!hasOtherVoters || c.starting || time.Since(c.started) < longestRound)
}

// collect fetches tails until no member has more to give and the others have had time to connect.
func (c *Collector) collect(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, longestRound)
	defer cancel()
	began := time.Now()
	if own := c.cfg.View.Now().Request(); exceedsLog(own, c.ownLog()) { // it was recovered, and had fallen behind the lost ones
		c.ask(ctx, c.cfg.Self, own)
	}

	for witnessesLeft := witnesses; ctx.Err() == nil; retry.Pause(ctx, pause) {
		waited := c.hasWaited(began)
		next := c.pickMembers(&witnessesLeft)
		if waited && len(next) == 0 {
			return
		}

		var asking sync.WaitGroup
		for member, held := range next {
			asking.Go(func() { c.ask(ctx, member, held) })
		}
		asking.Wait()
	}
}

// hasWaited tells that the members have had their time to connect after this controller's start.
func (c *Collector) hasWaited(began time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	waited := time.Since(began)
	anyConnected := len(c.members)+len(c.tails) > 0
	switch {
	case !c.starting:
		return true
	case c.rescue.Pending: // if the backup has no members, they may all have joined since
		return waited >= waitAfterRescue || anyConnected && c.allConnected()
	case anyConnected:
		return waited >= waitForOthers || c.allConnected()
	default: // a member that has never been up may have come up in the time that was lost
		return waited >= waitForFirst || len(c.unheardMembers()) == 0
	}
}

// allConnected tells that every member which has ever been up was heard. c.mu is held.
func (c *Collector) allConnected() bool {
	return !slices.ContainsFunc(c.unheardMembers(), func(id identity.NodeID) bool {
		_, wasUp := c.cfg.View.Facts().Endpoints(id)
		return wasUp
	})
}

// unheardMembers lists the other nodes that have not connected since the start. c.mu is held.
func (c *Collector) unheardMembers() (ids []identity.NodeID) {
	log := c.cfg.View.Now().Log
	for d := range log.DevicesByID() {
		isLost := d.Gone() || log.Revoked(warrenv1.RevocationKind_REVOCATION_KIND_CONTROLLER, d.ID[:])
		if !isLost && d.Client == nil && d.ID != c.cfg.Self && c.members[d.ID] == nil {
			ids = append(ids, d.ID)
		}
	}
	return ids
}

// pickMembers chooses whom to ask next: those who hold something new, and a few witnesses.
func (c *Collector) pickMembers(witnessesLeft *int) map[identity.NodeID]*warrenv1.NewerRequest {
	log := c.ownLog()
	c.mu.Lock()
	defer c.mu.Unlock()
	// After a restore a member may hold revocations and nothing else, which its position does not show.
	needsWitnesses := c.rescue.Pending || slices.ContainsFunc(c.tails, func(t tail) bool { return t.extends(log) })

	picked := map[identity.NodeID]*warrenv1.NewerRequest{}
	for member, claim := range c.members {
		switch {
		case claim.attempts >= maxAttempts || len(picked) == witnesses || c.hasTailOf(member):
			continue
		case c.isNew(claim.held, log):
		case needsWitnesses && *witnessesLeft > 0:
			*witnessesLeft--
		default:
			continue
		}
		claim.attempts++
		picked[member] = claim.held
	}
	return picked
}

// isNew tells that a member holds what neither log nor a tail has. c.mu is held.
func (c *Collector) isNew(held *warrenv1.NewerRequest, log *trust.Log) bool {
	return exceedsLog(held, log) && len(c.tails) < maxTails && !slices.ContainsFunc(c.tails, func(t tail) bool { return t.covers(held) })
}

func (c *Collector) hasTailOf(member identity.NodeID) bool {
	return slices.ContainsFunc(c.tails, func(t tail) bool { return t.member == member })
}

func (c *Collector) ask(ctx context.Context, member identity.NodeID, held *warrenv1.NewerRequest) {
	_ = c.fetch(member, held, func(req *warrenv1.NewerRequest) (*warrenv1.View, error) { return c.cfg.Ask(ctx, member, req) })
}

// fetch gets a machine's tail, and keeps either that or the reason for refusing it.
func (c *Collector) fetch(member identity.NodeID, held *warrenv1.NewerRequest, ask askFunc) error {
	base := c.cfg.Store.State().Snapshot()
	t, err := fetchTail(base, member, ask)
	if errors.Is(err, errUnanswered) {
		c.cfg.Log.Debug("member gave no log", "node", member.Short(), "err", err)
		return err
	}
	if err == nil {
		err = checkTail(t, held, base.Log())
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if claim := c.members[member]; claim != nil && (err != nil || t.extends(base.Log())) {
		claim.attempts = maxAttempts
	}
	if err != nil {
		c.refuse(member, err)
		return err
	}
	if !c.isChosen(t, base.Log()) {
		return errors.New("an admin has chosen another member's log")
	}

	delete(c.refused, member)
	if !c.hasTailOf(member) {
		c.tails = append(c.tails, t)
	}
	if t.extends(base.Log()) {
		c.holding = c.holding || !c.isDiscarded(t, base.Log())
		c.news.Raise()
	}
	if _, known := base.Log().Device(member); !known && c.isDiscarded(t, base.Log()) {
		return errors.New("an admin has discarded what was newer than the backup")
	}
	return nil
}

// checkTail refuses a tail that verifies, but cannot be what this controller has lost.
func checkTail(t tail, held *warrenv1.NewerRequest, own *trust.Log) error {
	if d, ok := t.log.Device(t.member); !ok || d.Client != nil || t.log.Len() == own.Len() && held.GetEntries() > own.Len() {
		return errForked
	}
	return t.checkContinues(own)
}

// isChosen tells that no admin has chosen another member's tail instead. c.mu is held.
func (c *Collector) isChosen(t tail, own *trust.Log) bool {
	choiceApplies := c.rescue.From != "" && (c.rescue.Pending || t.beginsBefore(own, c.rescue.Time))
	return !choiceApplies || t.member == c.cfg.Self || t.member.String() == c.rescue.From
}

// isDiscarded tells that an admin has given up the tail with --discard-newer.
func (c *Collector) isDiscarded(t tail, own *trust.Log) bool {
	return c.cfg.Rescue.DiscardNewer && t.beginsBefore(own, c.cfg.Rescue.Time)
}

// refuse notes why a tail was not taken. Anybody can offer one, so only members are noted. c.mu is held.
func (c *Collector) refuse(member identity.NodeID, why error) {
	if _, known := c.cfg.View.Now().Log.Device(member); !known {
		return
	}
	if c.refused[member] == nil {
		c.cfg.Log.Warn("log of a member was refused", "node", member.Short(), "err", why)
	}
	c.refused[member] = why
}
