package presence

import (
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh"
	"warren/mesh/gossip"
	"warren/mesh/identity"
	"warren/node/fault"
)

// NotUp is the reason why there is no path to a member that has announced no keys.
const NotUp = "it has not been online yet"

// Path is the result of pinging a peer: the network path to it, or the reason why there is none.
type Path struct {
	ID     identity.NodeID
	Online bool
	Pong   mesh.Pong
	// Since is when this node saw the path last change.
	Since time.Time
	// Reason says in English why there is no path.
	Reason string
	// Said is the same reason as a code that the web console translates.
	Said fault.Said
}

// Asked reports whether the peer was pinged. It is false if the ping was skipped to avoid opening a
// tunnel.
func (p Path) Asked() bool { return p.Said.Code != fault.TunnelClosed }

// Wire converts the path to its API message.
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

// Online combines a ping result with the peer's gossip state. A peer may be up although this node
// has no path to it, and may answer a ping before gossip reports it. since is in Unix milliseconds,
// or 0.
func Online(p Path, m gossip.Member) (online bool, since int64) {
	at := m.Since
	if m.Power&gossip.Suspending != 0 { // the pong may be from just before the suspension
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

// Milliseconds converts a round-trip time to the API's unit.
func Milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// SameWay reports whether two paths are equal apart from their times.
func SameWay(a, b *warrenv1.Path) bool {
	sameRoute := a.GetKind() == b.GetKind() && a.GetVia() == b.GetVia() && a.GetEndpoint() == b.GetEndpoint()
	return sameRoute && a.GetReason() == b.GetReason()
}
