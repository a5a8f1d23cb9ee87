package gossip

import (
	"net"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// Tell sends a statement directly to one peer, once. It is meant for the last message to a machine
// that is about to be removed from the pool, such as its revocation. It does not report whether the
// statement arrived.
func (p *Pool) Tell(to identity.NodeID, s *warrenv1.Statement) {
	list := p.list.Load()
	data, err := proto.Marshal(s)
	if list == nil || err != nil {
		return
	}

	if isGossipType(s) && len(data) <= MaxBroadcast {
		p.sendInPackets(list, to, [][]byte{data})
	}
}

// TellAndWait calls Tell, and waits until the peer has responded to a ping sent after the
// statement. It tries twice, for half a second each, and does not wait for a peer that is known to
// be down.
func (p *Pool) TellAndWait(to identity.NodeID, s *warrenv1.Statement) {
	for range 2 {
		p.Tell(to, s)

		list := p.list.Load()
		m, ok := p.peers.findMember(to)
		isKnownDown := !m.Online && !m.Since.IsZero()
		if list == nil || !ok || isKnownDown {
			return
		}

		if _, err := list.Ping(to.String(), net.UDPAddrFromAddrPort(p.guard.addrPort(to))); err == nil {
			return
		}
	}
}
