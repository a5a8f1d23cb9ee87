package mesh

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"time"
)

// ErrUnknownPeer says that no configured peer has that name or address.
var ErrUnknownPeer = errors.New("unknown peer")

// PathKind is how packets to a peer travel; the words are those of
// "warren peers".
type PathKind string

const (
	PathLAN       PathKind = "lan" // on a prefix that is on-link here, or loopback
	PathDirect6   PathKind = "direct-v6"
	PathDirect4   PathKind = "direct-v4"
	PathMemberUDP PathKind = "member-udp"
	PathMemberTLS PathKind = "member-tls"
	PathNone      PathKind = "none"
)

// Pong is the answer to a ping of a peer.
type Pong struct {
	// Endpoint is where the answer came from, a packet relay's address where
	// it came through one; invalid where it came over a relay's TLS.
	Endpoint netip.AddrPort
	// Via names the member between, if any.
	Via  string
	RTT  time.Duration
	Kind PathKind
}

// Forwarder reaches Config.Forwarded by the system's sockets. It is given addresses
// as they were dialled.
type Forwarder struct {
	// Dial connects over "tcp" or "udp".
	Dial func(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error)
	Ping func(ctx context.Context, to netip.Addr) error
	// InLAN tells the addresses that are Routed for this machine too. The others are
	// the internet behind its exit, whose limits do not bind its own connections.
	InLAN func(netip.Addr) bool
	// Join copies between two TCP connections until they end, and closes them.
	Join func(a, b io.ReadWriteCloser) error
}

// ProbeResult is what this host does with a packet that begins a flow from the tunnel.
type ProbeResult int

const (
	// ProbeDropped is a packet that the firewall has dropped, or rejected by ICMP.
	ProbeDropped ProbeResult = iota
	// ProbeRefused is a TCP reset. Either nothing listens, or the firewall pretends so.
	ProbeRefused
	// ProbeAccepted is a packet that has passed the firewall.
	ProbeAccepted
)
