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

// A member follows a controller by holding a stream open, on which it receives updates of the trust
// log (the mesh's signed records), the policy, and three kinds of data about machines: facts
// (signed keys and endpoints), formats (the newest data version that each reads) and presence (who
// is up).
//
// In a large mesh an ordinary member subscribes only to the machines that concern it. This file
// calls such a follower a device, and decides which devices an update has to wake. The others get
// it with a periodic flush. Followers without a subscription watch for updates themselves.

const (
	// batchDelay is how long changes are batched before they are sent.
	batchDelay = 100 * time.Millisecond
	// revocationDelay is how long a revocation waits before it goes to every device. A revoked
	// laptop's technician is revoked next, and the wait lets Raft commit both before the fan-out
	// begins.
	revocationDelay = 500 * time.Millisecond
	// Revocations go out first on the members' heartbeat streams (see Hub.Revocations), where they
	// cost least. The streams of followers wait headStartPerDevice for each device.
	headStartPerDevice = 500 * time.Microsecond
)

// Config configures a Hub. Only Self and View are needed if no member is pooled. A pooled member
// gossips only in a small pool, and gets presence and checkpoints from its controller.
type Config struct {
	Self identity.NodeID
	View *view.Cache // this controller's copy of the mesh's state
	// Presence is the table of online machines that members are sent.
	Presence *heartbeat.Table
	// Attending lists only the machines that are connected to this controller. The other
	// controllers are sent this table, so that none passes on second-hand presence.
	Attending *heartbeat.Table
	// Checkpoints returns each controller's newest signed size and root hash of the audit log.
	Checkpoints func() []*warrenv1.Statement
	// Resumed returns the signed statements that controllers were restored to an older state, and
	// their details. It may be nil.
	Resumed func() (resumed, details []*warrenv1.Statement)
	// DiscardsNewer tells members to give up what was signed between this controller's backup and
	// its restore.
	DiscardsNewer bool
	// AwaitsMembers reports whether this controller was restored, and waits for its members. It may
	// be nil.
	AwaitsMembers func() bool
}

// Hub streams one controller's updates to the members that follow it. It wakes only the streams
// that a change concerns.
type Hub struct {
	cfg     Config
	revoked wake.Signal

	mu      sync.Mutex
	devices map[*stream]struct{}
	// common lists the relays and controllers, which concern everybody. It is sorted, and is
	// replaced rather than modified.
	common []identity.NodeID
	leader settledLeader // the Raft leader, debounced
}

// New returns a Hub without followers. It starts no goroutine.
func New(cfg Config) *Hub {
	return &Hub{cfg: cfg, devices: map[*stream]struct{}{}}
}

// scaleByDevices multiplies d by the number of devices that follow.
func (h *Hub) scaleByDevices(d time.Duration) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Duration(len(h.devices)) * d
}

// Introduce wakes the streams of devices that have a new peer. Wake would miss them, because their
// Follow requests do not name that peer yet.
func (h *Hub) Introduce(to []identity.NodeID) {
	h.wakeStreams(func(s *stream) bool { return mesh.Among(to, s.member) })
}

// Wake sends updates at once to the devices that are interested in any of these machines.
func (h *Hub) Wake(machines ...identity.NodeID) {
	machines = mesh.Sorted(machines)
	h.mu.Lock()
	concernsAll := haveCommonNode(machines, h.common)
	h.mu.Unlock()
	h.wakeStreams(func(s *stream) bool { return concernsAll || haveCommonNode(machines, s.wanted) })
}

// haveCommonNode reports whether two sorted lists share a machine. It iterates over the shorter
// list.
func haveCommonNode(a, b []identity.NodeID) bool {
	if len(a) > len(b) {
		a, b = b, a
	}
	return slices.ContainsFunc(a, func(id identity.NodeID) bool { return mesh.Among(b, id) })
}

func (h *Hub) wakeStreams(concerns func(*stream) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for s := range h.devices {
		if concerns(s) {
			select {
			case s.woken <- struct{}{}:
			default: // a wake-up is pending already
			}
		}
	}
}

// Run watches for changes and wakes the streams of the devices concerned, until ctx ends.
func (h *Hub) Run(ctx context.Context) error {
	var cursors feedCursors
	technicianNodes := map[identity.NodeID]bool{}
	previous := h.cfg.View.Now()
	for {
		cache := h.cfg.View
		viewChanged := cache.Watch()
		facts := cache.Facts().Watch()
		formats := cache.WatchFormats()
		presence := h.cfg.Presence.Watch()

		current := cache.Now()
		revoked := len(revocationsSince(current.Log, previous.Log)) > 0
		if revoked {
			retry.Pause(ctx, revocationDelay)
			current = cache.Now()
			h.revoked.Raise()
			retry.Pause(ctx, h.scaleByDevices(headStartPerDevice))
		}

		// Work out which machines the updates are about, or whether they concern everybody.
		machines, concernsAll := changedRecords(previous, current)
		machines = append(machines, h.updatedMachines(current.Log, &cursors)...)
		for _, t := range current.Log.Technicians() { // every device needs a new technician's endpoints
			if _, up := cache.Facts().Endpoints(t.Node); up && !technicianNodes[t.Node] {
				technicianNodes[t.Node] = true
				concernsAll = true
			}
		}
		previous = current

		h.mu.Lock()
		leaderChanged, recheckLeader := h.leader.observeLeader(current.Leader)
		h.mu.Unlock()
		if concernsAll || revoked || leaderChanged {
			h.wakeStreams(func(*stream) bool { return true })
		} else if len(machines) > 0 {
			h.Wake(machines...)
		}

		retry.Pause(ctx, batchDelay)
		select {
		case <-ctx.Done():
			return nil
		case <-viewChanged:
		case <-facts:
		case <-formats:
		case <-presence:
		case <-recheckLeader:
		}
	}
}

// updatedMachines returns the machines with new facts, formats or presence, and advances cursors.
// It also adds the controllers and new relays to h.common.
func (h *Hub) updatedMachines(log *trust.Log, cursors *feedCursors) (machines []identity.NodeID) {
	var v warrenv1.View
	v.Facts, cursors.facts = h.cfg.View.Facts().Since(cursors.facts)
	v.Formats, cursors.formats = h.cfg.View.Formats(cursors.formats)
	v.Presence, cursors.presence = h.cfg.Presence.Since(cursors.presence, nil)

	common := log.Controllers()
	for _, f := range v.GetFacts() {
		id := mesh.Subject(f) // the machine that the fact is about
		machines = append(machines, id)
		if e, _ := h.cfg.View.Facts().Endpoints(id); e.Relay != nil {
			if d, _ := log.Device(id); plan.MayRelay(d.Roles) {
				common = append(common, id)
			}
		}
	}
	for _, f := range v.GetFormats() {
		machines = append(machines, identity.NodeID(f.GetNode()))
	}
	for _, p := range v.GetPresence() {
		machines = append(machines, identity.NodeID(p.GetNode()))
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	h.common = mesh.Sorted(append(common, h.common...))
	return machines
}

// changedRecords returns the machines whose records differ between two views, or reports that the
// change concerns everybody. It ignores revocations, the leader, and new machines, which introduce
// themselves to their peers.
func changedRecords(previous, current view.Now) (machines []identity.NodeID, concernsAll bool) {
	if !slices.Equal(current.Voters, previous.Voters) || !bytes.Equal(current.PolicyText, previous.PolicyText) {
		return nil, true
	}

	oldLog := previous.Log
	log := current.Log
	if log == oldLog {
		return nil, false
	}
	if len(log.Technicians()) != len(oldLog.Technicians()) || !slices.Equal(log.Controllers(), oldLog.Controllers()) {
		return nil, true
	}
	// Changed counts the signed edits of records, so it falls only if history was rewound. A
	// mandate is a technician's right to manage a customer.
	if log.Changed() < oldLog.Changed() || !log.SameMandates(oldLog) {
		return nil, true
	}

	for _, s := range log.Changes(oldLog.Changed()) {
		var c warrenv1.Change
		if err := proto.Unmarshal(s.GetPayload(), &c); err != nil || len(c.GetSites()) > 0 {
			return nil, true
		}
		for _, m := range c.GetMembers() {
			d, _ := log.Device(identity.NodeID(m.GetNode())) // the log has checked its length
			isStockClient := d.Client != nil
			if isStockClient || d.IsGateway() || m.Gateway != nil {
				return nil, true // hosts and clients behind a gateway are in no stream's wanted list
			}
			machines = append(machines, d.ID)
		}
	}
	return machines, false
}

// Revocations sends all revocations, or an empty list if knownDigest is their digest. It then sends
// each new revocation, until ctx ends or send fails.
func (h *Hub) Revocations(ctx context.Context, knownDigest [16]byte, send func([]*warrenv1.Statement) error) error {
	sent := h.currentLog()
	if gossip.DigestRevocations(sent.Revocations()) != knownDigest {
		sent = nil
	}

	for first := true; ; first = false {
		revoked := h.revoked.Watch()
		log := h.currentLog()
		if added := revocationsSince(log, sent); first || len(added) > 0 {
			if err := send(added); err != nil {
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

// currentLog keeps the large copy of the view off the stacks of waiting streams.
//
//go:noinline
func (h *Hub) currentLog() *trust.Log { return h.cfg.View.Now().Log }

// revocationsSince returns the revocations of log that are not in sent, which may be nil. Every
// stream calls it, so it first skips the prefix that both logs share, by comparing pointers.
func revocationsSince(log, sent *trust.Log) []*warrenv1.Statement {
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
