package gossip

import (
	"net"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// Tell sends a statement to one peer, once and at once: the last word to a
// machine that is about to be put out. It does not say whether it arrived.
func (p *Pool) Tell(to identity.NodeID, s *warrenv1.Statement) {
	list := p.list.Load()
	if data, err := proto.Marshal(s); list != nil && err == nil && travels(s) && len(data) <= MaxBroadcast {
		p.send(list, to, [][]byte{data})
	}
}

// TellAndWait is Tell, and returns when the peer has answered a ping sent behind the
// statement. It tries twice, half a second each, and does not wait for a peer that
// is known to be down.
func (p *Pool) TellAndWait(to identity.NodeID, s *warrenv1.Statement) {
	for range 2 {
		p.Tell(to, s)
		list := p.list.Load()
		if m, ok := p.peers.one(to); list == nil || !ok || !m.Online && !m.Since.IsZero() {
			return
		}
		if _, err := list.Ping(to.String(), net.UDPAddrFromAddrPort(p.guard.addrPort(to))); err == nil {
			return
		}
	}
}
