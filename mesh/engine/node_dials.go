package engine

import (
	"net/netip"
	"sync"

	"tailscale.com/net/packet"
	"tailscale.com/types/ipproto"
)

// nodeDials holds the TCP connections that the node itself is dialling, in ModeKernel. Only these
// may reach the mesh's own ports on peers. The source cannot identify the node, because other
// programs on the machine share its overlay address, and systems differ in who may bind which port.
// The node's UDP never passes through the operating system; see udpSockets.
type nodeDials struct {
	open sync.Map // a set of nodeDial
}

// nodeDial is a TCP connection that is being dialled.
type nodeDial struct{ from, to netip.AddrPort }

// add permits a dial until done is called.
func (d *nodeDials) add(dial nodeDial) (done func()) {
	d.open.Store(dial, nil)
	return func() { d.open.Delete(dial) }
}

// allowsPacket reports whether the operating system may send p to one of the mesh's own ports. For
// TCP it checks only SYNs, since no other segment can open a connection.
func (d *nodeDials) allowsPacket(p *packet.Parsed) bool {
	if p.IPProto == ipproto.UDP {
		return false
	}
	if !p.IsTCPSyn() {
		return true
	}

	_, ok := d.open.Load(nodeDial{p.Src, p.Dst})
	return ok
}
