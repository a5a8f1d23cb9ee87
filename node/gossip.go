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

// gossipDial bounds the way to a peer: who is away is asked again soon, and
// each attempt keeps path discovery busy.
const gossipDial = 3 * time.Second

// gossiper is this machine's part in the pool. A nil one does nothing: the
// overlay's addresses come with the first plan, its sockets after that.
type gossiper struct {
	node *member
	pool *gossip.Pool
	// connect dials inside the overlay.
	connect func(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error)

	mu  sync.Mutex
	odd map[identity.NodeID]gossip.Event // the last one about a member
	// signs are the signs of life of its pool that this machine has yet to hand on.
	signs map[identity.NodeID][]byte

	// stranded is set while this machine reaches no controller of a large mesh, and factsThen
	// is the version of the facts when that began.
	stranded  atomic.Bool
	factsThen atomic.Uint64
	// signed is raised with each sign of life, and revoked with each revocation that no
	// controller has brought.
	signed, revoked wake.Signal

	early pendingStatements
}

// openGossip takes the pool's sockets in the overlay.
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
	g := &gossiper{node: m, connect: connect, odd: map[identity.NodeID]gossip.Event{}, signs: map[identity.NodeID][]byte{}}
	self, _ := m.view.Now().Log.Device(m.key.ID())
	g.pool, err = gossip.New(gossip.Config{
		Key: m.key, Mesh: m.mesh, Packets: packets, Streams: streams, Dial: g.dial(mesh.GossipPort),
		Member: g.member, Facts: g.facts, Merge: g.merge, Behind: g.behind, Known: g.known, Notice: g.notice,
		Online: func(id identity.NodeID) bool { return m.presence.Get(id).Online }, Stranded: g.keepSign,
		Batch: rolesOf(self)&(gossip.Controller|gossip.Gateway) == 0,
		Log:   m.log,
	})
	if err != nil {
		packets.Close()
		streams.Close()
		return err
	}
	m.gossip = g
	g.apply(m.view.Now(), m.now())
	return nil
}

func (g *gossiper) run(ctx context.Context) error {
	if err := g.pool.Run(ctx); err != nil && ctx.Err() == nil {
		return fmt.Errorf("gossip: %w", err)
	}
	return nil
}

// apply tells the pool whom this machine meets now, and what it holds.
func (g *gossiper) apply(now view.Now, p plan.Plan) {
	if g == nil {
		return
	}
	s := gossip.State{
		Head: gossip.Head{Hash: now.Log.Head(), Entries: now.Log.Len()}, Revocations: now.Log.Revocations(),
		Changes: now.Log.Changed(), SinceSites: now.Log.Changed() - now.Log.ChangedBeforeSites(),
	}
	if p.Pool == nil {
		for _, peer := range p.Mesh.Peers {
			s.Peers = append(s.Peers, peer.ID)
		}
	} else {
		s.Peers = slices.Concat(p.Pool.Members, p.Pool.Older)
		if s.Stranded = g.stranded.Load(); !s.Stranded {
			s.Quiet = p.Pool.Members
		}
	}
	g.node.controller.expect(p, g.pool.Absent)
	if d, ok := now.Log.Device(g.node.key.ID()); ok {
		s.Roles = rolesOf(d)
	}
	if now.PolicyText != nil {
		_, s.Policy = now.Log.Policy()
	}
	g.pool.Apply(s)
	for _, f := range g.early.take(time.Now()) {
		switch news, err := g.node.view.Facts().Merge(f.statement); {
		case errors.Is(err, mesh.ErrStranger):
			g.early.keep(f)
		case news:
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

// Say spreads a statement that this machine has taken in.
func (g *gossiper) Say(s *warrenv1.Statement) {
	if g == nil {
		return
	}
	g.lastWord(s, g.pool.TellAndWait)
	if identity.Type(s.GetType()) == identity.TypeRevocation {
		g.revoked.Raise()
	}
	if err := g.pool.Broadcast(s); err != nil {
		g.node.log.Warn("statement does not travel", "part", "gossip", "err", err)
	}
}

func (g *gossiper) member(id identity.NodeID) bool {
	d, ok := g.node.view.Now().Log.Device(id)
	return ok && !d.Gone() && d.Client == nil
}

// merge takes in what others state, each after its own verification.
func (g *gossiper) merge(s *warrenv1.Statement) (news bool, err error) {
	switch identity.Type(s.GetType()) {
	case identity.TypeRevocation:
		g.lastWord(s, g.pool.Tell)
		news, err := g.node.view.Revoke(s)
		if news {
			g.revoked.Raise()
		}
		return news, err
	case identity.TypeCheckpoint:
		return g.node.auditor.hear(s)
	default:
		news, err := g.node.view.Facts().Merge(s)
		if errors.Is(err, mesh.ErrStranger) {
			g.early.keep(pendingStatement{s, time.Now()})
		}
		return news, err
	}
}

// facts are what the pool compares with others: of keys, endpoints, and what
// controllers vouch for.
func (g *gossiper) facts() []*warrenv1.Statement {
	return append(g.node.auditor.witness.Statements(), g.peersFacts()...)
}

// peersFacts are the keys and endpoints that are passed on: in a large mesh, those of the pool.
func (g *gossiper) peersFacts() []*warrenv1.Statement {
	pool := g.node.now().Pool
	if pool == nil {
		return g.node.view.Facts().All()
	}
	facts, _ := g.node.view.Facts().OfSince(slices.Concat(pool.Members, pool.Older, []identity.NodeID{g.node.key.ID()}), 0)
	return facts
}

// lastWord lets a machine that a revocation puts out hear of it while the
// tunnel to it still stands, so that it ends its sessions by itself.
func (g *gossiper) lastWord(s *warrenv1.Statement, tell func(identity.NodeID, *warrenv1.Statement)) {
	var m warrenv1.Revocation
	log := g.node.view.Now().Log
	if next, err := log.Revoke(s); err != nil || next == log {
		return
	}
	if err := proto.Unmarshal(s.GetPayload(), &m); err == nil && m.GetKind() == warrenv1.RevocationKind_REVOCATION_KIND_NODE {
		tell(identity.NodeID(m.GetTarget()), s) // its length was checked with the rest
	}
}

func (g *gossiper) known(hash [32]byte, entries uint64) bool {
	return entries == 0 || g.node.view.Now().Log.Contains(hash, entries-1)
}

func (g *gossiper) dial(port uint16) func(context.Context, identity.NodeID) (net.Conn, error) {
	return func(ctx context.Context, peer identity.NodeID) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, gossipDial)
		defer cancel()
		return g.connect(ctx, "tcp", netip.AddrPortFrom(g.node.mesh.Address(peer), port))
	}
}

// askNewer asks a peer, through the tunnel, for what it holds beyond req.
func (g *gossiper) askNewer(ctx context.Context, peer identity.NodeID, req *warrenv1.NewerRequest) (*warrenv1.View, error) {
	dial := g.dial(mesh.PeerPort)
	c, done := client.NewNews(func(ctx context.Context) (net.Conn, error) { return dial(ctx, peer) })
	defer done()
	return c.Newer(ctx, req)
}

// behind fetches from a peer what it holds and this machine does not.
func (g *gossiper) behind(ctx context.Context, peer identity.NodeID) error {
	req := g.node.view.Now().Request()
	entries, head := g.node.view.Verified() // a long log comes with one part for each call
	req.Entries = entries
	req.Head = head[:]
	v, err := g.askNewer(ctx, peer, req)
	if err != nil {
		return err
	}
	if v.GetFromSequence() != entries {
		return errors.New("it sent entries nobody asked for")
	}
	if r := g.node.replica.Load(); r != nil && len(v.GetEntries())+len(v.GetChanges()) > 0 {
		r.catchUp.Hear(peer, catchup.PositionOf(v))
	}
	return g.mergeFromPeer(v)
}

// mergeFromPeer takes over as much of a View as a peer may tell this machine.
func (g *gossiper) mergeFromPeer(v *warrenv1.View) error {
	if g.node.replica.Load().feedsView() || g.node.isDiscarded(v) {
		byReplica(v)
	}
	_, err := g.node.view.Merge(hearsay(v))
	return err
}

// hearsay is a peer's View without what only controllers say of themselves.
func hearsay(v *warrenv1.View) *warrenv1.View {
	v.Controller = nil
	v.Leader = nil
	v.Voters = nil
	v.Revision = 0
	v.Formats = nil
	v.KeptElsewhere = nil
	return v
}

// notice keeps what a person should know of a member's head.
func (g *gossiper) notice(e gossip.Event) {
	g.node.log.Warn("head of a member does not fit", "part", "gossip", "node", e.Node.Short(), "was", e.Was.Entries, "now", e.Now.Entries)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.odd[e.Node] = e
}

// problems tells of heads that do not fit, as long as they do not.
func (g *gossiper) problems() []problem.Problem {
	g.mu.Lock()
	defer g.mu.Unlock()
	log := g.node.view.Now().Log
	var out []problem.Problem
	for _, m := range g.pool.Picture() {
		if d, ok := log.Device(m.ID); ok {
			if p, odd := oddHead(d.Name, m, g.odd[m.ID], g.known); odd {
				out = append(out, p)
			}
		}
	}
	return out
}

// oddHead says what is odd about a member's head, where it still is.
func oddHead(name string, m gossip.Member, e gossip.Event, known func([32]byte, uint64) bool) (p problem.Problem, odd bool) {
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
