package mesh

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"time"
)

// ErrUnknownPeer means that no configured peer has the given name or address.
var ErrUnknownPeer = errors.New("unknown peer")

// PathKind says how packets travel to a peer. The values are the words that "warren peers" prints.
type PathKind string

const (
	PathLAN       PathKind = "lan" // on a prefix that is on-link here, or loopback
	PathDirect6   PathKind = "direct-v6"
	PathDirect4   PathKind = "direct-v4"
	PathMemberUDP PathKind = "member-udp" // through a member's UDP packet relay
	PathMemberTLS PathKind = "member-tls" // through a member's DERP relay, over TLS
	PathNone      PathKind = "none"
)

// Pong is a peer's response to a ping.
type Pong struct {
	// Endpoint is the address that the response came from, which may be a packet relay's. It is
	// invalid if the response came over a relay's TLS connection.
	Endpoint netip.AddrPort
	// Via names the member that relayed the response, if any.
	Via  string
	RTT  time.Duration
	Kind PathKind
}

// Forwarder lets a gateway reach the destinations in Config.Forwarded through the operating
// system's sockets. Its functions receive addresses in the form in which they were dialled.
type Forwarder struct {
	// Dial connects over "tcp" or "udp".
	Dial func(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error)
	Ping func(ctx context.Context, to netip.Addr) error
	// InLAN reports whether an address is in a forwarded LAN, so that this machine's own
	// connections to it use the Forwarder too. The other forwarded addresses are the internet
	// behind this machine's exit, whose restrictions do not apply to the machine's own connections.
	InLAN func(netip.Addr) bool
	// Join copies between two TCP connections until they end, and closes them.
	Join func(a, b io.ReadWriteCloser) error
}

// ProbeResult says how this host treats the first packet of a flow that comes out of the tunnel.
type ProbeResult int

const (
	// ProbeDropped means that the firewall dropped the packet, or rejected it by ICMP.
	ProbeDropped ProbeResult = iota
	// ProbeRefused means a TCP reset. Either nothing listens, or the firewall pretends so.
	ProbeRefused
	// ProbeAccepted means that the packet passed the firewall.
	ProbeAccepted
)
