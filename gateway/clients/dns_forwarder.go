package clients

import (
	"context"
	"crypto/rand"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	"gvisor.dev/gvisor/pkg/tcpip/transport/tcp"

	"warren/mesh/identity"
)

const (
	// These limit the lookups in progress, in total and for one client. A lookup is a query that
	// waits for a resolver, or an open DNS connection.
	maxLookups, maxLookupsPerClient = 256, 32
	resolverTimeout                 = 2 * time.Second
	// maxUDPReply is the size of the largest DNS message that fits into one packet of the tunnel,
	// together with the IPv6 and UDP headers.
	maxUDPReply = mtu - 48
)

// forwarder is the clients' DNS server. A WireGuard app sends it either all lookups or none, so the
// forwarder passes queries for names outside the mesh on to other resolvers.
type forwarder struct {
	meshAnswer func(client identity.NodeID, query []byte) []byte
	resolvers  func() []netip.AddrPort
	// deliver sends an IP packet to a client.
	deliver func(packet []byte)
	roster  func() *roster
	lookups sync.WaitGroup

	mu sync.Mutex // guards the following
	// running is the number of lookups in progress.
	running  int
	closed   bool
	tcpStack *tcpStack // nil until a client connects by TCP
}

func newForwarder(cfg Config, roster func() *roster, deliver func([]byte)) *forwarder {
	return &forwarder{meshAnswer: cfg.Answer, resolvers: cfg.Resolvers, roster: roster, deliver: deliver}
}

// close stops the TCP stack and waits for the lookups to end. The caller must have cancelled their
// context, and no call of interceptDNS may be in progress.
func (f *forwarder) close() {
	f.mu.Lock()
	f.closed = true
	f.mu.Unlock()

	if f.tcpStack != nil {
		f.tcpStack.netstack.Destroy()
	}
	f.lookups.Wait()
}

// interceptDNS serves the packet if it is addressed to port 53 of the gateway, and reports whether
// it was. It does not block.
func (f *forwarder) interceptDNS(ctx context.Context, c *client, packet []byte) bool {
	gatewayAddrs := f.roster().gatewayAddrs
	if q, ok := parseQuery(packet, gatewayAddrs); ok {
		f.serveDatagram(ctx, c, q)
		return true
	}

	if !isDNSOverTCP(packet, gatewayAddrs) {
		return false
	}
	if s, err := f.ensureTCPStack(ctx); err == nil {
		s.injectPacket(packet)
	}
	return true
}

// ensureTCPStack returns the TCP stack, and creates it on first use. The stack resets any
// connection that would exceed the limits on lookups.
func (f *forwarder) ensureTCPStack(ctx context.Context) (_ *tcpStack, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.tcpStack == nil {
		f.tcpStack, err = newTCPStack(f.deliver, func(r *tcp.ForwarderRequest) {
			id := r.ID()
			from, _ := netip.AddrFromSlice(id.RemoteAddress.AsSlice())
			if c := f.roster().byAddress[from]; c == nil || !f.startLookup(c, func() { f.serveStream(ctx, c, r) }) {
				// Refuse the connection with a reset.
				r.Complete(true)
			}
		})
	}
	return f.tcpStack, err
}

// startLookup runs lookUp for c on a new goroutine. It returns false instead if too many lookups
// are in progress or the forwarder is closed.
func (f *forwarder) startLookup(c *client, lookUp func()) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed || f.running >= maxLookups || c.lookups.Load() >= maxLookupsPerClient {
		return false
	}

	f.running++
	c.lookups.Add(1)
	f.lookups.Go(func() {
		lookUp()
		f.mu.Lock()
		defer f.mu.Unlock()
		f.running--
		c.lookups.Add(-1)
	})
	return true
}

// serveDatagram answers a query that came by UDP. A query that would exceed the limits is dropped,
// and the client will repeat it.
func (f *forwarder) serveDatagram(ctx context.Context, c *client, q query) {
	switch reply, askResolvers := f.askMesh(c.ID, q.message); {
	case askResolvers:
		f.startLookup(c, func() { f.deliver(q.replyPacket(f.resolveUpstream(ctx, q.message, reply, false))) })
	case reply != nil:
		f.deliver(q.replyPacket(reply))
	}
}

// askMesh returns the mesh's reply to a query, or nil if the query is to be dropped. If the mesh
// refuses the query and there are resolvers, askResolvers is true.
func (f *forwarder) askMesh(client identity.NodeID, message []byte) (reply []byte, askResolvers bool) {
	reply = f.meshAnswer(client, message)
	h, err := new(dnsmessage.Parser).Start(reply)
	if err != nil {
		return nil, false
	}
	return reply, h.RCode == dnsmessage.RCodeRefused && f.resolvers != nil
}

// resolveUpstream returns the reply of the first resolver that answers message. If none answers, it
// turns refusal, the mesh's reply to the same query, into a server failure and returns that. If the
// reply is too large for a datagram, it turns refusal into a truncated reply.
//
// A query that came over TCP is also tried over UDP, because not every resolver accepts TCP.
func (f *forwarder) resolveUpstream(ctx context.Context, message, refusal []byte, overTCP bool) []byte {
	var fallback dnsmessage.Message
	_ = fallback.Unpack(refusal) // the mesh has just packed it
	fallback.RCode = dnsmessage.RCodeServerFailure

	for _, resolver := range f.resolvers() {
		if overTCP {
			if reply, err := queryResolver(ctx, "tcp", resolver, message); err == nil {
				return reply
			}
		}

		reply, err := queryResolver(ctx, "udp", resolver, message)
		// Try the next resolver if this one has failed. Do so too if the reply is truncated and the
		// client already uses TCP, because that client has no way to ask for the rest.
		if h, _ := new(dnsmessage.Parser).Start(reply); err != nil || overTCP && h.Truncated {
			continue
		}
		if overTCP || len(reply) <= maxUDPReply {
			return reply
		}

		// The reply does not fit into a datagram. A truncated reply makes the client ask again over
		// TCP.
		fallback.RCode = dnsmessage.RCodeSuccess
		fallback.Truncated = true
		break
	}

	reply, _ := fallback.Pack()
	return reply
}

// queryResolver sends a DNS query to one resolver and returns the reply. It uses a random message
// ID, because the client's may be easy to guess, and puts the client's ID back into the reply.
func queryResolver(ctx context.Context, network string, resolver netip.AddrPort, message []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, resolverTimeout)
	defer cancel()
	c, err := new(net.Dialer).DialContext(ctx, network, resolver.String())
	if err != nil {
		return nil, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()

	read := readDatagram
	write := writeDatagram
	if network == "tcp" {
		read = readFrame
		write = writeFrame
	}

	var id [2]byte
	_, _ = rand.Read(id[:]) // never fails
	if err := write(c, slices.Concat(id[:], message[len(id):])); err != nil {
		return nil, err
	}

	for {
		reply, err := read(c)
		if err != nil {
			return nil, err
		}
		if len(reply) > len(id) && [2]byte(reply) == id {
			copy(reply, message[:len(id)])
			return reply, nil
		}
	}
}

// readDatagram reads one DNS message from a UDP socket. It marks the message as truncated if it is
// longer than EDNS commonly allows.
func readDatagram(c net.Conn) ([]byte, error) {
	const (
		maxSize      = 4096 // RFC 6891, section 6.2.5
		flagsOffset  = 2
		truncatedBit = 0x02
	)

	message := make([]byte, maxSize+1)
	n, err := c.Read(message)
	if n > maxSize {
		message[flagsOffset] |= truncatedBit
	}
	return message[:n], err
}

func writeDatagram(c net.Conn, message []byte) error {
	_, err := c.Write(message)
	return err
}

// SystemResolvers returns the name servers in /etc/resolv.conf, or none if the file cannot be read.
func SystemResolvers() []netip.AddrPort {
	text, _ := os.ReadFile("/etc/resolv.conf")
	return parseNameServers(string(text))
}

func parseNameServers(resolvConf string) (out []netip.AddrPort) {
	const maxServers = 3 // as in resolv.conf(5)
	for line := range strings.Lines(resolvConf) {
		if words := strings.Fields(line); len(words) > 1 && words[0] == "nameserver" && len(out) < maxServers {
			if a, err := netip.ParseAddr(words[1]); err == nil {
				out = append(out, netip.AddrPortFrom(a, dnsPort))
			}
		}
	}
	return out
}
