package clients

import (
	"context"
	"crypto/rand"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sync/errgroup"
)

const (
	// How many queries may wait for a resolver: in all, and of one client.
	maxLookups, maxLookupsEach = 256, 32
	resolverWait               = 2 * time.Second
	// maxAnswer fits a packet of the tunnel with the headers of IPv6 and UDP.
	maxAnswer = mtu - 48
)

// forwarder is the clients' DNS server. A WireGuard app sends it all lookups or none,
// so it passes on what is not the mesh's.
type forwarder struct {
	answer    func(query []byte) []byte
	resolvers func() []netip.AddrPort
	deliver   func(packet []byte)
	lookups   errgroup.Group
}

func newForwarder(cfg Config, deliver func([]byte)) *forwarder {
	f := &forwarder{answer: cfg.Answer, resolvers: cfg.Resolvers, deliver: deliver}
	f.lookups.SetLimit(maxLookups)
	return f
}

func (f *forwarder) wait() { _ = f.lookups.Wait() }

// serve does not block. A query beyond the limits is dropped; the client repeats it.
func (f *forwarder) serve(ctx context.Context, c *client, q query) {
	var own dnsmessage.Message
	if own.Unpack(f.answer(q.message)) != nil {
		return
	}
	if own.RCode != dnsmessage.RCodeRefused || f.resolvers == nil {
		f.send(q, own)
		return
	}
	lookUp := func() error {
		defer c.lookups.Add(-1)
		switch reply := f.resolve(ctx, q.message); {
		case reply == nil:
			own.RCode = dnsmessage.RCodeServerFailure
			f.send(q, own)
		case len(reply) > maxAnswer:
			own.RCode, own.Truncated = dnsmessage.RCodeSuccess, true
			f.send(q, own)
		default:
			f.deliver(q.reply(reply))
		}
		return nil
	}
	if c.lookups.Add(1) > maxLookupsEach || !f.lookups.TryGo(lookUp) {
		c.lookups.Add(-1)
	}
}

func (f *forwarder) send(q query, m dnsmessage.Message) {
	if message, err := m.Pack(); err == nil {
		f.deliver(q.reply(message))
	}
}

// resolve gives the reply of the first resolver that has one, or nil.
func (f *forwarder) resolve(ctx context.Context, message []byte) []byte {
	for _, resolver := range f.resolvers() {
		if reply, err := exchange(ctx, resolver, message); err == nil {
			return reply
		}
	}
	return nil
}

// exchange asks under an ID of its own, since a client's may be easy to guess.
func exchange(ctx context.Context, resolver netip.AddrPort, message []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, resolverWait)
	defer cancel()
	c, err := new(net.Dialer).DialContext(ctx, "udp", resolver.String())
	if err != nil {
		return nil, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	var id [2]byte
	_, _ = rand.Read(id[:]) // never fails
	if _, err := c.Write(slices.Concat(id[:], message[len(id):])); err != nil {
		return nil, err
	}
	reply := make([]byte, maxAnswer+1)
	for {
		n, err := c.Read(reply)
		if err != nil {
			return nil, err
		}
		if n > len(id) && [2]byte(reply) == id {
			copy(reply, message[:len(id)])
			return reply[:n], nil
		}
	}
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
