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
	// nudgeCheckEvery is how often a controller looks for pollers that do not follow it.
	nudgeCheckEvery = time.Second
	// maxNudgePause is the longest pause between two nudges of a member.
	maxNudgePause = 15 * time.Second
	// nudgesAtOnce bounds the nudges under way.
	nudgesAtOnce = 64
	// assignmentSize is the size in bytes beyond which further documents go into the next message.
	assignmentSize = 256 << 10
)

// dispatcher gives pollers their documents, on a controller.
type dispatcher struct {
	controller host.Controller
	view       *view.Cache
	// nudge asks a member to follow the controllers. It returns why the member cannot poll, or ""
	// if it can or has not answered.
	nudge func(context.Context, identity.NodeID) string
	// changed fires when the assignments are replaced, and stopped is closed when run returns.
	changed wake.Signal
	stopped chan struct{}

	cacheMu sync.Mutex
	index   signed.Index
	cached  *assignments

	mu sync.Mutex
	// followStreams counts the open calls of Follow by each member.
	followStreams map[identity.NodeID]int
	absent        map[identity.NodeID]*absentPoller
}

// assignments say which documents go to which poller. They are immutable.
type assignments struct {
	set      document.Set
	log      *trust.Log
	sources  map[identity.NodeID][]*document.Version
	profiles []*document.Version
	// floor returns the highest position that the set has forgotten. No document up to that
	// position can come any more.
	floor func() uint64
}

// absentPoller is a poller that does not follow this controller.
type absentPoller struct {
	backoff   retry.Backoff
	due       time.Time
	nudging   bool
	whyUnable string
}

// currentAssignments returns the assignments that follow from the newest documents and trust log.
// If either has changed, it rebuilds them and raises d.changed.
func (d *dispatcher) currentAssignments() *assignments {
	d.cacheMu.Lock()
	defer d.cacheMu.Unlock()
	set := d.controller.Documents()
	log := d.view.Now().Log
	if d.cached != nil && d.cached.set.Sequence() == set.Sequence() && d.cached.log == log {
		return d.cached
	}
	t := &assignments{set: set, log: log, sources: map[identity.NodeID][]*document.Version{}}
	t.floor = sync.OnceValue(func() uint64 { return set.Snapshot().GetFloor() })
	type place struct{ site, named, delegatedTo string }
	pollers := map[place][]trust.Device{} // thousands of sources share a few
	for _, s := range d.index.Sources(set) {
		at := place{site: s.GetSite(), named: strings.Join(s.GetPollers(), " ")}
		if s.GetDelegated() {
			at.delegatedTo = s.GetCustomer()
		}
		if _, known := pollers[at]; !known {
			pollers[at] = records.Pollers(s.Source, log)
		}
		for _, poller := range pollers[at] {
			t.sources[poller.ID] = append(t.sources[poller.ID], s.Version)
		}
	}
	for v := range set.Newest() {
		if v.Kind == document.Profile && !v.Deleted {
			t.profiles = append(t.profiles, v)
		}
	}
	d.cached = t
	d.changed.Raise()
	return t
}

// run keeps the assignments current and nudges pollers, until ctx ends.
func (d *dispatcher) run(ctx context.Context) error {
	defer close(d.stopped)
	var nudges errgroup.Group
	nudges.SetLimit(nudgesAtOnce)
	for {
		stateChanged := d.controller.State().Watch()
		trustChanged := d.view.Watch()
		d.nudgeAbsent(ctx, &nudges)
		select {
		case <-ctx.Done():
			return nudges.Wait()
		case <-stateChanged:
		case <-trustChanged:
		case <-time.After(nudgeCheckEvery):
		}
	}
}

// nudgeAbsent starts a nudge for each poller that does not follow this controller, unless the
// poller is offline, is being nudged, or was nudged too recently.
func (d *dispatcher) nudgeAbsent(ctx context.Context, nudges *errgroup.Group) {
	t := d.currentAssignments()
	roster := d.controller.Roster()
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.absent, func(id identity.NodeID, _ *absentPoller) bool { return t.sources[id] == nil || d.followStreams[id] > 0 })
	for id := range t.sources {
		if d.followStreams[id] > 0 {
			continue
		}
		absent := d.absent[id]
		if absent == nil {
			absent = &absentPoller{backoff: retry.Backoff{First: nudgeCheckEvery / 2, Max: maxNudgePause}}
			d.absent[id] = absent
		}
		if roster.Machine(id.String()).GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE {
			absent.backoff.Reset()
			absent.due = time.Time{}
		} else if !absent.nudging && !time.Now().Before(absent.due) {
			absent.nudging = nudges.TryGo(func() error {
				unable := d.nudge(ctx, id)
				d.mu.Lock()
				defer d.mu.Unlock()
				absent.nudging = false
				absent.whyUnable = unable
				absent.due = time.Now().Add(absent.backoff.Next())
				return nil
			})
		}
	}
}

func (d *dispatcher) cannotPoll(id identity.NodeID) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if a := d.absent[id]; a != nil {
		return a.whyUnable
	}
	return ""
}

// Follow implements AssignmentService.
func (d *dispatcher) Follow(ctx context.Context, req *agentlessv1.FollowRequest, stream agentlessv1connect.AssignmentServiceFollowServerStream) error {
	from, _ := peertls.PeerFrom(ctx)
	d.countStreams(from.ID, 1)
	defer d.countStreams(from.ID, -1)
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

func (d *dispatcher) countStreams(id identity.NodeID, n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.followStreams[id] += n
	if d.followStreams[id] == 0 {
		delete(d.followStreams, id)
	}
}

// sendChanges sends a member the difference between its assigned documents and held, and brings
// held up to date. held has the position of each document that the member has, by key. If there is
// no difference, it sends a message only if always is set.
func (t *assignments) sendChanges(to identity.NodeID, held map[string]uint64, always bool, send func(*agentlessv1.Assignment) error) error {
	var assigned []*document.Version
	if d, ok := t.log.Device(to); ok && records.CanPoll(d) {
		assigned = slices.Concat(t.profiles, t.sources[to])
	}
	message := &agentlessv1.Assignment{}
	size := 0
	ended := maps.Clone(held)
	for _, v := range assigned {
		key := keyOf(v.Kind, v.Name)
		delete(ended, key)
		if held[key] == position(v.DocumentHeader) {
			continue
		}
		if size > assignmentSize {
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
		held[key] = position(v.DocumentHeader)
	}
	for key, last := range ended {
		resolved := t.addEnded(key, last, message)
		if resolved {
			delete(held, key)
		}
	}
	if !always && proto.Size(message) == 0 {
		return nil
	}
	message.Complete = true
	return send(message)
}

// addEnded adds to message what became of a document that a member holds at a position, but is no
// longer assigned. It adds only a header, since the body of a source goes to its pollers alone. It
// returns false if this controller has not seen the held revision yet, and so cannot say.
func (t *assignments) addEnded(key string, held uint64, message *agentlessv1.Assignment) bool {
	kind, name, _ := strings.Cut(key, "/")
	if kind != document.Source && kind != document.Profile {
		return true
	}
	switch versions := t.set.History(kind, name); {
	case len(versions) > 0 && position(versions[0].DocumentHeader) > held:
		message.Ended = append(message.Ended, versions[0].Public().GetDocument().GetHeader())
		return true
	case len(versions) > 0: // the member's own trust log tells it that it is no poller
		return position(versions[0].DocumentHeader) == held
	case held <= t.floor():
		if message.Forgotten == nil {
			message.Forgotten = map[string]uint64{}
		}
		message.Forgotten[key] = held
		return true
	}
	return false
}
