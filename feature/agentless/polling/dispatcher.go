package polling

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/feature/agentless/signed"
	"warren/internal/retry"
	"warren/internal/wake"
	"warren/mesh/identity"
	"warren/node/host"
	"warren/node/peertls"
	"warren/node/records"
	"warren/node/view"
)

const (
	// nudgeCheckInterval is how often a controller looks for pollers that do not follow it.
	nudgeCheckInterval = time.Second
	// maxNudgePause is the longest pause between two nudges of a member.
	maxNudgePause = 15 * time.Second
	// maxConcurrentNudges limits how many nudges are under way at a time.
	maxConcurrentNudges = 64
	// assignmentSplitSize is the size in bytes beyond which further documents go into the next message.
	assignmentSplitSize = 256 << 10
)

// dispatcher runs on a controller, and sends each poller its documents: its sources and all SNMP
// profiles. A poller "follows" the controller by keeping a call of Follow open. The dispatcher
// "nudges" a poller that has no such call, which asks the poller to open one.
type dispatcher struct {
	controller host.Controller
	view       *view.Cache
	// nudge asks a member to follow the controllers. It returns why the member cannot poll, or ""
	// if it can or has not answered.
	nudge func(context.Context, identity.NodeID) string
	// changed fires when the assignments are replaced. stopped is closed when run returns.
	changed wake.Signal
	stopped chan struct{}

	cacheMu           sync.Mutex
	sourceIndex       signed.Index
	cachedAssignments *assignments

	mu sync.Mutex
	// followStreams counts the open calls of Follow by each member.
	followStreams map[identity.NodeID]int
	// absent has the pollers that have no open call of Follow.
	absent map[identity.NodeID]*absentPoller
}

// assignments say which documents go to which poller. They are immutable.
type assignments struct {
	documents       document.Set
	log             *trust.Log
	sourcesByPoller map[identity.NodeID][]*document.Version
	profiles        []*document.Version
	// forgottenUpTo returns the position (see positionOf) up to which the controllers have
	// forgotten deleted documents. No new document can have a position that low.
	forgottenUpTo func() uint64
}

// absentPoller is a poller that does not follow this controller.
type absentPoller struct {
	backoff   retry.Backoff
	nextNudge time.Time
	nudging   bool
	// unableReason is why the poller cannot poll, according to its last answer to a nudge.
	unableReason string
}

// currentAssignments returns the assignments that follow from the newest documents and trust log.
// If either has changed, it rebuilds them and raises d.changed.
func (d *dispatcher) currentAssignments() *assignments {
	d.cacheMu.Lock()
	defer d.cacheMu.Unlock()

	documents := d.controller.Documents()
	log := d.view.Now().Log
	if d.cachedAssignments != nil && d.cachedAssignments.documents.Sequence() == documents.Sequence() && d.cachedAssignments.log == log {
		return d.cachedAssignments
	}

	next := &assignments{documents: documents, log: log, sourcesByPoller: map[identity.NodeID][]*document.Version{}}
	next.forgottenUpTo = sync.OnceValue(func() uint64 { return documents.Snapshot().GetFloor() })

	// pollerChoice has the fields of a source that decide who its pollers are.
	type pollerChoice struct{ site, named, delegatedTo string }
	pollers := map[pollerChoice][]trust.Device{} // a cache, since thousands of sources share a few choices
	for _, s := range d.sourceIndex.Sources(documents) {
		choice := pollerChoice{site: s.GetSite(), named: strings.Join(s.GetPollers(), " ")}
		if s.GetDelegated() {
			choice.delegatedTo = s.GetCustomer()
		}
		if _, known := pollers[choice]; !known {
			pollers[choice] = records.Pollers(s.Source, log)
		}
		for _, poller := range pollers[choice] {
			next.sourcesByPoller[poller.ID] = append(next.sourcesByPoller[poller.ID], s.Version)
		}
	}

	for v := range documents.Newest() {
		if v.Kind == document.Profile && !v.Deleted {
			next.profiles = append(next.profiles, v)
		}
	}

	d.cachedAssignments = next
	d.changed.Raise()
	return next
}

// run keeps the assignments current and nudges pollers, until ctx ends.
func (d *dispatcher) run(ctx context.Context) error {
	defer close(d.stopped)
	var nudges errgroup.Group
	nudges.SetLimit(maxConcurrentNudges)

	for {
		stateChanged := d.controller.State().Watch()
		trustChanged := d.view.Watch()
		d.nudgeAbsent(ctx, &nudges)

		select {
		case <-ctx.Done():
			return nudges.Wait()
		case <-stateChanged:
		case <-trustChanged:
		case <-time.After(nudgeCheckInterval):
		}
	}
}

// nudgeAbsent starts a nudge for each poller that does not follow this controller, unless the
// poller is offline, is being nudged, or was nudged too recently.
func (d *dispatcher) nudgeAbsent(ctx context.Context, nudges *errgroup.Group) {
	current := d.currentAssignments()
	roster := d.controller.Roster()

	d.mu.Lock()
	defer d.mu.Unlock()
	// Forget the absent members that have no source any more, or that follow this controller now.
	maps.DeleteFunc(d.absent, func(id identity.NodeID, _ *absentPoller) bool {
		return current.sourcesByPoller[id] == nil || d.followStreams[id] > 0
	})

	for id := range current.sourcesByPoller {
		if d.followStreams[id] > 0 {
			continue
		}

		absent := d.absent[id]
		if absent == nil {
			absent = &absentPoller{backoff: retry.Backoff{First: nudgeCheckInterval / 2, Max: maxNudgePause}}
			d.absent[id] = absent
		}

		// An offline poller is not nudged. Its back-off is reset, so that it is nudged as soon as
		// it returns.
		if roster.Machine(id.String()).GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE {
			absent.backoff.Reset()
			absent.nextNudge = time.Time{}
		} else if !absent.nudging && !time.Now().Before(absent.nextNudge) {
			absent.nudging = nudges.TryGo(func() error {
				reason := d.nudge(ctx, id)
				d.mu.Lock()
				defer d.mu.Unlock()
				absent.nudging = false
				absent.unableReason = reason
				absent.nextNudge = time.Now().Add(absent.backoff.Next())
				return nil
			})
		}
	}
}

// unableReasonOf returns the reason that an absent poller has given why it cannot poll, or "".
func (d *dispatcher) unableReasonOf(id identity.NodeID) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if a := d.absent[id]; a != nil {
		return a.unableReason
	}
	return ""
}

// Follow implements AssignmentService. It sends the caller the documents that it lacks, and then
// every change.
func (d *dispatcher) Follow(ctx context.Context, req *agentlessv1.FollowRequest, stream agentlessv1connect.AssignmentServiceFollowServerStream) error {
	from, _ := peertls.PeerFrom(ctx)
	d.adjustStreamCount(from.ID, 1)
	defer d.adjustStreamCount(from.ID, -1)

	held := map[string]uint64{}
	maps.Copy(held, req.GetHeld())

	for first := true; ; first = false {
		changed := d.changed.Watch()
		if err := d.currentAssignments().sendChanges(from.ID, held, first, stream.Send); err != nil {
			return err
		}

		select {
		case <-ctx.Done():
			return nil
		case <-d.stopped:
			return nil
		case <-changed:
		}
	}
}

func (d *dispatcher) adjustStreamCount(id identity.NodeID, delta int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.followStreams[id] += delta
	if d.followStreams[id] == 0 {
		delete(d.followStreams, id)
	}
}

// sendChanges sends a member the difference between the documents that are assigned to it and those
// that it holds. held maps the key of each document that the member holds to its position, and is
// updated to match. If there is no difference, a message is sent only if sendIfEmpty is set.
func (a *assignments) sendChanges(member identity.NodeID, held map[string]uint64, sendIfEmpty bool, send func(*agentlessv1.Assignment) error) error {
	var assigned []*document.Version
	if d, ok := a.log.Device(member); ok && records.CanPoll(d) {
		assigned = slices.Concat(a.profiles, a.sourcesByPoller[member])
	}

	// Send the new and changed documents.
	message := &agentlessv1.Assignment{}
	size := 0
	unassigned := maps.Clone(held)
	for _, v := range assigned {
		key := documentKey(v.Kind, v.Name)
		delete(unassigned, key)
		if held[key] == positionOf(v.DocumentHeader) {
			continue
		}

		if size > assignmentSplitSize {
			if err := send(message); err != nil {
				return err
			}
			message = &agentlessv1.Assignment{}
			size = 0
		}

		stored, err := proto.Marshal(v.Public())
		if err != nil {
			return err
		}
		message.Documents = append(message.Documents, stored)
		size += len(stored)
		held[key] = positionOf(v.DocumentHeader)
	}

	// Say what has become of the held documents that are not assigned any more.
	for key, heldPosition := range unassigned {
		resolved := a.addEnded(key, heldPosition, message)
		if resolved {
			delete(held, key)
		}
	}

	if !sendIfEmpty && proto.Size(message) == 0 {
		return nil
	}
	message.Complete = true
	return send(message)
}

// addEnded handles a document that a member holds but that is no longer assigned to it. It adds to
// message the header of the newer revision, or a note that the document is forgotten. It never adds
// a body, since only the pollers of a source may get that. It returns false if this controller has
// not seen the member's revision yet, and so cannot say what became of it.
func (a *assignments) addEnded(key string, heldPosition uint64, message *agentlessv1.Assignment) bool {
	kind, name, _ := strings.Cut(key, "/")
	// A key of any other kind is never assigned, so there is nothing to say about it.
	if kind != document.Source && kind != document.Profile {
		return true
	}

	switch versions := a.documents.History(kind, name); {
	case len(versions) > 0 && positionOf(versions[0].DocumentHeader) > heldPosition:
		message.Ended = append(message.Ended, versions[0].Public().GetDocument().GetHeader())
		return true
	case len(versions) > 0:
		// Nothing newer exists. If the revision is the same, the member's own trust log tells it
		// that it is no longer a poller.
		return positionOf(versions[0].DocumentHeader) == heldPosition
	// The document was deleted so long ago that the controllers have forgotten it.
	case heldPosition <= a.forgottenUpTo():
		if message.Forgotten == nil {
			message.Forgotten = map[string]uint64{}
		}
		message.Forgotten[key] = heldPosition
		return true
	}
	return false
}
