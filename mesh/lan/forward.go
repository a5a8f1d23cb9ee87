package lan

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
)

const (
	// ForwardPort is the UDP port from which a Forwarder sends. It is fixed, so that a machine can
	// open its firewall for it, and so that consecutive sessions are one path for that machine.
	ForwardPort = 41825
	// MaxPacket bounds the size of a forwarded packet.
	MaxPacket = 2048
	// flowQueue is how many packets wait for a Flow's reader before further ones are dropped.
	flowQueue = 256
)

// Forwarder exchanges the encrypted packets of other members' tunnels with machines in this LAN.
// It has a socket only while a Flow is open. The zero value is ready.
type Forwarder struct {
	// Loopback confines it to this machine.
	Loopback bool

	mu    sync.Mutex // guards the following, and each Flow's active endpoint
	conn  *net.UDPConn
	flows []*Flow
}

// Flow exchanges packets with one machine. Flows to the same machine all get its packets, and the
// tunnels drop those that are not theirs.
type Flow struct {
	forwarder *Forwarder
	conn      *net.UDPConn
	endpoints []netip.AddrPort
	active    []netip.AddrPort // all endpoints at first, and then the one that sent last
	received  chan []byte
}

// Open starts a flow to the machine that has these endpoints. The caller must close it.
func (f *Forwarder) Open(endpoints []netip.AddrPort) (*Flow, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.flows) == 0 {
		conn, err := f.listen()
		if err != nil {
			return nil, fmt.Errorf("open a socket in the LAN: %w", err)
		}
		f.conn = conn
		go f.readPackets(conn) // ends when the last flow closes the socket
	}

	flow := &Flow{forwarder: f, conn: f.conn, endpoints: endpoints, active: endpoints, received: make(chan []byte, flowQueue)}
	f.flows = append(f.flows, flow)
	return flow, nil
}

func (f *Forwarder) listen() (*net.UDPConn, error) {
	var host net.IP
	if f.Loopback {
		host = net.IPv4(127, 0, 0, 1)
	}

	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: host, Port: ForwardPort})
	if err != nil { // any other port works with a machine that has no firewall
		return net.ListenUDP("udp", &net.UDPAddr{IP: host})
	}
	return conn, nil
}

func (f *Forwarder) readPackets(conn *net.UDPConn) {
	buf := make([]byte, 64<<10) // a truncated datagram is an error on some systems
	for {
		n, from, err := conn.ReadFromUDPAddrPort(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		// Any other error reports one datagram that could not be delivered.
		if err == nil && isTunnelPacket(buf[:n]) {
			f.deliver(netip.AddrPortFrom(from.Addr().Unmap(), from.Port()), buf[:n])
		}
	}
}

func (f *Forwarder) deliver(from netip.AddrPort, packet []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, flow := range f.flows {
		if i := slices.Index(flow.endpoints, from); i >= 0 && len(flow.received) < flowQueue {
			flow.active = flow.endpoints[i : i+1]
			flow.received <- slices.Clone(packet)
		}
	}
}

// Received delivers the machine's packets.
func (flow *Flow) Received() <-chan []byte { return flow.received }

// Send passes a packet to the machine, and drops it if it is not a tunnel's.
func (flow *Flow) Send(packet []byte) {
	if !isTunnelPacket(packet) {
		return
	}

	flow.forwarder.mu.Lock()
	active := flow.active
	flow.forwarder.mu.Unlock()
	for _, to := range active {
		_, _ = flow.conn.WriteToUDPAddrPort(packet, to) // the tunnel copes with loss
	}
}

// Close ends the flow.
func (flow *Flow) Close() {
	f := flow.forwarder
	f.mu.Lock()
	defer f.mu.Unlock()
	f.flows = slices.DeleteFunc(f.flows, func(other *Flow) bool { return other == flow })
	if len(f.flows) == 0 {
		_ = flow.conn.Close()
	}
}

// isTunnelPacket reports whether a packet has the type and size of a WireGuard message (section 5.4
// of its paper), or is one of the encrypted pings by which the tunnel tests a path.
func isTunnelPacket(packet []byte) bool {
	const (
		initiation    = 1
		response      = 2
		cookieReply   = 3
		transportData = 4

		minSize    = 32
		discoMagic = "TS\U0001F4AC"
	)
	if len(packet) < minSize || len(packet) > MaxPacket {
		return false
	}

	switch binary.LittleEndian.Uint32(packet) {
	case initiation:
		return len(packet) == 148
	case response:
		return len(packet) == 92
	case cookieReply:
		return len(packet) == 64
	case transportData:
		return true
	}
	return bytes.HasPrefix(packet, []byte(discoMagic))
}
