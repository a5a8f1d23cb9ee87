package console

import (
	"net"
	"sync"
)

// Limits on open connections to the web console, which every user of this machine can reach. They
// keep other local users from starving its real users. A connection is "known" if it comes from a
// local user whom the node serves, if it has presented a bearer token, or if the OS does not reveal
// its owner. Every other connection is a "stranger". Strangers are limited both in total and per
// local user.
const (
	maxKnown       = 192
	maxStrangers   = 64
	maxPerStranger = 16
)

// connLimiter counts and limits the connections to both loopback addresses.
type connLimiter struct {
	isKnownUser func(uid int) bool

	mu              sync.Mutex
	known           int
	strangers       int
	strangersByUser map[int]int // by local user
}

// connSlot is one connection's share of a connLimiter.
type connSlot struct {
	limiter  *connLimiter
	owner    int  // the UID at the other end, or noOwner
	stranger bool // guarded by limiter.mu
	released bool // guarded by limiter.mu
}

// acquireSlot returns a slot for a connection from the local user owner, or nil if none is free.
func (l *connLimiter) acquireSlot(owner int) *connSlot {
	stranger := owner != noOwner && !l.isKnownUser(owner)

	l.mu.Lock()
	defer l.mu.Unlock()
	if stranger && (l.strangers >= maxStrangers || l.strangersByUser[owner] >= maxPerStranger) {
		return nil
	}
	if !stranger && l.known >= maxKnown {
		return nil
	}

	slot := &connSlot{limiter: l, owner: owner, stranger: stranger}
	l.adjustCounts(slot, 1)
	return slot
}

// adjustCounts adds delta to the counts that include slot. The caller holds mu.
func (l *connLimiter) adjustCounts(slot *connSlot, delta int) {
	if !slot.stranger {
		l.known += delta
		return
	}

	l.strangers += delta
	l.strangersByUser[slot.owner] += delta
	if l.strangersByUser[slot.owner] == 0 {
		delete(l.strangersByUser, slot.owner)
	}
}

// markKnown counts a connection that has presented a bearer token as known, if that limit allows.
func (s *connSlot) markKnown() {
	s.limiter.mu.Lock()
	defer s.limiter.mu.Unlock()
	if s.stranger && !s.released && s.limiter.known < maxKnown {
		s.limiter.adjustCounts(s, -1)
		s.stranger = false
		s.limiter.adjustCounts(s, 1)
	}
}

// isStranger reports whether the connection still counts as a stranger.
func (s *connSlot) isStranger() bool {
	s.limiter.mu.Lock()
	defer s.limiter.mu.Unlock()
	return s.stranger
}

func (s *connSlot) release() {
	s.limiter.mu.Lock()
	defer s.limiter.mu.Unlock()
	if !s.released {
		s.released = true
		s.limiter.adjustCounts(s, -1)
	}
}

// limitedListener is a listener whose connections each take a slot.
type limitedListener struct {
	net.Listener
	limiter *connLimiter
}

// Accept implements net.Listener. It closes a new connection if no slot is free, so that idle
// connections do not keep other clients waiting in the OS's accept queue.
func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}

		if slot := l.limiter.acquireSlot(connOwner(c)); slot != nil {
			return &limitedConn{c, slot}, nil
		}
		_ = c.Close()
	}
}

// limitedConn is a connection that releases its slot when it is closed.
type limitedConn struct {
	net.Conn
	slot *connSlot
}

// Close implements net.Conn.
func (c *limitedConn) Close() error {
	defer c.slot.release()
	return c.Conn.Close()
}
