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

// follower keeps the view up to date: a device's from any controller that
// answers, a controller's from all the others, so that what machines state of
// themselves at one of them is known at all.
type follower struct {
	member *member
	// news is raised when there are own facts to tell, changed when a controller begins or
	// ceases to answer, and located when one was found at a new address.
	news, changed, located wake.Signal
	// busy says that the last controller asked had too many handshakes, so that probes would only harm it.
	busy atomic.Bool

	mu        sync.Mutex
	reached   map[identity.NodeID]bool
	why       map[identity.NodeID]fault.Kind // why those that do not answer do not, as logged
	heard     time.Time                      // the last controller that does not answer any more
	grace     time.Duration                  // what the last one without a leader had
	unknownTo identity.NodeID                // a controller that has said that it has no record of this machine
	// successor and strangers are what the last probe of the controllers' addresses has found.
	successor identity.NodeID
	strangers []locate.Stranger
}

func newFollower(m *member) *follower {
	return &follower{member: m, reached: map[identity.NodeID]bool{}, why: map[identity.NodeID]fault.Kind{}}
}

// follows tells that a controller answers this machine.
func (f *follower) follows(id identity.NodeID) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reached[id]
}

func (f *follower) set(id identity.NodeID, reached bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.reached[id] {
		f.heard = time.Now()
	}
	if f.reached[id] != reached {
		f.changed.Raise()
	}
	f.reached[id] = reached
	if reached {
		delete(f.why, id)
		f.unknownTo = identity.NodeID{}
		f.strangers = nil
	}
}

// silent logs that a controller does not answer: once, until it does again or the
// reason is another. A machine may be alone for weeks.
func (f *follower) silent(id identity.NodeID, err error) {
	kind := fault.KindOf(err)
	f.mu.Lock()
	logged, known := f.why[id]
	f.why[id] = kind
	f.mu.Unlock()
	log := f.member.log.Info
	if known && logged == kind {
		log = f.member.log.Debug
	}
	log("controller does not answer", "part", "follow", "node", id.Short(), "err", err)
}

// contact is when a controller was heard last.
func (f *follower) contact() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, reached := range f.reached {
		if reached {
			return time.Now()
		}
	}
	return f.heard
}

// Between attempts.
const shortestWait, longestWait = 200 * time.Millisecond, 15 * time.Second

// run follows until ctx ends. That no controller answers is a state to live
// with, not an error.
func (f *follower) run(ctx context.Context) error {
	if f.member.isController() {
		f.all(ctx) // until the right to order is revoked
	}
	backoff := retry.Backoff{First: shortestWait, Max: longestWait}
	for ctx.Err() == nil {
		located := f.located.Watch()
		for _, controller := range append(f.verifiedSuccessor(), f.inOrder()...) {
			if f.try(ctx, controller) {
				backoff.Reset()
			}
		}
		retry.PauseOrWake(ctx, retry.Jitter(backoff.Next()), located)
	}
	return nil
}

// inOrder lists the controllers. In a large mesh each member has an order of its own, so
// that they share the followers, and those of one that fails.
func (f *follower) inOrder() []proposer.Controller {
	all := f.member.knownControllers()
	self := f.member.key.ID()
	if f.member.now().Pool != nil {
		rank := func(c proposer.Controller) []byte {
			sum := sha256.Sum256(slices.Concat(self[:], c.Node[:]))
			return sum[:]
		}
		slices.SortFunc(all, func(a, b proposer.Controller) int { return bytes.Compare(rank(a), rank(b)) })
	}
	return all
}

// try follows one controller as long as it answers, and tells whether that was
// for a while.
func (f *follower) try(ctx context.Context, controller proposer.Controller) bool {
	began := time.Now()
	err := f.follow(ctx, controller, false)
	for (errors.Is(err, errWantsMore) || errors.Is(err, errStartOver)) && ctx.Err() == nil {
		err = f.follow(ctx, controller, errors.Is(err, errStartOver))
	}
	if !f.follows(controller.Node) && turnedAway(err) {
		f.offerAsStranger(ctx, controller)
	}
	f.busy.Store(peertls.Busy(err))
	f.set(controller.Node, false)
	if ctx.Err() == nil {
		f.silent(controller.Node, err)
	}
	return time.Since(began) > longestWait
}

// byReplica takes out of a View what a controller has from its own replica
// alone. An entry that another controller signed, and that Raft did not order,
// would be a fork that it could never leave.
func byReplica(v *warrenv1.View) {
	v.Controller = nil
	v.Leader = nil
	v.Voters = nil
	v.FromSequence = 0
	v.Entries = nil
	v.Policy = nil
	v.Changes = nil
	// Whoever awaits a revision would otherwise go on before its entries and changes are here.
	v.Revision = 0
}

// all follows every other controller, as long as this one is one itself.
func (f *follower) all(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	f.member.withEach(ctx, f.keep, func() (others []identity.NodeID) {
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

// withEach runs work for each machine as long as it is listed, until ctx ends. It
// asks for the list again whenever the plan changes.
func (m *member) withEach(ctx context.Context, work func(context.Context, identity.NodeID), list func() []identity.NodeID) {
	var running sync.WaitGroup
	defer running.Wait()
	ends := map[identity.NodeID]context.CancelFunc{}
	for {
		changed := m.replanned.Watch()
		listed := list()
		for _, id := range listed {
			if ends[id] == nil {
				one, end := context.WithCancel(ctx)
				ends[id] = end
				running.Go(func() { work(one, id) })
			}
		}
		for id, end := range ends {
			if !slices.Contains(listed, id) {
				end()
				delete(ends, id)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// keep follows one controller wherever it is, until ctx ends.
func (f *follower) keep(ctx context.Context, id identity.NodeID) {
	backoff := retry.Backoff{First: shortestWait, Max: longestWait / 3} // a controller that is back soon finds the others
	for ctx.Err() == nil {
		if f.try(ctx, proposer.Controller{Node: id, Addresses: f.member.addressesOf(id)}) {
			backoff.Reset()
		}
		backoff.Wait(ctx)
	}
}

// fetch follows until there is a view: this machine has lost its own and can
// do nothing without.
func (f *follower) fetch(ctx context.Context) error {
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

// follow takes over what one controller sends until it stops. With startOver it asks for the whole
// history, to replace the one that this machine holds.
func (f *follower) follow(ctx context.Context, controller proposer.Controller, startOver bool) error {
	ctx, end := context.WithCancelCause(ctx)
	cancel := func() { end(nil) }
	defer cancel()
	now, pool := f.member.view.Now(), f.member.now().Pool
	c := f.member.links.Member(controller.Node)
	if pool == nil { // a connection of its own fails sooner, and a small mesh can afford it
		own := client.NewController(f.member.proxy, f.member.key, controller.Node, controller.Addresses)
		defer own.Close()
		c = own
	}
	news := f.news.Watch() // before the facts are read: none falls between
	held, _ := f.member.view.Facts().Digest()
	req := &warrenv1.FollowRequest{Mesh: f.member.mesh[:], Facts: f.member.facts(), FactsDigest: held[:], Format: view.Format, Pooled: pool != nil}
	for _, id := range pool.Concerns() {
		req.Wanted = append(req.Wanted, id[:])
	}
	if now.Log != nil && !startOver {
		last := now.Log.LastChange()
		req.Changes = now.Log.Changed()
		req.LastChange = last[:]
		head := now.Log.Head()
		hash := now.PolicyHash()
		req.Entries = now.Log.Len()
		req.Head = head[:]
		req.Policy = hash[:]
	}
	stream, err := rpc.Open(c.Follow(ctx, req))
	if err != nil {
		return err
	}
	defer stream.Close()
	done := make(chan struct{})
	go func() { // ends with ctx
		defer close(done)
		end(f.announce(ctx, c, news, pool))
	}()
	defer func() {
		cancel()
		<-done
	}()
	w := f.wait(cancel)
	defer w.leave.Stop()
	var witness *heartbeat.Witness
	if c := f.member.controller; c != nil {
		witness = c.heartbeats.Witness()
		defer witness.Close()
	}
	history := historyStream{member: f.member, controller: controller, startOver: startOver}
	for first := true; stream.Receive(); first = first && stream.Msg().GetMore() {
		v := stream.Msg()
		switch {
		case v.GetMore(): // formats come with the last part
		case first && len(v.GetFormats()) == 0:
			f.member.view.Heard(controller.Node, 0, time.Now())
		case first && !f.member.isController(): // the first ones are all there are
			f.member.view.ForgetFormats()
		}
		f.set(controller.Node, true)
		w.hear(v)
		if err := history.take(ctx, v, first); err != nil {
			return err
		}
		switch {
		case witness != nil:
			witness.Take(v.GetPresence())
		case first && !v.GetMore(): // this controller may not know what the last one did
			f.member.presence.Replace(v.GetPresence(), nil)
		default:
			f.member.presence.Take(v.GetPresence())
		}
		for _, s := range v.GetCheckpoints() {
			_, _ = f.member.auditor.hear(s) // what contradicts is told there
		}
	}
	if w.left.Load() {
		return errLeaderless
	}
	if why := context.Cause(ctx); errors.Is(why, errWantsMore) {
		return why
	}
	return stream.Err()
}

// announceTime is what a controller may take to hear where this machine is. A
// machine that has moved is lost to the others until somebody knows.
const announceTime = 2 * time.Second

// settledAfter is the age of a stream from which its silence means that this machine has moved.
// Before that it is more likely a controller at which thousands arrive together.
const settledAfter = time.Minute

// errWantsMore ends a stream that no longer brings all that concerns this machine.
var errWantsMore = errors.New("other machines concern this one now")

// announce hands in own facts when they change, until ctx ends or the
// controller does not answer: the next Follow carries them too, to another. It also
// ends when the pool is no longer that for which the stream was asked.
func (f *follower) announce(ctx context.Context, c warrenv1connect.ControllerServiceClient, news <-chan struct{}, asked *plan.Pool) error {
	for began := time.Now(); ; {
		replanned := f.member.replanned.Watch()
		pool := f.member.now().Pool
		if !asked.Covers(pool) {
			return errWantsMore
		}
		asked = pool // the facts of those that it has lost are gone, and would not be sent again
		select {
		case <-ctx.Done():
			return nil
		case <-replanned:
			continue
		case <-news:
		}
		news = f.news.Watch()
		ask, cancel := context.WithTimeout(ctx, announceTime)
		_, err := c.Announce(ask, &warrenv1.AnnounceRequest{Facts: f.member.facts()})
		cancel()
		if fault.KindOf(err) == fault.Unavailable {
			if asked != nil && ctx.Err() == nil && time.Since(began) > settledAfter {
				f.member.links.Reconnect()
			}
			return nil
		}
		if err != nil {
			f.member.log.Warn("own endpoints were refused", "err", err)
		}
	}
}
