package gossip

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh"
	"warren/mesh/identity"
)

// Config configures a Pool, which is this machine's membership in a group of gossiping peers. The
// peers detect each other's failures, announce in signed metadata how up to date they are, and
// spread signed statements: machines' tunnel keys and endpoints, and revocations.
//
// Fields without a documented default are required.
type Config struct {
	// Key signs the metadata that this machine announces.
	Key  identity.NodeKey
	Mesh identity.MeshID

	// Packets and Streams are bound to mesh.GossipPort on this machine's overlay
	// address. Run takes them over and closes them.
	Packets net.PacketConn
	Streams net.Listener
	// Dial connects to a peer's mesh.GossipPort on its overlay address, and gives
	// up when ctx ends.
	Dial func(ctx context.Context, peer identity.NodeID) (net.Conn, error)

	// Member reports whether a machine is a live member according to the trust log. It is called
	// for every packet, from any goroutine, and must not block.
	Member func(identity.NodeID) bool

	// Facts returns the stored key and endpoint statements, with the most recently changed last.
	Facts func() []*warrenv1.Statement
	// Merge verifies and stores a statement, and reports whether it was new. Only new statements
	// are passed on to other peers. One goroutine calls it, and it may be slow: statements queue
	// meanwhile, and any that overflow the queue are dropped and arrive again with memberlist's
	// periodic state exchange.
	Merge func(*warrenv1.Statement) (isNew bool, err error)
	// Behind fetches from a peer that seems to be ahead of this machine in the trust log, the
	// record changes, the policy or the revocations. Calls do not overlap. If it is nil, nothing is
	// fetched.
	Behind func(ctx context.Context, peer identity.NodeID) error
	// Known reports whether a log with the given final hash and number of entries equals this
	// machine's log or is a prefix of it. It is called only for logs no longer than ours. If it is
	// nil, logs are not compared.
	Known func(hash [32]byte, entries uint64) bool
	// Notice receives the events that an operator should know of. Calls do not overlap. It may be
	// nil.
	Notice func(Event)

	// Online reports whether the controllers say that a peer in State.Quiet is up. It must not
	// block.
	Online func(identity.NodeID) bool
	// Stranded receives each new metadata in which a quiet peer says that it reaches no controller.
	// It must not block. Online and Stranded are required only if State has quiet peers.
	Stranded func(peer identity.NodeID, metadata []byte)

	// Batch makes memberlist gossip once a second, when the machine wakes for its probe anyway, and
	// to five times as many peers. Otherwise the machine wakes five times a second to check for
	// updates. Probes and statements are not affected.
	Batch bool

	// Log is silent by default.
	Log *slog.Logger
}

// State is the part of the node's state that gossip needs.
type State struct {
	// Peers are the members that this machine may talk to, excluding itself.
	Peers []identity.NodeID
	// Quiet lists, sorted, the peers whose presence the controllers report. Unless they send first,
	// they are sent no probes, and no updates except revocations.
	Quiet []identity.NodeID
	// Stranded is set while this machine belongs to a large mesh, in which it gossips with only a
	// small pool, and reaches no controller.
	Stranded bool
	// Roles are this machine's roles in the mesh.
	Roles Roles
	// Head is the end of this machine's trust log, the signed chain that defines the membership.
	Head Head
	// Policy is the revision of the stored policy text.
	Policy uint64
	// Changes is the number of stored changes, which are admins' signed edits of members' records.
	Changes uint64
	// SinceSites is how many of those changes come from the first change of a site or a client on.
	SinceSites uint64
	// Revocations are all stored revocations, with the newest last. They must not be modified.
	Revocations []*warrenv1.Statement
}

// EventKind is the type of an Event.
type EventKind int

const (
	// HeadBackwards means that a member whose log ended at Was now announces a shorter log. Its
	// disk was rolled back, or somebody has tampered with its log.
	HeadBackwards EventKind = iota + 1
	// HeadForked means that a member's log ends at Now, and is not a prefix of our log.
	HeadForked
)

// Event is an anomaly in a member's trust log that an operator should know of.
type Event struct {
	Kind EventKind
	Node identity.NodeID
	Was  Head // the member's earlier head, or our own head for HeadForked
	Now  Head // the head that the member announces
}

// Member is the last known status of a peer.
type Member struct {
	ID     identity.NodeID
	Online bool
	// Since is when Online last changed; zero if it never has.
	Since time.Time
	// Told is the latest metadata that the member announced; zero before the first.
	Told
}

// Stats counts the traffic of a pool since New.
type Stats struct {
	// Packets and Streams count the accepted traffic from peers.
	Packets, Streams uint64
	// Strangers counts packets and streams from addresses that belong to no peer.
	Strangers uint64

	Malformed uint64 // messages that could not be decoded
	Forged    uint64 // messages with a claim that their subject did not make
	Replayed  uint64 // messages with an outdated claim
	Unknown   uint64 // messages that were not about a peer

	Limited uint64 // messages beyond a peer's rate limit
	Dropped uint64 // messages that found a queue full
	Unsent  uint64 // messages that the socket refused

	Merged  uint64 // statements that were new
	Old     uint64 // statements that were already known
	Refused uint64 // statements that were rejected
	// Oversize statements were too long for a packet and went over streams.
	Oversize uint64
	// Expelled counts the members that were removed from memberlist because they are no longer
	// peers.
	Expelled uint64
}

// counters holds the live values of Stats.
type counters struct {
	packets, streams, strangers, malformed, forged, replayed, unknown atomic.Uint64
	limited, dropped, unsent, merged, old, refused, oversize          atomic.Uint64
	expelled                                                          atomic.Uint64
}

// countRefusal counts a well-formed message that was rejected with err.
func (c *counters) countRefusal(err error) {
	switch {
	case errors.Is(err, errNotPeer):
		c.unknown.Add(1)
	case errors.Is(err, errReplayed):
		c.replayed.Add(1)
	default:
		c.forged.Add(1)
	}
}

// New checks cfg and returns a Pool. It starts nothing.
func New(cfg Config) (*Pool, error) {
	switch {
	case cfg.Key.IsZero() || cfg.Mesh.IsZero():
		return nil, errors.New("gossip: a key and a mesh are needed")
	case cfg.Packets == nil || cfg.Streams == nil || cfg.Dial == nil:
		return nil, errors.New("gossip: sockets and Dial are needed")
	case cfg.Member == nil || cfg.Facts == nil || cfg.Merge == nil:
		return nil, errors.New("gossip: Member, Facts and Merge are needed")
	}

	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	cfg.Log = cfg.Log.With("part", "gossip")
	return newPool(cfg), nil
}

// memberlistConfig returns the configuration for memberlist, the library that detects failures.
func (p *Pool) memberlistConfig(t *transport) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	// memberlist is slower to declare a failure when other members do not confirm its suspicions.
	// That is the usual case if most machines have only a few peers, so the slowdown is limited.
	c.SuspicionMaxTimeoutMult = 3
	c.AwarenessMaxMultiplier = 3
	if p.cfg.Batch {
		c.GossipNodes *= int(c.ProbeInterval / c.GossipInterval)
		c.GossipInterval = c.ProbeInterval
	}

	c.Name = p.peers.self.String()
	c.BindPort = mesh.GossipPort
	c.AdvertisePort = mesh.GossipPort
	c.AdvertiseAddr = p.cfg.Mesh.Address(p.peers.self).String()
	c.Transport = t
	c.Label = p.guard.label
	c.ProtocolVersion = protocolVersion
	c.DelegateProtocolMin = delegateVersion
	c.DelegateProtocolVersion = delegateVersion
	c.DelegateProtocolMax = delegateVersion

	// A key that every laptop shares would protect nothing, and the tunnel already encrypts.
	// Compression would let a small packet expand into a large one.
	c.SecretKey = nil
	c.Keyring = nil
	c.EnableCompression = false
	c.UDPBufferSize = 1200 // the tunnel's MTU is 1,280
	c.HandoffQueueDepth = 4096
	c.RequireNodeNames = true
	c.DeadNodeReclaimTime = 30 * time.Second

	d := &delegate{pool: p, peers: p.peers}
	c.Delegate = d
	c.Events = d
	c.Alive = d
	c.Merge = d
	c.LogOutput = logWriter{p.cfg.Log}
	return c
}
