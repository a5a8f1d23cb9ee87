package engine

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"unsafe"

	"tailscale.com/wgengine/magicsock"

	"warren/mesh/identity"
)

// detour is an additional path to a peer, on which the engine's caller carries the encrypted
// packets. The tunnel library knows it as one more endpoint of the peer, on loopback.
type detour struct {
	*net.UDPConn
	engine   *Engine
	peer     identity.NodeID
	via      string // the name of the member that passes the packets on
	endpoint netip.AddrPort
}

// OpenDetour adds a path to a peer, until the returned socket is closed. The caller reads the
// encrypted packets for the peer from it, and writes the peer's packets to it. Pings report the
// path as relayed by the member via. A better path is still preferred.
func (e *Engine) OpenDetour(peer identity.NodeID, via string) (net.Conn, error) {
	conn, err := net.DialUDP("udp4", nil, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(e.Port())})
	if err != nil {
		return nil, fmt.Errorf("open a path through %s: %w", via, err)
	}
	d := &detour{UDPConn: conn, engine: e, peer: peer, via: via, endpoint: netip.MustParseAddrPort(conn.LocalAddr().String())}

	e.changeDetours(func(all []*detour) []*detour { return append(all, d) })
	return d, nil
}

// Close removes the path.
func (d *detour) Close() error {
	d.engine.changeDetours(func(all []*detour) []*detour {
		return slices.DeleteFunc(all, func(other *detour) bool { return other == d })
	})
	return d.UDPConn.Close()
}

func (e *Engine) changeDetours(change func([]*detour) []*detour) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return
	}

	prev := e.view.Load()
	next := newView(prev.cfg, e.public, prev, change(slices.Clone(prev.detours)))
	e.view.Store(next)
	e.applyPeers(prev, next)
}

// withDetours returns p with its detours among its endpoints.
func (v *view) withDetours(p Peer) Peer {
	for _, d := range v.detours {
		if d.peer == p.ID {
			p.Endpoints = append(slices.Clip(p.Endpoints), d.endpoint)
		}
	}
	return p
}

// detourVia returns the name of the member behind an endpoint, or "" if it is no detour.
func (v *view) detourVia(endpoint netip.AddrPort) string {
	for _, d := range v.detours {
		if d.endpoint == endpoint {
			return d.via
		}
	}
	return ""
}

// PunchHole sends an empty datagram from the tunnel's port, so that a stateful firewall on this
// host admits packets from that address for a while. The library sends only to peers and does not
// expose its sockets, so the private field is read by reflection.
func (e *Engine) PunchHole(to netip.AddrPort) error {
	name := "pconn4"
	if to.Addr().Is6() {
		name = "pconn6"
	}
	field := reflect.ValueOf(e.sock).Elem().FieldByName(name)
	if !field.IsValid() || field.Type() != reflect.TypeFor[magicsock.RebindingUDPConn]() {
		return errors.ErrUnsupported
	}

	socket := (*magicsock.RebindingUDPConn)(unsafe.Pointer(field.UnsafeAddr()))
	_, err := socket.WriteToUDPAddrPort(nil, to)
	return err
}
