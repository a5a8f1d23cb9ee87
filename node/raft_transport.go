package node

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"warren/consensus/store"
	"warren/mesh/identity"
	"warren/node/peertls"
)

// raftLayer carries Raft traffic between controllers over the node port. The peer must be a
// controller according to the trust log. That is checked for each new connection, in either
// direction, and again whenever the trust log changes.
type raftLayer struct {
	member *member

	mu     sync.Mutex
	dialed map[*raftConn]struct{}
}

func newRaftLayer(m *member) *raftLayer {
	return &raftLayer{member: m, dialed: map[*raftConn]struct{}{}}
}

// Accept, Close and Addr implement net.Listener. member.admitPeer has already checked the peer.
func (l *raftLayer) Accept() (net.Conn, error) { return l.member.port.Protocol(peertls.Raft).Accept() }

func (l *raftLayer) Close() error   { return l.member.port.Protocol(peertls.Raft).Close() }
func (l *raftLayer) Addr() net.Addr { return raftAddr(l.member.key.ID().String()) }

// Dial implements store.StreamLayer.
func (l *raftLayer) Dial(address store.Address, timeout time.Duration) (net.Conn, error) {
	id, err := identity.ParseNodeID(string(address))
	if err != nil {
		return nil, err
	}
	if err := l.checkController(id); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	conn, err := peertls.DialAny(ctx, l.member.key, id, peertls.Raft, l.member.addressesOf(id))
	if err != nil {
		return nil, err
	}

	d := &raftConn{Conn: conn, layer: l, to: id}
	l.mu.Lock()
	l.dialed[d] = struct{}{}
	l.mu.Unlock()
	if err := l.checkController(id); err != nil { // the peer may have been removed meanwhile
		_ = d.Close()
		return nil, err
	}
	return d, nil
}

// checkController fails unless id is a controller. It also refuses a fenced one, which belongs to
// the old cluster that a restore has replaced.
func (l *raftLayer) checkController(id identity.NodeID) error {
	if !l.member.view.Now().Log.IsController(id) || l.member.isFenced(id) {
		return fmt.Errorf("node %s is no controller", id.Short())
	}
	return nil
}

// dropFormerControllers closes the outgoing connections to machines that are no longer controllers.
func (l *raftLayer) dropFormerControllers() {
	l.mu.Lock()
	var closing []*raftConn
	for d := range l.dialed {
		if l.checkController(d.to) != nil {
			closing = append(closing, d)
		}
	}
	l.mu.Unlock()

	for _, d := range closing {
		_ = d.Close()
	}
}

// raftConn is an outgoing connection that its raftLayer tracks, in order to be able to close it.
type raftConn struct {
	net.Conn
	layer *raftLayer
	to    identity.NodeID
}

func (c *raftConn) Close() error {
	c.layer.mu.Lock()
	delete(c.layer.dialed, c)
	c.layer.mu.Unlock()
	return c.Conn.Close()
}

type raftAddr string

func (raftAddr) Network() string  { return "warren" }
func (a raftAddr) String() string { return string(a) }
