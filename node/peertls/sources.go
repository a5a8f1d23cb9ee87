package peertls

import (
	"net"
	"net/netip"
	"sync"

	"warren/mesh/identity"
)

// sources count what each address holds open.
type sources struct {
	mu   sync.Mutex
	held map[netip.Addr]holding
	// members are connections by proven key.
	members map[identity.NodeID]int
}

// holding is what one address has: handshakes under way, and connections of
// strangers and of members. Behind one address there may be an office, so that
// only strangers are limited by it.
type holding struct{ handshakes, strangers, members int }

// wide6 is how much of an IPv6 address counts: behind it whoever has one
// address has all.
const wide6 = 64

// source is the address a connection comes from, or its network in IPv6.
func source(c net.Conn) netip.Addr { return SourceOf(c.RemoteAddr().String()) }

// SourceOf returns the address by which limits count a remote IP:PORT, which in IPv6 is a network.
func SourceOf(remote string) netip.Addr {
	a, err := netip.ParseAddrPort(remote)
	if err != nil {
		return netip.Addr{}
	}
	addr := a.Addr().Unmap()
	if addr.Is6() {
		p, _ := addr.Prefix(wide6) // of an address there always is one
		return p.Addr()
	}
	return addr
}

// greets counts a handshake that begins, or refuses it. Until it has ended a
// member cannot be told from a stranger, so that an address from which members
// have come may have more under way.
func (s *sources) greets(from netip.Addr) bool {
	return s.change(from, func(h *holding) bool {
		h.handshakes++
		return h.handshakes <= MaxHandshakesPerSource+HandshakesPerMember*h.members
	})
}

// greeted tells that a handshake has ended, one way or the other.
func (s *sources) greeted(from netip.Addr) {
	s.change(from, func(h *holding) bool {
		h.handshakes--
		return true
	})
}

// enters counts a connection, or refuses it: that of a member, who may be
// named, or of a stranger.
func (s *sources) enters(from netip.Addr, member bool, id identity.NodeID) bool {
	return s.change(from, func(h *holding) bool {
		if !member {
			h.strangers++
			return h.strangers <= MaxConnsPerSource
		}
		if !id.IsZero() {
			if s.members[id] >= MaxConnsPerMember {
				return false
			}
			if s.members == nil {
				s.members = map[identity.NodeID]int{}
			}
			s.members[id]++
		}
		h.members++
		return true
	})
}

// left tells that a connection has closed.
func (s *sources) left(from netip.Addr, member bool, id identity.NodeID) {
	s.change(from, func(h *holding) bool {
		if !member {
			h.strangers--
			return true
		}
		h.members--
		if s.members[id] > 1 {
			s.members[id]--
		} else {
			delete(s.members, id)
		}
		return true
	})
}

// change keeps what do makes of an address's holding, unless it says no.
func (s *sources) change(from netip.Addr, do func(*holding) bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.held[from]
	switch {
	case !do(&h):
		return false
	case h == (holding{}):
		delete(s.held, from)
	case s.held == nil:
		s.held = map[netip.Addr]holding{from: h}
	default:
		s.held[from] = h
	}
	return true
}
