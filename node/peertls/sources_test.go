package peertls

import (
	"net"
	"net/netip"
	"testing"

	"warren/mesh/identity"
)

type fromAddr struct {
	net.Conn
	at string
}

func (f fromAddr) RemoteAddr() net.Addr {
	a, _ := net.ResolveTCPAddr("tcp", f.at) // nothing is asked: these are addresses
	return a
}

func TestWhoHasAnIPv6NetworkIsOneSource(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		a, b string
		same bool
	}{
		"one network":    {"[2001:db8:1:2::1]:1", "[2001:db8:1:2:ffff::9]:2", true},
		"two networks":   {"[2001:db8:1:2::1]:1", "[2001:db8:1:3::1]:1", false},
		"two of IPv4":    {"192.0.2.1:1", "192.0.2.2:1", false},
		"IPv4, and in 6": {"192.0.2.1:1", "[::ffff:192.0.2.1]:7", true},
		"link-local":     {"[fe80::1]:1", "[fe80::2]:1", true},
	} {
		if got := connSource(fromAddr{at: c.a}) == connSource(fromAddr{at: c.b}); got != c.same {
			t.Errorf("%s: %s and %s count as one: %v", name, c.a, c.b, got)
		}
	}
}

func TestStrangersCountByAddressAndMembersDoNot(t *testing.T) {
	t.Parallel()
	var s sourceLimiter
	office := netip.MustParseAddr("192.0.2.1")
	fill := func(enter func() bool) (n int) {
		for n < 10*MaxConnsPerSource && enter() {
			n++
		}
		return n
	}
	stranger := func() bool { return s.addConn(office, false, identity.NodeID{}) }
	greets := func() bool { return s.beginHandshake(office) }
	if n := fill(stranger); n != MaxConnsPerSource {
		t.Errorf("strangers have %d connections, want %d", n, MaxConnsPerSource)
	}
	if n := fill(greets); n != MaxHandshakesPerSource {
		t.Errorf("%d handshakes, want %d", n, MaxHandshakesPerSource)
	}
	const members = 600
	for i := range members {
		if !s.addConn(office, true, identity.NodeID{byte(i >> 8), byte(i), 1}) {
			t.Fatalf("member %d was refused", i)
		}
	}
	if n := fill(greets); n != HandshakesPerMember*members {
		t.Errorf("%d handshakes more where members come from, want %d", n, HandshakesPerMember*members)
	}
	if stranger() {
		t.Error("members made room for strangers")
	}
	one := identity.NodeID{2}
	if n := fill(func() bool { return s.addConn(office, true, one) }); n != MaxConnsPerMember {
		t.Errorf("one member has %d connections, want %d", n, MaxConnsPerMember)
	}

	for range MaxConnsPerMember {
		s.removeConn(office, true, one)
	}
	for i := range members {
		s.removeConn(office, true, identity.NodeID{byte(i >> 8), byte(i), 1})
	}
	for range MaxConnsPerSource {
		s.removeConn(office, false, identity.NodeID{})
	}
	for range MaxHandshakesPerSource + HandshakesPerMember*members {
		s.endHandshake(office)
	}
	if len(s.byAddress) > 0 || len(s.members) > 0 {
		t.Errorf("left behind: %v, %v", s.byAddress, s.members)
	}
}
