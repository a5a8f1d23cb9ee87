package node

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/internal/wake"
	"warren/mesh/heartbeat"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/locate"
	"warren/node/peertls"
	"warren/node/plan"
	"warren/node/proposer"
	"warren/node/view"
)

// follower keeps the view, this machine's copy of the mesh's state, up to date through Follow
// streams. A device follows any one controller that responds. A controller follows all the others,
// so that the facts (keys and endpoints) that a machine announces to one controller reach them all.
//
// The state consists of the trust log's entries (who is a member), the changes (signed edits of
// members' records) and the policy. In a large mesh the plan has a Pool, which among other things
// names the machines that concern this one, and a stream carries only their facts.
type follower struct {
	member *member

	factsChanged   wake.Signal // this machine has new facts to announce
	contactChanged wake.Signal // a controller has started or stopped responding
	located        wake.Signal // a controller was found at a new address
	// busy is set if the last controller tried had too many handshakes, so probes would only harm
	// it.
	busy atomic.Bool
	// awaited says whom the restored controller that this machine follows waits for, or is nil.
	awaited atomic.Pointer[warrenv1.AwaitedMembers]

	mu            sync.Mutex
	reached       map[identity.NodeID]bool
	loggedFailure map[identity.NodeID]fault.Kind // the last failure that was logged for each controller
	lastReached   time.Time                      // when the last working stream ended
	grace         time.Duration                  // the last grace period for a controller without a leader
	unknownTo     identity.NodeID                // a controller that says it has no record of this machine
	// successor and strangers come from the last probe of the controllers' addresses: a new
	// controller that proved itself, and machines that did not.
	successor identity.NodeID
	strangers []locate.Stranger
}

func newFollower(m *member) *follower {
	return &follower{member: m, reached: map[identity.NodeID]bool{}, loggedFailure: map[identity.NodeID]fault.Kind{}}
}

// isFollowing reports whether this machine has a working stream from the controller.
func (f *follower) isFollowing(id identity.NodeID) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reached[id]
}

func (f *follower) setReached(id identity.NodeID, reached bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.reached[id] {
		f.lastReached = time.Now()
	}
	if f.reached[id] != reached {
		f.contactChanged.Raise()
	}

	f.reached[id] = reached
	if reached {
		delete(f.loggedFailure, id)
		f.unknownTo = identity.NodeID{}
		f.strangers = nil
	}
}

// logUnreachable logs that a controller does not respond. It repeats the message only at debug
// level until the controller has responded or the reason changes, as a machine may be cut off for
// weeks.
func (f *follower) logUnreachable(id identity.NodeID, err error) {
	kind := fault.KindOf(err)
	f.mu.Lock()
	logged, known := f.loggedFailure[id]
	f.loggedFailure[id] = kind
	f.mu.Unlock()

	log := f.member.log.Info
	if known && logged == kind {
		log = f.member.log.Debug
	}
	log("controller does not answer", "part", "follow", "node", id.Short(), "err", err)
}

// lastContact returns when this machine last had a working stream from any controller.
func (f *follower) lastContact() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, reached := range f.reached {
		if reached {
			return time.Now()
		}
	}
	return f.lastReached
}

// The bounds of the back-off between attempts to reach a controller.
const minRetryWait, maxRetryWait = 200 * time.Millisecond, 15 * time.Second

// run follows controllers until ctx ends. It is not an error if none responds.
func (f *follower) run(ctx context.Context) error {
	if f.member.isController() {
		f.followAllControllers(ctx) // until this machine's controller role is revoked
	}

	backoff := retry.Backoff{First: minRetryWait, Max: maxRetryWait}
	for ctx.Err() == nil {
		located := f.located.Watch()
		for _, controller := range append(f.verifiedSuccessor(), f.orderedControllers()...) {
			if f.tryController(ctx, controller) {
				backoff.Reset()
			}
		}
		retry.PauseOrWake(ctx, retry.Jitter(backoff.Next()), located)
	}
	return nil
}

// orderedControllers returns the controllers in the order to try them. In a large mesh each member
// has its own order, which spreads the members over the controllers, even after one has failed.
func (f *follower) orderedControllers() []proposer.Controller {
	all := f.member.knownControllers()
	self := f.member.key.ID()
	if f.member.isLargeMesh() {
		rank := func(c proposer.Controller) []byte {
			sum := sha256.Sum256(slices.Concat(self[:], c.Node[:]))
			return sum[:]
		}
		slices.SortFunc(all, func(a, b proposer.Controller) int { return bytes.Compare(rank(a), rank(b)) })
	}
	return all
}

// tryController follows one controller for as long as it responds, and reports whether that lasted
// long enough to reset the back-off.
func (f *follower) tryController(ctx context.Context, controller proposer.Controller) bool {
	began := time.Now()
	const startOver = false
	err := f.followStream(ctx, controller, startOver)
	// These two errors only ask for a new stream with another request.
	for (errors.Is(err, errSubscriptionOutdated) || errors.Is(err, errStartOver)) && ctx.Err() == nil {
		err = f.followStream(ctx, controller, errors.Is(err, errStartOver))
	}

	// A controller that was restored from an old backup may not know this machine. Offer it the
	// entries that it lacks. It may also wait for a machine whose access has ended since.
	hasEnded := err != nil && fault.Of(err).Reason == "ended"
	if !f.isFollowing(controller.Node) && (wasTurnedAway(err) || hasEnded) {
		f.offerAsStranger(ctx, controller)
	}

	f.busy.Store(peertls.Busy(err))
	f.setReached(controller.Node, false)
	if ctx.Err() == nil {
		f.logUnreachable(controller.Node, err)
	}
	return time.Since(began) > maxRetryWait
}

// stripReplicatedState removes from v everything that a controller must take only from its own Raft
// replica. An entry that another controller signed but Raft did not commit would put this
// controller on a fork that it could never leave.
func stripReplicatedState(v *warrenv1.View) {
	v.Controller = nil
	v.Leader = nil
	v.Voters = nil
	v.FromSequence = 0
	v.Entries = nil
	v.Policy = nil
	v.Changes = nil
	// A caller that awaits a revision would otherwise continue before its entries and changes
	// arrive.
	v.Revision = 0
}

// followAllControllers follows every other controller for as long as this machine is a controller.
func (f *follower) followAllControllers(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	f.member.runForEachNode(ctx, f.keepFollowing, func() (others []identity.NodeID) {
		if !f.member.isController() {
			cancel()
			return nil
		}
		for _, controller := range f.member.knownControllers() {
			others = append(others, controller.Node)
		}
		return others
	})
}

// runForEachNode runs work in a goroutine for each machine while it is listed, until ctx ends. It
// calls list again whenever the plan changes.
func (m *member) runForEachNode(ctx context.Context, work func(context.Context, identity.NodeID), list func() []identity.NodeID) {
	var running sync.WaitGroup
	defer running.Wait()

	cancels := map[identity.NodeID]context.CancelFunc{}
	for {
		changed := m.replanned.Watch()
		listed := list()
		for _, id := range listed {
			if cancels[id] == nil {
				workCtx, cancel := context.WithCancel(ctx)
				cancels[id] = cancel
				running.Go(func() { work(workCtx, id) })
			}
		}

		for id, cancel := range cancels {
			if !slices.Contains(listed, id) {
				cancel()
				delete(cancels, id)
			}
		}

		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// keepFollowing follows one controller at its latest addresses, reconnecting until ctx ends.
func (f *follower) keepFollowing(ctx context.Context, id identity.NodeID) {
	backoff := retry.Backoff{First: minRetryWait, Max: maxRetryWait / 3} // controllers should find each other quickly
	for ctx.Err() == nil {
		if f.tryController(ctx, proposer.Controller{Node: id, Addresses: f.member.addressesOf(id)}) {
			backoff.Reset()
		}
		backoff.Wait(ctx)
	}
}

// fetchMissingView follows controllers until there is a view. It is for a machine that has lost its
// stored view, and can do nothing without one.
func (f *follower) fetchMissingView(ctx context.Context) error {
	f.member.log.Warn("view is missing; asking the controllers for it", "part", "follow")
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() { done <- f.run(ctx) }()
	defer func() {
		cancel()
		<-done
	}()

	for {
		watch := f.member.view.Watch()
		if f.member.view.Now().Log != nil {
			return nil
		}
		select {
		case <-watch:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// followStream opens a Follow stream to one controller and applies its messages until it ends. With
// startOver it requests the whole history, to replace this machine's.
func (f *follower) followStream(ctx context.Context, controller proposer.Controller, startOver bool) error {
	ctx, end := context.WithCancelCause(ctx)
	cancel := func() { end(nil) }
	defer cancel()

	snapshot := f.member.view.Now()
	pool := f.member.currentPlan().Pool
	c := f.member.links.Member(controller.Node)
	if pool == nil { // a connection of its own fails sooner, and a small mesh can afford it
		dedicated := client.NewController(f.member.proxy, f.member.key, controller.Node, controller.Addresses)
		defer dedicated.Close()
		c = dedicated
	}

	// Tell the controller which state this machine has, so that it sends only the rest.
	factsChanged := f.factsChanged.Watch() // before the facts are read, so that no change is missed
	digest, _ := f.member.view.Facts().Digest()
	req := &warrenv1.FollowRequest{Mesh: f.member.mesh[:], Facts: f.member.ownFacts(), FactsDigest: digest[:], Format: view.Format, Pooled: pool != nil}
	for _, id := range pool.Concerns() {
		req.Wanted = append(req.Wanted, id[:])
	}
	if snapshot.Log != nil && !startOver {
		last := snapshot.Log.LastChange()
		req.Changes = snapshot.Log.Changed()
		req.LastChange = last[:]
		head := snapshot.Log.Head()
		hash := snapshot.PolicyHash()
		req.Entries = snapshot.Log.Len()
		req.Head = head[:]
		req.Policy = hash[:]
	}

	stream, err := rpc.Open(c.Follow(ctx, req))
	if err != nil {
		return err
	}
	defer stream.Close()

	// Meanwhile, send this machine's own facts in the other direction.
	var beside sync.WaitGroup
	beside.Go(func() { end(f.sendFactChanges(ctx, c, factsChanged, pool)) })
	defer func() {
		cancel()
		beside.Wait()
	}()

	// Leave a controller that stays without a Raft leader, since it has no updates.
	grace := f.newLeaderlessGrace(cancel)
	defer grace.timer.Stop()

	// A controller also tracks which machines send heartbeats to the controller that it follows.
	var remoteHeartbeats *heartbeat.Witness
	if c := f.member.controller; c != nil {
		remoteHeartbeats = c.heartbeats.Witness()
		defer remoteHeartbeats.Close()
	}

	// A long update is split into messages, all but the last with More set. isInitial holds for
	// every message of the stream's first update.
	history := historyStream{member: f.member, controller: controller, startOver: startOver}
	for isInitial := true; stream.Receive(); isInitial = isInitial && stream.Msg().GetMore() {
		v := stream.Msg()

		// Track each member's format, the newest version of the state's encoding that it can read.
		switch {
		case v.GetMore(): // nothing to do yet: formats come with the last message
		case isInitial && len(v.GetFormats()) == 0: // the first release, which the status has to name
			f.member.view.Heard(controller.Node, 0, time.Now())
		case isInitial && !f.member.isController(): // the first View lists all formats
			f.member.view.ForgetFormats()
		}

		f.setReached(controller.Node, true)
		grace.observeView(v)
		if err := history.applyMessage(ctx, v, isInitial); err != nil {
			return err
		}
		if v.GetAwaitsMembers() && !v.GetMore() && f.member.view.Now().Log != nil {
			beside.Go(func() { f.watchAwaited(ctx, controller) })
		}

		// Record who is online, and the audit log's checkpoints.
		switch {
		case remoteHeartbeats != nil:
			remoteHeartbeats.Take(v.GetPresence())
		case isInitial && !v.GetMore(): // this controller may not know what the last one did
			f.member.presence.Replace(v.GetPresence(), nil)
		default:
			f.member.presence.Take(v.GetPresence())
		}
		for _, s := range v.GetCheckpoints() {
			_, _ = f.member.auditor.addCheckpoint(s) // addCheckpoint logs a contradiction
		}
	}

	if grace.expired.Load() {
		return errLeaderless
	}
	if cause := context.Cause(ctx); errors.Is(cause, errSubscriptionOutdated) {
		return cause
	}
	return stream.Err()
}

// announceTimeout limits a call that sends this machine's endpoints to a controller. It is short,
// because a machine that has moved is unreachable until some controller knows.
const announceTimeout = 2 * time.Second

// settledAfter is the age of a stream after which an unanswered call suggests that this machine has
// moved. Before that, it is more likely that thousands of machines are arriving at the controller.
const settledAfter = time.Minute

// errSubscriptionOutdated ends a stream that no longer covers all the machines that this machine
// needs to know.
var errSubscriptionOutdated = errors.New("other machines concern this one now")

// sendFactChanges sends this machine's facts to the controller whenever they change. It returns nil
// when ctx ends or the controller does not respond; the next Follow request then carries the facts
// to another controller. subscribed is the Pool with which the stream was opened. If the current
// plan needs machines beyond it, sendFactChanges returns errSubscriptionOutdated.
func (f *follower) sendFactChanges(ctx context.Context, c warrenv1connect.ControllerServiceClient, factsChanged <-chan struct{}, subscribed *plan.Pool) error {
	for began := time.Now(); ; {
		replanned := f.member.replanned.Watch()
		pool := f.member.currentPlan().Pool
		if !subscribed.Covers(pool) {
			return errSubscriptionOutdated
		}
		subscribed = pool // facts of dropped machines are gone, and would not be sent again

		select {
		case <-ctx.Done():
			return nil
		case <-replanned:
			continue
		case <-factsChanged:
		}

		factsChanged = f.factsChanged.Watch()
		callCtx, cancel := context.WithTimeout(ctx, announceTimeout)
		_, err := c.Announce(callCtx, &warrenv1.AnnounceRequest{Facts: f.member.ownFacts()})
		cancel()
		if fault.KindOf(err) == fault.Unavailable {
			// A large mesh shares long-lived connections, which a move leaves dead.
			if subscribed != nil && ctx.Err() == nil && time.Since(began) > settledAfter {
				f.member.links.Reconnect()
			}
			return nil
		}
		if err != nil {
			f.member.log.Warn("own endpoints were refused", "err", err)
		}
	}
}
