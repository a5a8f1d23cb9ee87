package direct

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"warren/api/warren/job/v1/jobv1connect"
	"warren/mesh/identity"
	"warren/node/client"
)

// One command tends to follow another, and connecting costs both ends about as much as running a
// short command. Up to maxIdle connections therefore stay open for idleTime.
const maxIdle, idleTime = 256, time.Minute

// Link is one connection to a machine's runner. It never reconnects, so that its user knows whether
// a request may have arrived.
type Link struct {
	jobv1connect.RunnerServiceClient
	conn   *watchedConn
	hangUp func()
	expiry *time.Timer // closes the link when it has been idle for idleTime
}

// watchedConn is a connection that remembers whether it was closed.
type watchedConn struct {
	net.Conn
	closed atomic.Bool
}

func (c *watchedConn) Close() error {
	c.closed.Store(true)
	return c.Conn.Close()
}

// NewLink returns a link that owns conn. name is the machine's name, for error messages.
func NewLink(conn net.Conn, name string) *Link {
	l := &Link{conn: &watchedConn{Conn: conn}}
	var dialled atomic.Bool
	l.RunnerServiceClient, l.hangUp = client.NewRunner(func(context.Context) (net.Conn, error) {
		if dialled.Swap(true) {
			_ = l.conn.Close()
			return nil, client.Lost(name)
		}
		return l.conn, nil
	})
	return l
}

// Close ends the connection.
func (l *Link) Close() {
	l.hangUp()
	_ = l.conn.Close()
}

// Links is a pool of idle connections, with at most one for each machine.
type Links struct {
	mu     sync.Mutex
	idle   map[identity.NodeID]*Link
	closed bool
}

// Take removes the idle connection to a machine from the pool, and returns it. It returns nil if
// there is none that seems alive.
func (ls *Links) Take(node identity.NodeID) *Link {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.idle[node]
	delete(ls.idle, node)
	// If the timer cannot be stopped, it has fired and is closing the link.
	if l == nil || !l.expiry.Stop() || l.conn.closed.Load() {
		return nil
	}
	return l
}

// Put adds a connection that is no longer in use to the pool. It closes the connection if the pool
// cannot keep it.
func (ls *Links) Put(node identity.NodeID, l *Link) {
	ls.mu.Lock()
	defer ls.mu.Unlock()

	cannotKeep := ls.closed || ls.idle[node] != nil || len(ls.idle) >= maxIdle
	if cannotKeep || l.conn.closed.Load() {
		l.Close()
		return
	}

	if ls.idle == nil {
		ls.idle = map[identity.NodeID]*Link{}
	}
	ls.idle[node], l.expiry = l, time.AfterFunc(idleTime, func() {
		l.Close()
		ls.mu.Lock()
		defer ls.mu.Unlock()
		if ls.idle[node] == l {
			delete(ls.idle, node)
		}
	})
}

func (ls *Links) closeAll() {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for _, l := range ls.idle {
		l.expiry.Stop()
		l.Close()
	}
	ls.idle = nil
	ls.closed = true
}
