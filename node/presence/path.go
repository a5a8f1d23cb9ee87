package presence

import (
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh"
	"warren/mesh/gossip"
	"warren/mesh/identity"
	"warren/node/fault"
)

// NotUp is why there is no path to a member that has stated no keys.
const NotUp = "it has not been online yet"

// Path is how a peer is reached just now.
type Path struct {
	ID     identity.NodeID
	Online bool
	Pong   mesh.Pong
	// Since is when the path became what it is, as far as this node saw.
	Since time.Time
	// Reason says why there is no path, and Said says it for a page.
	Reason string
	Said   fault.Said
}

// Asked is false of a peer that was not pinged, since that would open a tunnel.
func (p Path) Asked() bool { return p.Said.Code != fault.TunnelClosed }

// Wire is the path as the API has it.
func (p Path) Wire() *warrenv1.Path {
	out := &warrenv1.Path{Kind: string(mesh.PathNone), Reason: p.Reason, Said: p.Said.Wire()}
	if p.Online {
		out.Kind = string(p.Pong.Kind)
		out.Via = p.Pong.Via
		if p.Pong.Endpoint.IsValid() {
			out.Endpoint = p.Pong.Endpoint.String()
		}
		out.RttMs = Milliseconds(p.Pong.RTT)
	}
	if !p.Since.IsZero() {
		out.Since = p.Since.UnixMilli()
	}
	return out
}

// Online joins what was heard of a peer with whether it answers us: it may be
// up although no path leads there, and answer before anybody has told of it.
func Online(p Path, m gossip.Member) (online bool, since int64) {
	at := m.Since
	if m.Power&gossip.Suspending != 0 { // an answer may be from just before
		p.Online = false
	}
	if p.Online && !m.Online {
		at = p.Since
	}
	if !at.IsZero() {
		since = at.UnixMilli()
	}
	return p.Online || m.Online, since
}

// Milliseconds is a round-trip time as the API has it.
func Milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// SameWay tells whether two paths differ in nothing but their times.
func SameWay(a, b *warrenv1.Path) bool {
	return a.GetKind() == b.GetKind() && a.GetVia() == b.GetVia() && a.GetEndpoint() == b.GetEndpoint() && a.GetReason() == b.GetReason()
}
