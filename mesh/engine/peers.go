package engine

import (
	"net/netip"
	"slices"
	"time"

	"tailscale.com/ipn/ipnstate"

	"warren/mesh"
	"warren/mesh/identity"
)

// PeerStatus describes the traffic and the path of the tunnel to one peer.
type PeerStatus struct {
	ID               identity.NodeID
	RxBytes, TxBytes uint64
	LastHandshake    time.Time
	// Seen is the time of the peer's last handshake, ping or response. It does not advance without
	// traffic, so use gossip to learn whether a peer is up.
	Seen time.Time
	// Endpoint is the address to which packets are sent, and is invalid if there is no path. It is
	// only as fresh as Seen, because idle paths are not checked.
	Endpoint netip.AddrPort
}

// Peers returns the status of every configured peer, sorted by ID.
func (e *Engine) Peers() []PeerStatus {
	sb := &ipnstate.StatusBuilder{WantPeers: true}
	e.wg.UpdateStatus(sb)
	st := sb.Status()

	v := e.view.Load()
	out := make([]PeerStatus, 0, len(v.byID))
	for id, p := range v.byID {
		ps := PeerStatus{ID: id, Seen: e.tunnels.lastSeen(p.key)}
		if s, ok := st.Peer[p.key]; ok {
			ps.RxBytes = uint64(s.RxBytes)
			ps.TxBytes = uint64(s.TxBytes)
			ps.LastHandshake = s.LastHandshake
			if ps.Seen.Before(ps.LastHandshake) {
				ps.Seen = ps.LastHandshake
			}
			ps.Endpoint, _ = netip.ParseAddrPort(s.CurAddr)
		}
		out = append(out, ps)
	}

	slices.SortFunc(out, func(a, b PeerStatus) int { return slices.Compare(a.ID[:], b.ID[:]) })
	return out
}

// PathKind classifies the direct path to an underlay address.
func (e *Engine) PathKind(ep netip.AddrPort) mesh.PathKind {
	a := ep.Addr().Unmap()
	switch {
	case !ep.IsValid() || ep.Port() == 0:
		return mesh.PathNone
	case e.view.Load().detourVia(ep) != "":
		return mesh.PathMemberUDP
	case a.IsLoopback() || a.IsLinkLocalUnicast() || e.onLink(a):
		return mesh.PathLAN
	case a.Is4():
		return mesh.PathDirect4
	default:
		return mesh.PathDirect6
	}
}

// onLink reports whether a is in the subnet of a local interface other than the TUN device.
func (e *Engine) onLink(a netip.Addr) bool {
	st := e.monitor.InterfaceState()
	if st == nil {
		return false
	}

	for name, prefixes := range st.InterfaceIPs {
		if name == e.device && e.device != "" {
			continue
		}
		for _, p := range prefixes {
			if p.Contains(a) {
				return true
			}
		}
	}
	return false
}
