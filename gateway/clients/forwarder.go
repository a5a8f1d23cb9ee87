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
	// How many queries may wait for a resolver, and connections be open: in all, and
	// of one client.
	maxLookups, maxLookupsEach = 256, 32
	resolverWait               = 2 * time.Second
	// maxAnswer fits a packet of the tunnel with the headers of IPv6 and UDP.
	maxAnswer = mtu - 48
)

// forwarder is the clients' DNS server. A WireGuard app sends it all lookups or none,
// so it passes on what is not the mesh's.
type forwarder struct {
	answer    func(client identity.NodeID, query []byte) []byte
	resolvers func() []netip.AddrPort
	deliver   func(packet []byte)
	roster    func() *roster
	lookups   sync.WaitGroup

	mu      sync.Mutex // guards the following
	running int
	closed  bool
	streams *streams // nil until a client connects
}

func newForwarder(cfg Config, roster func() *roster, deliver func([]byte)) *forwarder {
	return &forwarder{answer: cfg.Answer, resolvers: cfg.Resolvers, roster: roster, deliver: deliver}
}

// close waits for the lookups, whose context has ended. No call of take is under way.
func (f *forwarder) close() {
	f.mu.Lock()
	f.closed = true
	f.mu.Unlock()
	if f.streams != nil {
		f.streams.ip.Destroy()
	}
	f.lookups.Wait()
}

// take serves a packet for port 53 of the gateway, and is false for any other. It does
// not block.
func (f *forwarder) take(ctx context.Context, c *client, packet []byte) bool {
	self := f.roster().self
	if q, ok := parseQuery(packet, self); ok {
		f.serve(ctx, c, q)
		return true
	}
	if !isSegment(packet, self) {
		return false
	}
	if s, err := f.openStreams(ctx); err == nil {
		s.receive(packet)
	}
	return true
}

// openStreams makes the stack at its first use. It resets a connection beyond the limits.
func (f *forwarder) openStreams(ctx context.Context) (_ *streams, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.streams == nil {
		f.streams, err = newStreams(f.deliver, func(r *tcp.ForwarderRequest) {
			id := r.ID()
			from, _ := netip.AddrFromSlice(id.RemoteAddress.AsSlice())
			if c := f.roster().byAddress[from]; c == nil || !f.begin(c, func() { f.serveStream(ctx, c, r) }) {
				r.Complete(true)
			}
		})
	}
	return f.streams, err
}

// begin starts a client's lookup, unless too many are under way.
func (f *forwarder) begin(c *client, lookUp func()) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed || f.running >= maxLookups || c.lookups.Load() >= maxLookupsEach {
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

// serve answers a datagram. A query beyond the limits is dropped; the client repeats it.
func (f *forwarder) serve(ctx context.Context, c *client, q query) {
	switch reply, passOn := f.own(c.ID, q.message); {
	case passOn:
		f.begin(c, func() { f.deliver(q.reply(f.resolve(ctx, q.message, reply, false))) })
	case reply != nil:
		f.deliver(q.reply(reply))
	}
}

// own returns the mesh's reply, or nil, and reports whether the resolvers are to be asked instead.
func (f *forwarder) own(client identity.NodeID, message []byte) (reply []byte, passOn bool) {
	reply = f.answer(client, message)
	h, err := new(dnsmessage.Parser).Start(reply)
	if err != nil {
		return nil, false
	}
	return reply, h.RCode == dnsmessage.RCodeRefused && f.resolvers != nil
}

// resolve returns the reply of the first resolver that has one. Where none has, or it does
// not fit a datagram, the mesh's refusal is turned into a reply that says so. For a
// stream, UDP is tried too, since not every resolver takes TCP.
func (f *forwarder) resolve(ctx context.Context, message, refusal []byte, stream bool) []byte {
	var own dnsmessage.Message
	_ = own.Unpack(refusal) // the mesh has just packed it
	own.RCode = dnsmessage.RCodeServerFailure
	for _, resolver := range f.resolvers() {
		if stream {
			if reply, err := exchange(ctx, "tcp", resolver, message); err == nil {
				return reply
			}
		}
		reply, err := exchange(ctx, "udp", resolver, message)
		if h, _ := new(dnsmessage.Parser).Start(reply); err != nil || stream && h.Truncated {
			continue
		}
		if stream || len(reply) <= maxAnswer {
			return reply
		}
		own.RCode = dnsmessage.RCodeSuccess
		own.Truncated = true
		break
	}
	reply, _ := own.Pack()
	return reply
}

// exchange asks under an ID of its own, since a client's may be easy to guess.
func exchange(ctx context.Context, network string, resolver netip.AddrPort, message []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, resolverWait)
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

// readDatagram marks a message as truncated if it is longer than EDNS commonly allows.
func readDatagram(c net.Conn) ([]byte, error) {
	const (
		longest   = 4096 // RFC 6891, section 6.2.5
		flags     = 2
		truncated = 0x02
	)
	message := make([]byte, longest+1)
	n, err := c.Read(message)
	if n > longest {
		message[flags] |= truncated
	}
	return message[:n], err
}

func writeDatagram(c net.Conn, message []byte) error {
	_, err := c.Write(message)
	return err
}

// SystemResolvers are the name servers in /etc/resolv.conf; none where it cannot be read.
func SystemResolvers() []netip.AddrPort {
	text, _ := os.ReadFile("/etc/resolv.conf")
	return nameServers(string(text))
}

func nameServers(resolvConf string) (out []netip.AddrPort) {
	const most = 3 // as in resolv.conf(5)
	for line := range strings.Lines(resolvConf) {
		if words := strings.Fields(line); len(words) > 1 && words[0] == "nameserver" && len(out) < most {
			if a, err := netip.ParseAddr(words[1]); err == nil {
				out = append(out, netip.AddrPortFrom(a, dnsPort))
			}
		}
	}
	return out
}
