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

// errStartOver ends a stream because this machine needs the controller's whole history.
var errStartOver = errors.New("the restored controller's history replaces this machine's")

// historyStream applies the trust log from one Follow stream. It handles a controller that was
// restored from a backup, and so has an older or different history than this machine.
type historyStream struct {
	member     *member
	controller proposer.Controller
	// startOver says that the stream begins with a history that is to replace this machine's.
	startOver bool
}

// applyMessage merges one message. first is set for each part of the stream's first View. If this
// machine has entries that the controller lacks, it offers them.
func (h historyStream) applyMessage(ctx context.Context, v *warrenv1.View, first bool) error {
	m := h.member
	for _, s := range v.GetResumed() {
		if err := m.auditor.acceptRestore(s); err != nil {
			m.log.Warn("that a controller was restored is not believed", "part", "follow", "node", h.controller.Node.Short(), "err", err)
		}
	}

	if m.replica.Load().feedsView() {
		stripReplicatedState(v)
		_, err := m.view.Merge(v)
		return err
	}

	isReplacement := h.startOver && first
	if err := h.mergeHistory(v, isReplacement && v.GetFromSequence() == 0); err != nil || v.GetMore() {
		return err
	}
	if m.view.Now().Log == nil {
		return nil
	}
	if first {
		if offer, needed := catchup.OfferFor(m.view.Now(), v); needed {
			_ = m.offerHistory(ctx, h.controller, peertls.Node, offer) // the controller also asks through the tunnel
		}
	}

	restored, ok := m.auditor.resumedAt(h.controller.Node)
	if ok && v.GetDiscardsNewer() {
		m.discardedUntil.Store(restored.UnixMilli())
	}
	if ok && h.holdsDiscarded(v) && !isReplacement {
		return errStartOver
	}
	return nil
}

// mergeHistory merges v into the view. It accepts a forked history only if an admin has signed that
// the controller was restored. With replace, it then also accepts a history that is merely shorter.
func (h historyStream) mergeHistory(v *warrenv1.View, replace bool) error {
	m := h.member
	log := m.log.With("part", "follow", "node", h.controller.Node.Short())
	restored, mayResume := m.auditor.resumedAt(h.controller.Node)

	resume := func() error {
		err := m.view.Resume(v, restored)
		if err == nil {
			log.Warn("controller was restored, and this machine follows it from its backup on")
		}
		return err
	}
	if replace && mayResume && resume() == nil {
		return nil
	}

	_, err := m.view.Merge(v)
	if errors.Is(err, view.ErrFork) && mayResume {
		if err = resume(); err != nil && v.GetFromSequence() > 0 && !h.startOver {
			return errStartOver
		}
	}
	if errors.Is(err, view.ErrFork) {
		log.Error("controller tells another history than this machine holds", "err", err)
	}
	return err
}

// holdsDiscarded reports whether this machine holds entries or changes that the restored controller
// will never have, although no entry differs.
func (h historyStream) holdsDiscarded(v *warrenv1.View) bool {
	now := h.member.view.Now()
	changesDiffer := len(v.GetChanges()) > 0 && errors.Is(now.Astray, view.ErrFork)
	if changesDiffer {
		return true
	}
	return v.GetDiscardsNewer() && catchup.Exceeds(now.Request(), catchup.PositionOf(v))
}

// isDiscarded reports whether v has entries or changes that an admin discarded with
// --discard-newer.
func (m *member) isDiscarded(v *warrenv1.View) bool {
	until := m.discardedUntil.Load()
	return until != 0 && slices.ContainsFunc(slices.Concat(v.GetEntries(), v.GetChanges()), func(s *warrenv1.Statement) bool {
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
	now := f.member.view.Now()
	if now.Log == nil {
		return
	}

	err := f.member.offerHistory(ctx, controller, peertls.Enrol, &warrenv1.OfferMessage{Held: now.Request()})
	if err != nil && fault.Of(err).Reason == catchup.NotRecorded {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.unknownTo = controller.Node
	}
}

func (f *follower) listProblems() []problem.Problem {
	f.mu.Lock()
	defer f.mu.Unlock()
	controller, ok := f.member.view.Now().Log.Device(f.unknownTo)
	if !ok {
		return nil
	}

	return []problem.Problem{{
		Code: problem.NotRecorded, Severity: problem.Critical, Target: problem.Here, Args: []string{controller.Name},
		Summary: "controller " + controller.Name + " is up, but has gone on from a backup that is older than this machine's membership",
		Hint:    "warren leave, then join with a new link",
	}}
}
