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
	// lookEvery is how often a controller looks for pollers that do not follow it.
	lookEvery = time.Second
	// nudgeAgain is the longest pause between two nudges of a member.
	nudgeAgain = 15 * time.Second
	// nudgesAtOnce bounds the nudges under way.
	nudgesAtOnce = 64
	// assignmentSize is the number of bytes from which documents go into the next message.
	assignmentSize = 256 << 10
)

// dispatcher gives pollers their documents, on a controller.
type dispatcher struct {
	controller host.Controller
	view       *view.Cache
	// nudge tells why a member cannot poll; "" where it can, or has not answered.
	nudge func(context.Context, identity.NodeID) string
	// changed fires when the table is replaced, and stopped is closed when run returns.
	changed wake.Signal
	stopped chan struct{}

	building sync.Mutex
	index    signed.Index
	table    *table

	mu        sync.Mutex
	following map[identity.NodeID]int
	absent    map[identity.NodeID]*absentee
}

// table is who polls what. It is immutable.
type table struct {
	set      document.Set
	log      *trust.Log
	sources  map[identity.NodeID][]*document.Version
	profiles []*document.Version
	// floor is the highest position that the set has forgotten. No document up to it can come any more.
	floor func() uint64
}

// absentee is a poller that does not follow this controller.
type absentee struct {
	backoff retry.Backoff
	due     time.Time
	nudging bool
	unable  string
}

// now is the table of the newest documents and the newest trust log.
func (d *dispatcher) now() *table {
	d.building.Lock()
	defer d.building.Unlock()
	set, log := d.controller.Documents(), d.view.Now().Log
	if d.table != nil && d.table.set.Sequence() == set.Sequence() && d.table.log == log {
		return d.table
	}
	t := &table{set: set, log: log, sources: map[identity.NodeID][]*document.Version{}}
	t.floor = sync.OnceValue(func() uint64 { return set.Snapshot().GetFloor() })
	for _, s := range d.index.Sources(set) {
		for _, poller := range records.Pollers(s.Source, log) {
			t.sources[poller.ID] = append(t.sources[poller.ID], s.Version)
		}
	}
	for v := range set.Newest() {
		if v.Kind == document.Profile && !v.Deleted {
			t.profiles = append(t.profiles, v)
		}
	}
	d.table = t
	d.changed.Raise()
	return t
}

// run keeps the table current and nudges pollers, until ctx ends.
func (d *dispatcher) run(ctx context.Context) error {
	defer close(d.stopped)
	var nudges errgroup.Group
	nudges.SetLimit(nudgesAtOnce)
	for {
		ordered, trusted := d.controller.State().Watch(), d.view.Watch()
		d.nudgeAbsent(ctx, &nudges)
		select {
		case <-ctx.Done():
			return nudges.Wait()
		case <-ordered:
		case <-trusted:
		case <-time.After(lookEvery):
		}
	}
}

func (d *dispatcher) nudgeAbsent(ctx context.Context, nudges *errgroup.Group) {
	t, roster := d.now(), d.controller.Roster()
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.absent, func(id identity.NodeID, _ *absentee) bool { return t.sources[id] == nil || d.following[id] > 0 })
	for id := range t.sources {
		if d.following[id] > 0 {
			continue
		}
		a := d.absent[id]
		if a == nil {
			a = &absentee{backoff: retry.Backoff{First: lookEvery / 2, Max: nudgeAgain}}
			d.absent[id] = a
		}
		if roster.Machine(id.String()).GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE {
			a.backoff.Reset()
			a.due = time.Time{}
		} else if !a.nudging && !time.Now().Before(a.due) {
			a.nudging = nudges.TryGo(func() error {
				unable := d.nudge(ctx, id)
				d.mu.Lock()
				defer d.mu.Unlock()
				a.nudging = false
				a.unable = unable
				a.due = time.Now().Add(a.backoff.Next())
				return nil
			})
		}
	}
}

func (d *dispatcher) cannotPoll(id identity.NodeID) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if a := d.absent[id]; a != nil {
		return a.unable
	}
	return ""
}

// Follow implements AssignmentService.
func (d *dispatcher) Follow(ctx context.Context, req *agentlessv1.FollowRequest, stream agentlessv1connect.AssignmentServiceFollowServerStream) error {
	from, _ := peertls.PeerFrom(ctx)
	d.count(from.ID, 1)
	defer d.count(from.ID, -1)
	held := map[string]uint64{}
	maps.Copy(held, req.GetHeld())
	for first := true; ; first = false {
		changed := d.changed.Watch()
		if err := d.now().send(from.ID, held, first, stream.Send); err != nil {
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

func (d *dispatcher) count(id identity.NodeID, n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.following[id] += n; d.following[id] == 0 {
		delete(d.following, id)
	}
}

// send tells a member how its documents differ from held, and brings held up to date. Where
// they do not differ it sends a message only if always is set.
func (t *table) send(to identity.NodeID, held map[string]uint64, always bool, send func(*agentlessv1.Assignment) error) error {
	var assigned []*document.Version
	if d, ok := t.log.Device(to); ok && records.CanPoll(d) {
		assigned = slices.Concat(t.profiles, t.sources[to])
	}
	a, size := &agentlessv1.Assignment{}, 0
	ended := maps.Clone(held)
	for _, v := range assigned {
		key := keyOf(v.Kind, v.Name)
		delete(ended, key)
		if held[key] == position(v.DocumentHeader) {
			continue
		}
		if size > assignmentSize {
			if err := send(a); err != nil {
				return err
			}
			a, size = &agentlessv1.Assignment{}, 0
		}
		stored, err := proto.Marshal(v.Public())
		if err != nil {
			return err
		}
		a.Documents = append(a.Documents, stored)
		size += len(stored)
		held[key] = position(v.DocumentHeader)
	}
	for key, last := range ended {
		if t.end(key, last, a) {
			delete(held, key)
		}
	}
	if !always && proto.Size(a) == 0 {
		return nil
	}
	a.Complete = true
	return send(a)
}

// end adds to a what became of a document that a member holds and is not assigned. It is false
// where this controller has not seen that revision yet. A source's body goes to its pollers alone.
func (t *table) end(key string, held uint64, a *agentlessv1.Assignment) bool {
	kind, name, _ := strings.Cut(key, "/")
	if kind != document.Source && kind != document.Profile {
		return true
	}
	switch versions := t.set.History(kind, name); {
	case len(versions) > 0 && position(versions[0].DocumentHeader) > held:
		a.Ended = append(a.Ended, versions[0].Public().GetDocument().GetHeader())
		return true
	case len(versions) > 0: // the member's own trust log tells it that it is no poller
		return position(versions[0].DocumentHeader) == held
	case held <= t.floor():
		if a.Forgotten == nil {
			a.Forgotten = map[string]uint64{}
		}
		a.Forgotten[key] = held
		return true
	}
	return false
}
