package clients

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"warren/gateway/clients/clientstest"
	"warren/internal/testing/waittest"
	"warren/mesh/identity"
)

func question(name string) []byte {
	b, _ := (&dnsmessage.Message{
		Header:    dnsmessage.Header{ID: 4711, RecursionDesired: true},
		Questions: []dnsmessage.Question{{Name: dnsmessage.MustNewName(name), Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}},
	}).Pack()
	return b
}

// fakeZone has so many addresses for each name, and refuses other names.
func fakeZone(counts map[string]int) func([]byte) []byte {
	return func(query []byte) []byte {
		var m dnsmessage.Message
		if m.Unpack(query) != nil || len(m.Questions) != 1 {
			return nil
		}
		q := m.Questions[0]
		m.Response, m.Answers = true, slices.Repeat([]dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: &dnsmessage.AResource{A: member.As4()},
		}}, counts[q.Name.String()])
		if len(m.Answers) == 0 {
			m.RCode = dnsmessage.RCodeRefused
		}
		reply, _ := m.Pack()
		return reply
	}
}

func fakeResolver(t *testing.T, answer func([]byte) []byte) netip.AddrPort {
	socket, err := onLoopback()
	must(t, err)
	t.Cleanup(func() { socket.Close() })
	go func() {
		for buf := make([]byte, 1500); ; {
			n, from, err := socket.ReadFrom(buf)
			if err != nil {
				return
			}
			_, _ = socket.WriteTo(answer(buf[:n]), from)
		}
	}()
	return netip.MustParseAddrPort(socket.LocalAddr().String())
}

func resolvers(list ...netip.AddrPort) func() []netip.AddrPort {
	return func() []netip.AddrPort { return list }
}

func TestGatewayAnswersLookups(t *testing.T) {
	good := fakeResolver(t, fakeZone(map[string]int{"example.org.": 2, "large.example.org.": 100}))
	broken := fakeResolver(t, func(query []byte) []byte { query[0]++; return query })
	for name, c := range map[string]struct {
		resolvers  func() []netip.AddrPort
		name, want string
	}{
		"of the mesh":     {resolvers(good), "web.home.internal.", "RCodeSuccess 1 false"},
		"second resolver": {resolvers(broken, good), "example.org.", "RCodeSuccess 2 false"},
		"too large":       {resolvers(good), "large.example.org.", "RCodeSuccess 0 true"},
		"no resolver":     {resolvers(), "example.org.", "RCodeServerFailure 0 false"},
		"no forwarding":   {nil, "example.org.", "RCodeRefused 0 false"},
	} {
		t.Run(name, func(t *testing.T) {
			r := start(t, Config{Answer: fakeMeshZone(map[string]int{"web.home.internal.": 1}), Resolvers: c.resolvers})
			p := r.phone(time.Now())
			must(t, p.Send(clientstest.UDP(p.Address, self4, dnsPort, []byte("?"))))
			waittest.Until(t, "the answer is "+c.want, func() bool { // a busy machine misses resolverTimeout
				must(t, p.Send(clientstest.UDP(p.Address, self4, dnsPort, question(c.name))))
				packet, err := p.Receive(waittest.Patience)
				must(t, err)
				var m dnsmessage.Message
				must(t, m.Unpack(clientstest.Payload(packet)))
				return m.ID == 4711 && fmt.Sprint(m.RCode, len(m.Answers), m.Truncated) == c.want
			})
			elsewhere := clientstest.UDP(p.Address, member, dnsPort, question(c.name))
			must(t, p.Send(elsewhere))
			if got := waittest.Next(t, "a query to another server", r.forwarded); !bytes.Equal(got, elsewhere) {
				t.Errorf("the mesh got %q", got)
			}
		})
	}
}

// fakeTruncatingResolver gives its answers over TCP, and over UDP says that they are too long.
func fakeTruncatingResolver(t *testing.T, answer func([]byte) []byte) netip.AddrPort {
	var at netip.AddrPort
	var l net.Listener
	waittest.Until(t, "a port is free for UDP and TCP", func() bool {
		at = fakeResolver(t, func(query []byte) []byte { query[2], query[3] = 0x83, 0x80; return query })
		l, _ = net.Listen("tcp", at.String())
		return l != nil
	})
	t.Cleanup(func() { l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			if query, err := readFrame(c); err == nil {
				_ = writeFrame(c, answer(query))
			}
			c.Close()
		}
	}()
	return at
}

func TestResolversOfAStream(t *testing.T) {
	zone := fakeZone(map[string]int{"example.org.": 100, "huge.example.org.": 1000})
	both, udp := fakeTruncatingResolver(t, zone), fakeResolver(t, zone)
	for _, c := range []struct {
		resolvers  func() []netip.AddrPort
		name, want string
	}{
		{resolvers(both), "huge.example.org.", "RCodeSuccess 1000 false"},
		{resolvers(udp), "example.org.", "RCodeSuccess 100 false"},
		{resolvers(udp), "huge.example.org.", "RCodeServerFailure 0 false"},
		{resolvers(udp, both), "huge.example.org.", "RCodeSuccess 1000 false"},
	} {
		f := newForwarder(Config{Answer: fakeMeshZone(nil), Resolvers: c.resolvers}, nil, nil)
		refusal, _ := f.askMesh(identity.NodeID{}, question(c.name))
		waittest.Until(t, "the answer is "+c.want, func() bool { // a busy machine misses resolverTimeout
			var m dnsmessage.Message
			must(t, m.Unpack(f.resolveUpstream(t.Context(), question(c.name), refusal, true)))
			return m.ID == 4711 && fmt.Sprint(m.RCode, len(m.Answers), m.Truncated) == c.want
		})
	}
}

func TestLookupsAreLimited(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	f := newForwarder(Config{Answer: fakeMeshZone(nil), Resolvers: func() []netip.AddrPort { <-ctx.Done(); return nil }}, nil, func([]byte) {})
	clients := make([]client, maxLookups/maxLookupsPerClient+1)
	for i := range clients {
		for range 100 {
			f.serveDatagram(ctx, &clients[i], query{netip.AddrPortFrom(member, 1), self4, question("example.org.")})
		}
	}
	first, last := clients[0].lookups.Load(), clients[len(clients)-1].lookups.Load()
	cancel()
	f.close()
	if left := clients[0].lookups.Load(); first != maxLookupsPerClient || last != 0 || left != 0 {
		t.Errorf("the first client had %d lookups and kept %d, the last had %d", first, left, last)
	}
}

func TestNameServers(t *testing.T) {
	got := fmt.Sprint(parseNameServers("# nameserver 192.0.2.9\nnameserver\nnameserver x\nsearch lan\nnameserver\t192.0.2.1 # router\nnameserver fe80::1%eth0"))
	if got != "[192.0.2.1:53 [fe80::1%eth0]:53]" {
		t.Error(got)
	}
}

func FuzzParseQuery(f *testing.F) {
	v4 := clientstest.UDP(member, self4, dnsPort, question("example.org."))
	v6 := query{from: netip.AddrPortFrom(self6, dnsPort), to: self6.Next()}.replyPacket(question("example.org."))
	for _, seed := range [][]byte{v4, v4[:24], v6, v6[:41], {}} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, packet []byte) {
		q, ok := parseQuery(packet, self)
		if isDNSOverTCP(packet, self) && ok {
			t.Error("it is both TCP and UDP")
		}
		if ok {
			client, gateway := packetAddresses(packet)
			if from, to := packetAddresses(q.replyPacket(nil)); from != gateway || to != client {
				t.Errorf("the reply to %s goes from %s to %s", client, from, to)
			}
		}
	})
}

// fakeMeshZone is fakeZone as Config.Answer, with the same names for every client.
func fakeMeshZone(counts map[string]int) func(identity.NodeID, []byte) []byte {
	return func(_ identity.NodeID, query []byte) []byte { return fakeZone(counts)(query) }
}
