package peertls

import (
	"net"
	"net/netip"
	"sync"

	"warren/mesh/identity"
)

// sourceLimiter counts and limits the handshakes and connections that each source address has open.
type sourceLimiter struct {
	mu        sync.Mutex
	byAddress map[netip.Addr]sourceCounts
	// members counts the connections of each authenticated member.
	members map[identity.NodeID]int
}

// sourceCounts holds one address's handshakes in progress, and its connections from non-members
// (strangers) and members. A whole office may be behind one address, so only the strangers'
// connections are limited by address.
type sourceCounts struct{ handshakes, strangers, members int }

// ipv6PrefixBits is the prefix length by which IPv6 callers are counted, since the owner of one
// address can use its whole /64.
const ipv6PrefixBits = 64

// connSource returns the address under which a connection is counted.
func connSource(c net.Conn) netip.Addr { return SourceOf(c.RemoteAddr().String()) }

// SourceOf returns the address under which limits count a remote IP:PORT. For IPv6 it is the
// network.
func SourceOf(remote string) netip.Addr {
	a, err := netip.ParseAddrPort(remote)
	if err != nil {
		return netip.Addr{}
	}

	addr := a.Addr().Unmap()
	if addr.Is6() {
		p, _ := addr.Prefix(ipv6PrefixBits) // cannot fail for an IPv6 address
		return p.Addr()
	}
	return addr
}

// beginHandshake counts a new handshake, or returns false if the address has too many. A member
// cannot be told from a stranger until the handshake ends, so an address with members' connections
// has a higher limit.
func (s *sourceLimiter) beginHandshake(from netip.Addr) bool {
	return s.updateCounts(from, func(counts *sourceCounts) bool {
		counts.handshakes++
		return counts.handshakes <= MaxHandshakesPerSource+HandshakesPerMember*counts.members
	})
}

// endHandshake records that a handshake has succeeded or failed.
func (s *sourceLimiter) endHandshake(from netip.Addr) {
	s.updateCounts(from, func(counts *sourceCounts) bool {
		counts.handshakes--
		return true
	})
}

// addConn counts a member's or a stranger's connection, or returns false if it would exceed a
// limit. id is zero if the member's ID is not known.
func (s *sourceLimiter) addConn(from netip.Addr, member bool, id identity.NodeID) bool {
	return s.updateCounts(from, func(counts *sourceCounts) bool {
		if !member {
			counts.strangers++
			return counts.strangers <= MaxConnsPerSource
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
		counts.members++
		return true
	})
}

// removeConn records that a connection has closed.
func (s *sourceLimiter) removeConn(from netip.Addr, member bool, id identity.NodeID) {
	s.updateCounts(from, func(counts *sourceCounts) bool {
		if !member {
			counts.strangers--
			return true
		}

		counts.members--
		if s.members[id] > 1 {
			s.members[id]--
		} else {
			delete(s.members, id)
		}
		return true
	})
}

// updateCounts calls update on a copy of an address's counts, and stores the copy if update returns
// true.
func (s *sourceLimiter) updateCounts(from netip.Addr, update func(*sourceCounts) bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	counts := s.byAddress[from]
	switch {
	case !update(&counts):
		return false
	case counts == (sourceCounts{}):
		delete(s.byAddress, from)
	case s.byAddress == nil:
		s.byAddress = map[netip.Addr]sourceCounts{from: counts}
	default:
		s.byAddress[from] = counts
	}
	return true
}
