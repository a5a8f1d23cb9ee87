package node

import (
	"context"
	"errors"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/node/catchup"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/peertls"
	"warren/node/problem"
	"warren/node/proposer"
	"warren/node/view"
)

// This file handles a controller that was restored from a backup. Its history, the trust log's
// entries (memberships) and changes (edits of members' records), may then be shorter than this
// machine's, or fork from it. Normally this machine offers the controller the missing statements.
// If the histories have forked, or the admin restored with --discard-newer, this machine instead
// gives up its own history and resumes from the controller's. That needs the admin's signature.

// errStartOver ends a stream because this machine needs the controller's whole history.
var errStartOver = errors.New("the restored controller's history replaces this machine's")

// historyStream applies the history that arrives on one Follow stream, a controller's stream of
// updates, to the view, this machine's copy of the mesh's state.
type historyStream struct {
	member     *member
	controller proposer.Controller
	// startOver says that the stream begins with a history that is to replace this machine's.
	startOver bool
}

// applyMessage merges one message. A long update is split into messages, all but the last with More
// set; isInitial holds for every message of the stream's first update.
func (h historyStream) applyMessage(ctx context.Context, update *warrenv1.View, isInitial bool) error {
	m := h.member

	// Take the admins' statements of restores first, since they permit the steps below.
	for _, s := range update.GetResumed() {
		if err := m.auditor.acceptRestore(s, update.GetRestoreDetails()); err != nil {
			m.log.Warn("that a controller was restored is not believed", "part", "follow", "node", h.controller.Node.Short(), "err", err)
		}
	}

	restore, wasRestored := m.auditor.resumptionOf(h.controller.Node)
	if restore.DiscardsSince.IsZero() { // the controller's word does not suffice
		update.DiscardsNewer = false
	}

	// A controller takes its history only from Raft.
	if m.replica.Load().feedsView() {
		stripReplicatedState(update)
		_, err := m.view.Merge(update)
		return err
	}

	isReplacement := h.startOver && isInitial
	if err := h.mergeHistory(update, isReplacement && update.GetFromSequence() == 0); err != nil || update.GetMore() {
		return err
	}
	if m.view.Now().Log == nil {
		return nil
	}

	// The update is complete. Offer the controller any history that it lacks.
	if isInitial {
		if offer, needed := catchup.OfferFor(m.view.Now(), update); needed {
			// The controller also asks through the tunnel, but one that waits needs the offer itself.
			err := m.offerHistory(ctx, h.controller, peertls.Node, offer)
			if err != nil && fault.KindOf(err) != fault.Denied && update.GetAwaitsMembers() {
				return err
			}
		}
	}

	if isInitial && wasRestored {
		m.outbox.Recheck() // the controller may lack reports that it had acknowledged
	}

	// Start over if this machine still has history that the restore has discarded.
	if update.GetDiscardsNewer() {
		m.discardedUntil.Store(restore.Time.UnixMilli())
	}
	if wasRestored && h.holdsDiscarded(update) && !isReplacement {
		return errStartOver
	}
	return nil
}

// mergeHistory merges update into the view. It accepts a fork only if an admin has signed that
// the controller was restored. With replace, it then also accepts a history that is merely shorter.
func (h historyStream) mergeHistory(update *warrenv1.View, replace bool) error {
	m := h.member
	log := m.log.With("part", "follow", "node", h.controller.Node.Short())
	restore, mayResume := m.auditor.resumptionOf(h.controller.Node)

	resume := func() error {
		err := m.view.Resume(update, restore.Time)
		if err == nil {
			log.Warn("controller was restored, and this machine follows it from its backup on")
		}
		return err
	}
	if replace && mayResume && resume() == nil {
		return nil
	}

	_, err := m.view.Merge(update)
	if errors.Is(err, view.ErrFork) && mayResume {
		if err = resume(); err != nil && update.GetFromSequence() > 0 && !h.startOver {
			return errStartOver // update has only the log's tail; request all of it
		}
	}
	if errors.Is(err, view.ErrFork) {
		log.Error("controller tells another history than this machine holds", "err", err)
	}
	return err
}

// holdsDiscarded reports whether this machine holds entries or changes that the restored controller
// will never have, although no entry differs.
func (h historyStream) holdsDiscarded(update *warrenv1.View) bool {
	snapshot := h.member.view.Now()
	changesErr := snapshot.Astray // why the last received changes were rejected
	changesDiffer := len(update.GetChanges()) > 0 && errors.Is(changesErr, view.ErrFork)
	if changesDiffer {
		return true
	}
	ownPosition := snapshot.Request()
	return update.GetDiscardsNewer() && catchup.Exceeds(ownPosition, catchup.PositionOf(update))
}

// isDiscarded reports whether update has entries or changes that an admin discarded with
// --discard-newer.
func (m *member) isDiscarded(update *warrenv1.View) bool {
	until := m.discardedUntil.Load()
	return until != 0 && slices.ContainsFunc(slices.Concat(update.GetEntries(), update.GetChanges()), func(s *warrenv1.Statement) bool {
		return trust.SignedAt(s).Before(time.UnixMilli(until))
	})
}

func (m *member) offerHistory(ctx context.Context, to proposer.Controller, protocol string, offer *warrenv1.OfferMessage) error {
	c, done := client.NewCatchUp(m.proxy, m.key, to.Node, protocol, to.Addresses)
	defer done()
	return catchup.Offer(ctx, c, m.view, offer)
}

// wasTurnedAway reports whether a controller proved its key and then closed the connection without
// a response, as it does for a key that it does not know.
func wasTurnedAway(err error) bool {
	return err != nil && fault.KindOf(err) == fault.Unavailable && slices.Contains([]string{"", "broken"}, fault.Of(err).Reason)
}

// offerAsStranger offers the log over the enrolment protocol, which accepts unknown keys. The
// controller may have been restored from a backup that predates this machine.
func (f *follower) offerAsStranger(ctx context.Context, controller proposer.Controller) {
	snapshot := f.member.view.Now()
	if snapshot.Log == nil {
		return
	}

	ownPosition := snapshot.Request()
	err := f.member.offerHistory(ctx, controller, peertls.Enrol, &warrenv1.OfferMessage{Held: ownPosition})
	if err != nil && fault.Of(err).Reason == catchup.NotRecorded {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.unknownTo = controller.Node
	}
}

// listProblems reports a controller that waits for its members, or that has no record of this
// machine even after the offer.
func (f *follower) listProblems() []problem.Problem {
	f.mu.Lock()
	defer f.mu.Unlock()
	controller, ok := f.member.view.Now().Log.Device(f.unknownTo)
	if !ok {
		return catchup.AwaitedProblems(f.awaited.Load(), f.member.view.Shown(f.member.key.ID()))
	}

	return []problem.Problem{{
		Code: problem.NotRecorded, Severity: problem.Critical, Target: problem.Here, Args: []string{controller.Name},
		Summary: "controller " + controller.Name + " is up, but has gone on from a backup that is older than this machine's membership",
		Hint:    "warren leave, then join with a new link",
	}}
}
