package engine

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tailscale/wireguard-go/tun"
	"gvisor.dev/gvisor/pkg/tcpip/transport/tcp"
	"tailscale.com/net/packet"
	"tailscale.com/types/ipproto"

	"warren/mesh"
)

const (
	// maxSynDelay is how long a new connection waits for the answer to its probe.
	maxSynDelay = 100 * time.Millisecond
	// blockedFor is how long a blocked port is not probed again, since firewalls log each probe.
	blockedFor = 5 * time.Minute
	// maxProbes bounds the probes for new connections. Further connections go to gVisor.
	maxProbes = 256
	// firstBypassPort begins gVisor's source ports, above those that Linux uses by default.
	firstBypassPort = 61000
)

// bypass keeps the warren node's own TCP ports reachable if the host's firewall blocks them. The
// node listens on each of them twice: in the kernel, and in gVisor, a userspace TCP/IP stack that
// no firewall sees. bypass wraps the TUN device, and picks the stack for each incoming connection:
//
//	tunnel -> rules -> guard -> bypass -+-> device -> firewall -> kernel -+-> Listen, Dial
//	                                    +-> gVisor -----------------------+
//
// The kernel is faster, so it gets each connection that it would accept. A probe finds that out, by
// writing a made-up SYN to the device and waiting for the response. Packets of all other ports
// always go to the device.
type bypass struct {
	tun.GRODevice
	guard  *guard     // the engine's packet checks and routing
	kernel *hostStack // the kernel's sockets
	gvisor *userStack // gVisor's sockets

	// dialsBlocked is set while the latest dial has succeeded only from gVisor.
	dialsBlocked atomic.Bool
	probing      sync.WaitGroup

	mu         sync.RWMutex // guards the following
	admissions map[inboundKey]admission
	probeCount int
	closed     bool
}

// inboundKey identifies the connections of one member to one of the node's ports.
type inboundKey struct {
	from netip.Addr
	port uint16
}

// admission records how the firewall has treated the connections of one inboundKey.
type admission struct {
	// usedKernel is set once the kernel has been given a connection.
	usedKernel   bool
	blockedUntil time.Time
}

func newBypass(dev tun.GRODevice, name string, g *guard, mtu int) (*bypass, error) {
	const handleLocal = true // packets to the stack's own addresses stay inside it
	gvisor, err := newUserStack(g.routeFromStack, mtu, handleLocal)
	if err != nil {
		return nil, err
	}
	_ = gvisor.ip.SetPortRange(firstBypassPort, 1<<16-1) // fails only for an empty range

	kernel := &hostStack{device: name, nodeDials: &g.nodeDials}
	return &bypass{GRODevice: dev, guard: g, kernel: kernel, gvisor: gvisor, admissions: map[inboundKey]admission{}}, nil
}

func (b *bypass) setAddresses(want []netip.Prefix) error {
	return errors.Join(b.kernel.setAddresses(want), b.gvisor.setAddresses(want))
}

func (b *bypass) close() {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()

	b.probing.Wait()
	b.gvisor.close()
}

// Write implements tun.Device. It gives each packet to the stack that has its connection.
func (b *bypass) Write(packets [][]byte, offset int) (int, error) {
	forKernel := packets[:0]
	var forGVisor [][]byte
	var p packet.Parsed
	var previous flow
	var to receiver
	for _, raw := range packets {
		p.Decode(raw[offset:])
		if !isNodeSegment(&p) {
			forKernel = append(forKernel, raw)
			continue
		}

		// Most segments of a batch continue the connection of the one before.
		current := flow{p.Src, p.Dst}
		if current != previous || p.IsTCPSyn() || to == heldForProbe {
			to = b.chooseReceiver(&p)
			previous = current
		}
		switch to {
		case kernelReceives:
			forKernel = append(forKernel, raw)
		case gvisorReceives:
			forGVisor = append(forGVisor, raw)
		case heldForProbe: // deliverAfterProbe has a copy
		}
	}

	b.writeToGVisor(forGVisor, offset)
	if len(forKernel) == 0 {
		return len(packets), nil
	}
	return b.GRODevice.Write(forKernel, offset)
}

// isNodeSegment reports whether p goes to a TCP port that the node serves, or comes from a port
// that the node dials.
func isNodeSegment(p *packet.Parsed) bool {
	return p.IPProto == ipproto.TCP && (mesh.BypassesFirewall(p.Dst.Port()) || mesh.OwnPort(p.Src.Port()))
}

// receiver says which stack gets a segment.
type receiver int

const (
	kernelReceives receiver = iota
	gvisorReceives
	heldForProbe
)

// chooseReceiver picks the stack for a segment of one of the node's ports.
func (b *bypass) chooseReceiver(p *packet.Parsed) receiver {
	socket := findTCPEndpoint(b.gvisor.ip, p.Dst, p.Src)
	if socket == nil || b.guard.view.Load().byAddr[p.Src.Addr()] == nil {
		return kernelReceives // gVisor has no such socket, or the sender is not a peer
	}
	if tcp.EndpointState(socket.State()) != tcp.StateListen {
		return gvisorReceives // the connection already exists in gVisor
	}

	// gVisor has only a listener, so the connection is new, or the kernel's, or stale.
	key := inboundKey{p.Src.Addr(), p.Dst.Port()}
	if p.IsTCPSyn() {
		return b.startProbe(key, p)
	}

	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.admissions[key].usedKernel {
		return kernelReceives
	}
	// The connection predates this process. gVisor resets it, whereas a firewall would leave it
	// hanging.
	return gvisorReceives
}

// startProbe holds a SYN back while the firewall is probed, unless the port is known to be blocked.
// A successful probe is never remembered, since a firewall can be switched on at any moment.
func (b *bypass) startProbe(key inboundKey, p *packet.Parsed) receiver {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed || b.probeCount == maxProbes || time.Now().Before(b.admissions[key].blockedUntil) {
		return gvisorReceives
	}

	b.probeCount++
	syn := slices.Clone(p.Buffer())
	to := p.Dst
	b.probing.Go(func() { b.deliverAfterProbe(key, to, syn) })
	return heldForProbe
}

// deliverAfterProbe probes the firewall, and gives the SYN to the kernel if the probe succeeds
// within maxSynDelay, or else to gVisor. The probe continues after that delay, so that a busy
// machine is not mistaken for one with a firewall.
func (b *bypass) deliverAfterProbe(key inboundKey, to netip.AddrPort, syn []byte) {
	useBypass := func() { b.writeToGVisor([][]byte{syn}, 0) }
	timeout := time.AfterFunc(maxSynDelay, useBypass)
	accepted := b.probeTCP(context.Background(), key.from, to) == mesh.ProbeAccepted
	stillHeld := timeout.Stop()

	b.mu.Lock()
	b.probeCount--
	history := b.admissions[key]
	if accepted {
		history.usedKernel = true
	} else {
		history.blockedUntil = time.Now().Add(blockedFor)
	}
	b.admissions[key] = history
	b.mu.Unlock()

	switch {
	case stillHeld && accepted:
		b.writeToKernel(syn)
	case stillHeld:
		useBypass()
	}
}

func (b *bypass) writeToGVisor(packets [][]byte, offset int) {
	for len(packets) > 0 {
		r := gatherRun(packets, offset)
		r.deliverTo(b.gvisor.link.currentDispatcher())
		packets = packets[r.count:]
	}
}

func (b *bypass) writeToKernel(p []byte) {
	// The device puts its virtio header before the packet.
	const offset = 16
	_, _ = b.GRODevice.Write([][]byte{slices.Concat(make([]byte, offset), p)}, offset) // fails only while the device is down
}
