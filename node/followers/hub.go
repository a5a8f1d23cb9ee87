package followers

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/internal/wake"
	"warren/mesh"
	"warren/mesh/gossip"
	"warren/mesh/heartbeat"
	"warren/mesh/identity"
	"warren/node/plan"
	"warren/node/view"
)

const (
	// gather is how long changes are batched before they are sent.
	gather = 100 * time.Millisecond
	// gatherRevocations is how long a revocation waits before it goes to every device. A revoked
	// laptop's technician is revoked next, and the wait lets Raft commit both before the fan-out begins.
	gatherRevocations = 500 * time.Millisecond
	// Revocations go out on the heartbeat streams first, where they cost least. The streams of
	// followers wait headStartEach for each device.
	headStartEach = 500 * time.Microsecond
)

// Config of a Hub. Only Self and View are needed where no member is pooled.
type Config struct {
	Self identity.NodeID
	View *view.Cache
	// Presence is sent to members, and Attending to the other controllers.
	Presence, Attending *heartbeat.Table
	// Checkpoints are the newest of all controllers.
	Checkpoints func() []*warrenv1.Statement
	// Resumed are the controllers that resumed an older state; it may be nil.
	Resumed func() []*warrenv1.Statement
	// DiscardsNewer tells members to give up what was signed between this controller's backup and its restore.
	DiscardsNewer bool
}

// Hub serves the followers of one controller.
type Hub struct {
	cfg     Config
	revoked wake.Signal

	mu      sync.Mutex
	devices map[*stream]struct{}
	// common are the relays and controllers, which concern everybody; sorted, and replaced whole.
	common []identity.NodeID
	leader settledLeader
}

// New starts nothing.
func New(cfg Config) *Hub {
	return &Hub{cfg: cfg, devices: map[*stream]struct{}{}}
}

// each multiplies d by the number of devices that follow.
func (h *Hub) each(d time.Duration) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Duration(len(h.devices)) * d
}

// Introduce wakes the streams of devices that have a new peer. Wake would miss them, because their
// Follow requests do not name that peer yet.
func (h *Hub) Introduce(to []identity.NodeID) {
	h.wake(func(s *stream) bool { return mesh.Among(to, s.member) })
}

// Wake has news sent at once to the devices that any of these machines concern.
func (h *Hub) Wake(about ...identity.NodeID) {
	about = mesh.Sorted(about)
	h.mu.Lock()
	everybody := overlap(about, h.common)
	h.mu.Unlock()
	h.wake(func(s *stream) bool { return everybody || overlap(about, s.wanted) })
}

// overlap tells whether two sorted lists share a machine, at a cost that follows the shorter one.
func overlap(a, b []identity.NodeID) bool {
	if len(a) > len(b) {
		a, b = b, a
	}
	return slices.ContainsFunc(a, func(id identity.NodeID) bool { return mesh.Among(b, id) })
}

func (h *Hub) wake(concerns func(*stream) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for s := range h.devices {
		if concerns(s) {
			select {
			case s.woken <- struct{}{}:
			default:
			}
		}
	}
}

// Run wakes the streams of devices, until ctx ends.
func (h *Hub) Run(ctx context.Context) error {
	var seen position
	laptops := map[identity.NodeID]bool{}
	before := h.cfg.View.Now()
	for {
		v := h.cfg.View
		agreed := v.Watch()
		facts := v.Facts().Watch()
		formats := v.WatchFormats()
		presence := h.cfg.Presence.Watch()
		now := v.Now()
		revoked := len(beyond(now.Log, before.Log)) > 0
		if revoked {
			retry.Pause(ctx, gatherRevocations)
			now = v.Now()
			h.revoked.Raise()
			retry.Pause(ctx, h.each(headStartEach))
		}
		about, everybody := changed(before, now)
		about = append(about, h.moved(now.Log, &seen)...)
		for _, t := range now.Log.Technicians() { // every device needs a new technician's endpoints
			if _, up := v.Facts().Endpoints(t.Node); up && !laptops[t.Node] {
				laptops[t.Node], everybody = true, true
			}
		}
		before = now
		h.mu.Lock()
		elected, settled := h.leader.note(now.Leader)
		h.mu.Unlock()
		if everybody || revoked || elected {
			h.wake(func(*stream) bool { return true })
		} else if len(about) > 0 {
			h.Wake(about...)
		}
		retry.Pause(ctx, gather)
		select {
		case <-ctx.Done():
			return nil
		case <-agreed:
		case <-facts:
		case <-formats:
		case <-presence:
		case <-settled:
		}
	}
}

// moved names the machines with new facts, formats or presence, and notes new relays.
func (h *Hub) moved(log *trust.Log, seen *position) (about []identity.NodeID) {
	var v warrenv1.View
	v.Facts, seen.facts = h.cfg.View.Facts().Since(seen.facts)
	v.Formats, seen.formats = h.cfg.View.Formats(seen.formats)
	v.Presence, seen.presence = h.cfg.Presence.Since(seen.presence, nil)
	common := log.Controllers()
	for _, f := range v.GetFacts() {
		id := mesh.Subject(f)
		about = append(about, id)
		if e, _ := h.cfg.View.Facts().Endpoints(id); e.Relay != nil {
			if d, _ := log.Device(id); plan.MayRelay(d.Roles) {
				common = append(common, id)
			}
		}
	}
	for _, f := range v.GetFormats() {
		about = append(about, identity.NodeID(f.GetNode()))
	}
	for _, p := range v.GetPresence() {
		about = append(about, identity.NodeID(p.GetNode()))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.common = mesh.Sorted(append(common, h.common...))
	return about
}

// changed returns the machines whose records differ between two views, or that the change concerns
// everybody. It ignores revocations, the leader, and new machines, which introduce themselves to their peers.
func changed(before, now view.Now) (about []identity.NodeID, everybody bool) {
	if !slices.Equal(now.Voters, before.Voters) || !bytes.Equal(now.PolicyText, before.PolicyText) {
		return nil, true
	}
	was := before.Log
	log := now.Log
	if log == was {
		return nil, false
	}
	if len(log.Technicians()) != len(was.Technicians()) || !slices.Equal(log.Controllers(), was.Controllers()) || log.Changed() < was.Changed() ||
		!log.SameMandates(was) {
		return nil, true
	}
	for _, s := range log.Changes(was.Changed()) {
		var c warrenv1.Change
		if err := proto.Unmarshal(s.GetPayload(), &c); err != nil || len(c.GetSites()) > 0 {
			return nil, true
		}
		for _, m := range c.GetMembers() {
			d, _ := log.Device(identity.NodeID(m.GetNode())) // the log has checked its length
			if d.Client != nil || d.IsGateway() || m.Gateway != nil {
				return nil, true // hosts and clients behind a gateway are in no stream's wanted list
			}
			about = append(about, d.ID)
		}
	}
	return about, false
}

// Revocations sends all revocations, or an empty list if held is their digest. It then sends each
// new one, until ctx ends or send fails.
func (h *Hub) Revocations(ctx context.Context, held [16]byte, send func([]*warrenv1.Statement) error) error {
	sent := h.cfg.View.Now().Log
	if gossip.DigestRevocations(sent.Revocations()) != held {
		sent = nil
	}
	for first := true; ; first = false {
		revoked := h.revoked.Watch()
		log := h.cfg.View.Now().Log
		if news := beyond(log, sent); first || len(news) > 0 {
			if err := send(news); err != nil {
				return err
			}
		}
		sent = log
		select {
		case <-ctx.Done():
			return nil
		case <-revoked:
		}
	}
}

// beyond are the revocations of log that were not in the log that was sent, which may be nil.
// Every stream asks, so unlike view.Beyond it hashes nothing that the two logs share in memory.
func beyond(log, sent *trust.Log) []*warrenv1.Statement {
	if log == sent {
		return nil
	}
	all := log.Revocations()
	if sent == nil {
		return all
	}
	had := sent.Revocations()
	for len(all) > 0 && len(had) > 0 && all[0] == had[0] {
		all = all[1:]
		had = had[1:]
	}
	known := map[string]bool{}
	for _, s := range had {
		known[string(s.GetPayload())] = true
	}
	return slices.DeleteFunc(all, func(s *warrenv1.Statement) bool { return known[string(s.GetPayload())] })
}
