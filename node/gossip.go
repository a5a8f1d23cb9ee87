package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/internal/wake"
	"warren/mesh"
	"warren/mesh/gossip"
	"warren/mesh/identity"
	"warren/node/catchup"
	"warren/node/client"
	"warren/node/plan"
	"warren/node/problem"
	"warren/node/view"
)

// gossipDialTimeout limits a connection attempt to a peer. It is short, because an absent peer is
// retried soon, and each attempt keeps path discovery busy.
const gossipDialTimeout = 3 * time.Second

// gossiper connects this node to its pool, the peers with which it gossips. Gossip spreads presence
// and three kinds of signed statements: facts (a machine's keys or endpoints), revocations and
// audit checkpoints. Peers also compare the heads of their trust logs, the hash chain of
// memberships, and a machine that is behind fetches the rest into its view, its copy of the mesh's
// state.
//
// In a small mesh all peers gossip. In a large mesh plan.Plan.Pool selects a few, and the
// controllers report presence.
//
// The gossiper is nil during the first plan, because its sockets need the overlay addresses that
// this plan sets up; applyPlan and Say then do nothing.
type gossiper struct {
	node *member
	pool *gossip.Pool
	// connect dials inside the overlay.
	connect func(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error)

	mu            sync.Mutex
	headAnomalies map[identity.NodeID]gossip.Event // the last suspicious log head of each member
	// signsOfLife holds the signed metadata of pool members that reach no controller, until this
	// machine has forwarded it to the controllers.
	signsOfLife map[identity.NodeID][]byte

	// stranded is set while this machine reaches no controller of a large mesh.
	stranded atomic.Bool
	// strandedFactsVersion is the facts' change counter at the moment when stranded was set.
	strandedFactsVersion atomic.Uint64

	signOfLifeQueued wake.Signal // raised for each addition to signsOfLife
	revoked          wake.Signal // raised for each revocation that did not come from a controller

	picture pictureCache
	pending pendingStatements // facts whose signers are not in the trust log yet
}

// openGossip opens the gossip sockets in the overlay and joins the pool.
func (m *member) openGossip(ctx context.Context) error {
	at := netip.AddrPortFrom(m.mesh.Address(m.key.ID()), mesh.GossipPort)
	packets, err := m.engine.ListenPacket(at)
	if err != nil {
		return fmt.Errorf("gossip socket: %w", err)
	}

	streams, err := m.engine.Listen(ctx, at)
	if err != nil {
		packets.Close()
		return fmt.Errorf("gossip port: %w", err)
	}
	return m.joinPool(packets, streams, m.engine.Dial)
}

// joinPool makes the gossiper, which takes over the sockets.
func (m *member) joinPool(packets net.PacketConn, streams net.Listener, connect func(context.Context, string, netip.AddrPort) (net.Conn, error)) (err error) {
	g := &gossiper{node: m, connect: connect, headAnomalies: map[identity.NodeID]gossip.Event{}, signsOfLife: map[identity.NodeID][]byte{}}
	self, _ := m.view.Now().Log.Device(m.key.ID())
	g.pool, err = gossip.New(gossip.Config{
		Key: m.key, Mesh: m.mesh, Packets: packets, Streams: streams, Dial: g.dialerFor(mesh.GossipPort),
		Member: g.isMember, Facts: g.sharedStatements, Merge: g.mergeStatement, Behind: g.catchUpFromPeer, Known: g.isKnownHead, Notice: g.recordHeadAnomaly,
		Online: func(id identity.NodeID) bool { return m.presence.Get(id).Online }, Stranded: g.queueSignOfLife,
		Batch: rolesOf(self)&(gossip.Controller|gossip.Gateway) == 0, // other roles gossip less often
		Log:   m.log,
	})
	if err != nil {
		packets.Close()
		streams.Close()
		return err
	}

	m.gossip = g
	g.applyPlan(m.view.Now(), m.currentPlan())
	return nil
}

func (g *gossiper) run(ctx context.Context) error {
	if err := g.pool.Run(ctx); err != nil && ctx.Err() == nil {
		return fmt.Errorf("gossip: %w", err)
	}
	return nil
}

// applyPlan gives the pool this machine's current peers, log head and policy. It then retries the
// statements whose signers were unknown.
func (g *gossiper) applyPlan(snapshot view.Now, p plan.Plan) {
	if g == nil {
		return
	}

	state := gossip.State{
		Head: gossip.Head{Hash: snapshot.Log.Head(), Entries: snapshot.Log.Len()}, Revocations: snapshot.Log.Revocations(),
		// Changes are signed edits of members' records. Gossip's metadata counts those from the
		// first change of a site or a client on separately.
		Changes: snapshot.Log.Changed(), SinceSites: snapshot.Log.Changed() - snapshot.Log.ChangedBeforeSites(),
	}

	if isSmallMesh := p.Pool == nil; isSmallMesh {
		for _, peer := range p.Mesh.Peers {
			state.Peers = append(state.Peers, peer.ID)
		}
	} else {
		state.Peers = p.Pool.Members
		state.Stranded = g.stranded.Load()
		if !state.Stranded {
			state.Quiet = p.Pool.Members // not probed, since the controllers report their presence
		}
	}

	g.node.controller.expectHeartbeats(p, g.pool.Absent)
	if d, ok := snapshot.Log.Device(g.node.key.ID()); ok {
		state.Roles = rolesOf(d)
	}
	if snapshot.PolicyText != nil {
		_, state.Policy = snapshot.Log.Policy() // the policy's revision
	}
	g.pool.Apply(state)

	for _, f := range g.pending.takeAll(time.Now()) {
		switch isNew, err := g.node.view.Facts().Merge(f.statement); {
		case errors.Is(err, mesh.ErrStranger):
			g.pending.add(f)
		case isNew:
			g.Say(f.statement)
		}
	}
}

func rolesOf(d trust.Device) (out gossip.Roles) {
	for _, role := range d.Roles {
		switch role {
		case trust.RoleController:
			out |= gossip.Controller
		case trust.RoleGateway:
			out |= gossip.Gateway
		case trust.RoleTechnician:
			out |= gossip.Technician
		case trust.RoleDevice:
			out |= gossip.Device
		case trust.RoleRelay:
			out |= gossip.Relay
		}
	}
	return out
}

// Say broadcasts a statement that this machine has already accepted.
func (g *gossiper) Say(s *warrenv1.Statement) {
	if g == nil {
		return
	}

	g.notifyRevoked(s, g.pool.TellAndWait)
	if identity.Type(s.GetType()) == identity.TypeRevocation {
		g.revoked.Raise()
	}
	if err := g.pool.Broadcast(s); err != nil {
		g.node.log.Warn("statement does not travel", "part", "gossip", "err", err)
	}
}

// isMember reports whether id is a current member that runs warren, not a stock WireGuard client.
func (g *gossiper) isMember(id identity.NodeID) bool {
	d, ok := g.node.view.Now().Log.Device(id)
	isStockClient := d.Client != nil
	return ok && !d.Gone() && !isStockClient // Gone is revoked or removed
}

// mergeStatement verifies and stores a statement from a peer, according to its type.
func (g *gossiper) mergeStatement(s *warrenv1.Statement) (isNew bool, err error) {
	switch identity.Type(s.GetType()) {
	case identity.TypeRevocation:
		g.notifyRevoked(s, g.pool.Tell)
		isNew, err := g.node.view.Revoke(s)
		if isNew {
			g.revoked.Raise()
		}
		return isNew, err
	case identity.TypeCheckpoint:
		return g.node.auditor.addCheckpoint(s)
	default: // a fact
		isNew, err := g.node.view.Facts().Merge(s)
		if errors.Is(err, mesh.ErrStranger) {
			g.pending.add(pendingStatement{s, time.Now()})
		}
		return isNew, err
	}
}

// sharedStatements returns the statements that the pool synchronises with peers: keys, endpoints
// and the controllers' audit checkpoints.
func (g *gossiper) sharedStatements() []*warrenv1.Statement {
	return append(g.node.auditor.witness.Statements(), g.peersFacts()...)
}

// peersFacts returns the keys and endpoints to pass on. A large mesh passes on only the pool's.
func (g *gossiper) peersFacts() []*warrenv1.Statement {
	pool := g.node.currentPlan().Pool
	if pool == nil {
		return g.node.view.Facts().All()
	}
	facts, _ := g.node.view.Facts().OfSince(slices.Concat(pool.Members, []identity.NodeID{g.node.key.ID()}), 0)
	return facts
}

// notifyRevoked sends s to the machine that it revokes, if s is a new and valid revocation. This
// happens while the tunnel to that machine is still up, so that it ends its sessions by itself.
func (g *gossiper) notifyRevoked(s *warrenv1.Statement, send func(identity.NodeID, *warrenv1.Statement)) {
	var revocation warrenv1.Revocation
	log := g.node.view.Now().Log
	// This is only a trial: Revoke returns a new log, or the same log if s is already known.
	if next, err := log.Revoke(s); err != nil || next == log {
		return
	}

	if err := proto.Unmarshal(s.GetPayload(), &revocation); err == nil && revocation.GetKind() == warrenv1.RevocationKind_REVOCATION_KIND_NODE {
		send(identity.NodeID(revocation.GetTarget()), s) // Revoke has checked the target's length
	}
}

// isKnownHead reports whether a log with this head and length is a prefix of this machine's trust
// log.
func (g *gossiper) isKnownHead(hash [32]byte, entries uint64) bool {
	return entries == 0 || g.node.view.Now().Log.Contains(hash, entries-1)
}

func (g *gossiper) dialerFor(port uint16) func(context.Context, identity.NodeID) (net.Conn, error) {
	return func(ctx context.Context, peer identity.NodeID) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, gossipDialTimeout)
		defer cancel()
		return g.connect(ctx, "tcp", netip.AddrPortFrom(g.node.mesh.Address(peer), port))
	}
}

// fetchNewer asks a peer, through the tunnel, for state that is newer than the position in req.
func (g *gossiper) fetchNewer(ctx context.Context, peer identity.NodeID, req *warrenv1.NewerRequest) (*warrenv1.View, error) {
	dial := g.dialerFor(mesh.PeerPort)
	c, done := client.NewNews(func(ctx context.Context) (net.Conn, error) { return dial(ctx, peer) })
	defer done()
	return c.Newer(ctx, req)
}

// catchUpFromPeer fetches and merges the state that a peer has and this machine lacks.
func (g *gossiper) catchUpFromPeer(ctx context.Context, peer identity.NodeID) error {
	req := g.node.view.Now().Request()
	entries, head := g.node.view.Verified() // a long log arrives in parts, one per call
	req.Entries = entries
	req.Head = head[:]

	v, err := g.fetchNewer(ctx, peer, req)
	if err != nil {
		return err
	}
	if v.GetFromSequence() != entries {
		return errors.New("it sent entries nobody asked for")
	}

	// A controller that was restored from a backup needs to know which members are ahead of it.
	if r := g.node.replica.Load(); r != nil && len(v.GetEntries())+len(v.GetChanges()) > 0 {
		r.catchUp.Hear(peer, catchup.PositionOf(v))
	}
	return g.mergeFromPeer(v)
}

// mergeFromPeer merges the parts of v that this machine may accept from a peer. It leaves out the
// log and the policy if this controller takes them from Raft, or if an admin discarded them in a
// restore.
func (g *gossiper) mergeFromPeer(v *warrenv1.View) error {
	if g.node.replica.Load().feedsView() || g.node.isDiscarded(v) {
		stripReplicatedState(v)
	}
	_, err := g.node.view.Merge(stripControllerFields(v))
	return err
}

// stripControllerFields clears the fields that only a controller may report, and returns v.
func stripControllerFields(v *warrenv1.View) *warrenv1.View {
	v.Controller = nil
	v.Leader = nil
	v.Voters = nil
	v.Revision = 0
	v.Formats = nil
	v.KeptElsewhere = nil
	return v
}

// recordHeadAnomaly logs and remembers that a member's trust log has forked or gone backwards.
func (g *gossiper) recordHeadAnomaly(e gossip.Event) {
	g.node.log.Warn("head of a member does not fit", "part", "gossip", "node", e.Node.Short(), "was", e.Was.Entries, "now", e.Now.Entries)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.headAnomalies[e.Node] = e
}

// listProblems returns the anomalies of members' log heads that still persist.
func (g *gossiper) listProblems() []problem.Problem {
	g.mu.Lock()
	defer g.mu.Unlock()

	log := g.node.view.Now().Log
	var out []problem.Problem
	peers := g.pool.Picture()
	for _, m := range peers {
		if d, ok := log.Device(m.ID); ok {
			if p, persists := headProblem(d.Name, m, g.headAnomalies[m.ID], g.isKnownHead); persists {
				out = append(out, p)
			}
		}
	}
	return out
}

// headProblem returns the problem for the anomaly e, in which a member's log head went from e.Was
// to e.Now, if the member's current head still shows it.
func headProblem(name string, m gossip.Member, e gossip.Event, known func([32]byte, uint64) bool) (p problem.Problem, persists bool) {
	p.Target = name
	switch {
	case e.Kind == gossip.HeadForked && m.Head == e.Now && !known(m.Head.Hash, m.Head.Entries):
		p.Code = problem.LogDiffers
		p.Severity = problem.Critical
		p.Args = []string{name, fmt.Sprint(m.Head.Entries)}
		p.Summary = fmt.Sprintf("machine %q holds another history of the mesh than this one, of %d entries", name, m.Head.Entries)
		p.Hint = problem.AfterRollback + "warren status on other machines to compare, and revoke the one that is wrong"
		return p, true
	case e.Kind == gossip.HeadBackwards && m.Head.Entries < e.Was.Entries:
		p.Code = problem.LogWentBack
		p.Severity = problem.Warning
		p.Args = []string{name, fmt.Sprint(m.Head.Entries), fmt.Sprint(e.Was.Entries)}
		p.Summary = fmt.Sprintf("machine %q holds %d entries of the log and held %d: its disk was set back, or somebody keeps news from it", name, m.Head.Entries, e.Was.Entries)
		return p, true
	}
	return p, false
}
