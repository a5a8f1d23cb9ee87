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

// Config is what a Pool is made of. Fields without a default are needed.
type Config struct {
	// Key signs what this machine says of itself.
	Key  identity.NodeKey
	Mesh identity.MeshID

	// Packets and Streams are bound to mesh.GossipPort on this machine's overlay
	// address. Run takes them over and closes them.
	Packets net.PacketConn
	Streams net.Listener
	// Dial connects to a peer's mesh.GossipPort on its overlay address, and gives
	// up when ctx ends.
	Dial func(ctx context.Context, peer identity.NodeID) (net.Conn, error)

	// Member says whether a machine is a live member of the trust log. It is
	// asked for every packet, from any goroutine, and answers at once.
	Member func(identity.NodeID) bool

	// Facts gives the key and endpoint statements held, those that changed
	// last at the end.
	Facts func() []*warrenv1.Statement
	// Merge verifies and takes in a statement, a fact or a revocation, and
	// reports whether it was news. Only what was news goes on to others. It is
	// called by one goroutine and may take its time: meanwhile statements
	// queue, and beyond the queue they are dropped and come again by push/pull.
	Merge func(*warrenv1.Statement) (news bool, err error)
	// Behind is called when a peer seems to hold more of the log, of the changes
	// of its records, of the policy or of the revocations, to fetch that from it. One call at a time;
	// the next comes when it has returned. Nil: nobody asks.
	Behind func(ctx context.Context, peer identity.NodeID) error
	// Known reports whether a log that has entries entries and ends in hash is
	// this machine's own or the beginning of it. It is asked for heads no
	// longer than ours. Nil: heads are not compared.
	Known func(hash [32]byte, entries uint64) bool
	// Notice is told what a person should know; nil: nobody is. One call at a
	// time.
	Notice func(Event)

	// Online tells whether the controllers say that a quiet peer is up. It answers at once.
	Online func(identity.NodeID) bool
	// Stranded is given each new metadata in which a quiet peer says that it reaches no
	// controller. It must not block. Both are needed where State has quiet peers.
	Stranded func(peer identity.NodeID, metadata []byte)

	// Batch passes the library's news on once a second, when the machine wakes for its
	// probe anyway, and to five times as many peers. Otherwise it wakes five times a
	// second to look for some. Probes and statements are the same either way.
	Batch bool

	// Log is silent by default.
	Log *slog.Logger
}

// State is what the rest of the machine knows, as far as it matters here.
type State struct {
	// Peers are the members this machine may meet; itself left out.
	Peers []identity.NodeID
	// Quiet are those of the peers for which the controllers answer; sorted. They are sent
	// no probes and no news but revocations, unless they speak first.
	Quiet []identity.NodeID
	// Stranded is set while a member of a small pool reaches no controller.
	Stranded bool
	Roles    Roles
	Head     Head
	// Policy is the revision of the policy text held.
	Policy uint64
	// Changes is the number of changes of members' records held.
	Changes uint64
	// SinceSites is as in Told.
	SinceSites uint64
	// Revocations are all that are held, newest at the end. Read only.
	Revocations []*warrenv1.Statement
}

// EventKind is what happened.
type EventKind int

// HeadBackwards: a member that held Was says now that it holds less. Its disk
// was set back, or somebody plays with its log.
// HeadForked: a member holds Now, and that is not the beginning of our log.
const (
	HeadBackwards EventKind = iota + 1
	HeadForked
)

// Event is something a person should know.
type Event struct {
	Kind     EventKind
	Node     identity.NodeID
	Was, Now Head
}

// Member is how a peer is, as far as heard.
type Member struct {
	ID     identity.NodeID
	Online bool
	// Since is when Online became what it is; zero where it never changed.
	Since time.Time
	// Told is what the member said of itself last; zero before.
	Told
}

// Stats counts what went through a pool since New.
type Stats struct {
	// Packets and Streams of peers that were let through.
	Packets, Streams uint64
	// Strangers are packets and streams from addresses that are no peer's.
	Strangers uint64
	// Malformed could not be read. Forged said what the one it speaks of did
	// not say, Replayed what it says no more, Unknown speaks of no peer.
	Malformed, Forged, Replayed, Unknown uint64
	// Limited came from peers that sent too much, Dropped met a full queue,
	// Unsent was not taken by the socket.
	Limited, Dropped, Unsent uint64
	// Statements by what Merge said of them.
	Merged, Old, Refused uint64
	// Oversize statements were too long for a packet and went over streams.
	Oversize uint64
	// Expelled counts members put out of the list because they are peers no
	// more.
	Expelled uint64
}

type counters struct {
	packets, streams, strangers, malformed, forged, replayed, unknown atomic.Uint64
	limited, dropped, unsent, merged, old, refused, oversize          atomic.Uint64
	expelled                                                          atomic.Uint64
}

// refuse counts what was understood and not let through.
func (c *counters) refuse(err error) {
	switch {
	case errors.Is(err, errStranger):
		c.unknown.Add(1)
	case errors.Is(err, errReplayed):
		c.replayed.Add(1)
	default:
		c.forged.Add(1)
	}
}

// New checks cfg. It starts nothing.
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

// library is the configuration of memberlist.
func (p *Pool) library(t *transport) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	// The library makes a member slow to judge when others do not confirm what
	// it sees. Where most machines meet a few only, that is the rule.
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
	c.ProtocolVersion = protocol
	c.DelegateProtocolMin = states
	c.DelegateProtocolVersion = states
	c.DelegateProtocolMax = states
	// One key on every laptop would guard nothing, and the tunnel encrypts
	// already. Compression would let a small packet become a large one.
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
	c.LogOutput = said{p.cfg.Log}
	return c
}
