package resolver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	dns "golang.org/x/net/dns/dnsmessage"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/state/statetest"
	"warren/consensus/trust"
	"warren/internal/testing/waittest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func withSite(log *trust.Log, site *warrenv1.SiteChange) *trust.Log {
	c := log.DraftChange(statetest.Epoch.Add(time.Minute))
	c.Sites = []*warrenv1.SiteChange{site}
	return must(log.Would(c))
}

// meshOf has the device first, the revoked machine-1, and two sites with the same LAN.
func meshOf(t testing.TB, name string) *trust.Log {
	m := statetest.New(t, name)
	log, gone := m.Log(), m.Machine(1).ID()
	log = must(log.Append(m.Technician(log, "anna", 1).GetEntries()...))
	log = must(log.Revoke(must(trust.SignRevocation(log.Mesh(), warrenv1.RevocationKind_REVOCATION_KIND_NODE, gone[:], "", statetest.Epoch, m.Founder))))
	for i, site := range []string{"Paris Nord", "lyon"} {
		log = withSite(log, &warrenv1.SiteChange{
			Site: site,
			Routes: []*warrenv1.RouteRecord{
				{Prefix: "192.168.1.0/24", Virtual: fmt.Sprintf("198.18.%d.0/24", i)},
				{Prefix: "fd00:1::/64", Virtual: fmt.Sprintf("fd77:%d::/64", i+1)},
			},
			Hosts: []*warrenv1.HostRecord{{Name: "printer", Address: "192.168.1.20"}, {Name: "nas", Address: "fd00:1::9"}, {Name: "unrouted", Address: "192.168.9.9"}},
		})
	}
	return log
}

func device(log *trust.Log, name string) trust.Device {
	d, _ := log.DeviceByName(name)
	return d
}

func query(name string, kind dns.Type) *dns.Message {
	return &dns.Message{Header: dns.Header{ID: 7}, Questions: []dns.Question{{Name: dns.MustNewName(name + "."), Type: kind, Class: dns.ClassINET}}}
}

func summary(t testing.TB, answer []byte) string {
	if answer == nil {
		return "silence"
	}
	var m dns.Message
	check(t, m.Unpack(answer))
	out := strings.TrimPrefix(m.RCode.String(), "RCode")
	for _, r := range slices.Concat(m.Answers, m.Authorities, m.Additionals) {
		switch b := r.Body.(type) {
		case *dns.AResource:
			out += " " + netip.AddrFrom4(b.A).String()
		case *dns.AAAAResource:
			out += " " + netip.AddrFrom16(b.AAAA).String()
		case *dns.PTRResource:
			out += " " + b.PTR.String()
		case *dns.SOAResource:
			out += " SOA"
		case *dns.OPTResource:
			out += fmt.Sprintf(" EDNS %d", r.Header.ExtendedRCode(m.RCode))
		}
	}
	return out
}

func TestAnswer(t *testing.T) {
	log := meshOf(t, "home")
	first := device(log, "first")
	six := log.Mesh().Address(first.ID)
	arpa := func(a netip.Addr) string { return reverseZones(netip.PrefixFrom(a, a.BitLen()))[0] }
	for _, c := range []struct {
		name string
		kind dns.Type
		want string
	}{
		{"first.home.internal", dns.TypeA, "Success " + first.IPv4.String()},
		{"FiRsT.Home.INTERNAL", dns.TypeAAAA, "Success " + six.String()},
		{"first.home.internal", dns.TypeMX, "Success SOA"},
		{"machine-1.home.internal", dns.TypeA, "NameError SOA"},
		{"www.first.home.internal", dns.TypeA, "NameError SOA"},
		{"printer.paris-nord.home.internal", dns.TypeA, "Success 198.18.0.20"},
		{"printer.lyon.home.internal", dns.TypeA, "Success 198.18.1.20"},
		{"printer.lyon.home.internal", dns.TypeAAAA, "Success SOA"},
		{"nas.lyon.home.internal", dns.TypeAAAA, "Success fd77:2::9"},
		{"unrouted.lyon.home.internal", dns.TypeA, "Success SOA"},
		{"printer.paris.nord.home.internal", dns.TypeA, "NameError SOA"},
		{"printer.home.internal", dns.TypeA, "NameError SOA"},
		{"lyon.home.internal", dns.TypeA, "Success SOA"},
		{"home.internal", dns.TypeA, "Success SOA"},
		{"home.internal", dns.TypeAXFR, "Refused"},
		{"first.myhome.internal", dns.TypeA, "Refused"},
		{"example.org", dns.TypeA, "Refused"},
		{arpa(first.IPv4), dns.TypePTR, "Success first.home.internal."},
		{arpa(six), dns.TypePTR, "Success first.home.internal."},
		{arpa(six.Next()), dns.TypePTR, "NameError"},
		{arpa(device(log, "machine-1").IPv4), dns.TypePTR, "NameError"},
		{"20.1.18.198.in-addr.arpa", dns.TypePTR, "Success printer.lyon.home.internal."},
		{"20.1.168.192.in-addr.arpa", dns.TypePTR, "Refused"},
	} {
		if got := summary(t, Answer(log.Unfiltered(), must(query(c.name, c.kind).Pack()))); got != c.want {
			t.Errorf("%s %v: %s, want %s", c.name, c.kind, got, c.want)
		}
	}
}

func TestUnusualQueries(t *testing.T) {
	log := meshOf(t, "home")
	edns := func(version uint32) []dns.Resource {
		return []dns.Resource{{Header: dns.ResourceHeader{Name: dns.MustNewName("."), Class: 1232, TTL: version << 16}, Body: &dns.OPTResource{}}}
	}
	for want, change := range map[string]func(*dns.Message){
		"silence":                    func(m *dns.Message) { m.Response = true },
		"NotImplemented":             func(m *dns.Message) { m.OpCode = 5 },
		"FormatError":                func(m *dns.Message) { m.Questions = slices.Repeat(m.Questions, 2) },
		"Refused":                    func(m *dns.Message) { m.Questions[0].Class = dns.ClassCHAOS },
		"Success 198.18.1.20 EDNS 0": func(m *dns.Message) { m.Additionals = edns(0) },
		"Success EDNS 16":            func(m *dns.Message) { m.Additionals = edns(1) },
	} {
		m := query("printer.lyon.home.internal", dns.TypeA)
		change(m)
		if got := summary(t, Answer(log.Unfiltered(), must(m.Pack()))); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestReverseZones(t *testing.T) {
	for prefix, want := range map[string]string{
		"100.97.0.0/16":       "97.100.in-addr.arpa",
		"198.18.0.0/15":       "18.198.in-addr.arpa 19.198.in-addr.arpa",
		"fd12:3456:789a::/48": "a.9.8.7.6.5.4.3.2.1.d.f.ip6.arpa",
	} {
		if got := strings.Join(reverseZones(netip.MustParsePrefix(prefix)), " "); got != want {
			t.Errorf("%s: %s", prefix, got)
		}
	}
}

func serve(t testing.TB, log *trust.Log) string {
	r := must(newResponder(netip.MustParseAddr("127.0.0.1"), func() trust.Shown { return log.Unfiltered() }))
	var running sync.WaitGroup
	running.Go(func() { r.run(t.Context()) })
	t.Cleanup(running.Wait)
	return r.addr.String()
}

func TestResponder(t *testing.T) {
	at, other := serve(t, meshOf(t, "home")), net.IPv4(127, 0, 0, 2)
	for network, from := range map[string]net.Addr{"udp": &net.UDPAddr{IP: other}, "tcp": &net.TCPAddr{IP: other}} {
		stranger := must((&net.Dialer{LocalAddr: from}).Dial(network, at))
		defer stranger.Close()
		q := must(query("first.home.internal", dns.TypeA).Pack())
		if network == "tcp" {
			q = append([]byte{0, byte(len(q))}, q...)
		}
		_, _ = stranger.Write(q)

		resolver := net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return net.Dial(network, at) }}
		if got, err := resolver.LookupHost(waittest.Context(t), "printer.lyon.home.internal."); !slices.Equal(got, []string{"198.18.1.20"}) {
			t.Errorf("%s: %v, %v", network, got, err)
		}
		if got, err := resolver.LookupAddr(waittest.Context(t), "fd77:2::9"); !slices.Equal(got, []string{"nas.lyon.home.internal."}) {
			t.Errorf("%s: %v, %v", network, got, err)
		}

		// It asked first, so an answer would be there by now.
		check(t, stranger.SetDeadline(time.Now().Add(50*time.Millisecond)))
		if n, _ := stranger.Read(q); n > 0 {
			t.Errorf("%s: another address got an answer", network)
		}
	}
}

func FuzzAnswer(f *testing.F) {
	log := meshOf(f, "home")
	for _, name := range []string{"first.home.internal", "nas.lyon.home.internal", "20.1.18.198.in-addr.arpa", strings.Repeat("0.", 32) + "ip6.arpa", strings.Repeat("a.", 120) + "HOME.internal"} {
		f.Add(must(query(name, dns.TypeALL).Pack()))
	}
	f.Fuzz(func(t *testing.T, q []byte) {
		answer := Answer(log.Unfiltered(), q)
		if summary(t, answer) != "silence" && (len(answer) > 512 || !slices.Equal(answer[:2], q[:2]) || Answer(log.Unfiltered(), answer) != nil) {
			t.Errorf("answer %x", answer)
		}
	})
}

// BenchmarkResponder is a round trip over UDP, with 5,100 hosts in 300 sites.
func BenchmarkResponder(b *testing.B) {
	log := meshOf(b, "home")
	for i := range 300 {
		site := &warrenv1.SiteChange{Site: fmt.Sprintf("site-%03d", i), Routes: []*warrenv1.RouteRecord{{Prefix: "192.168.1.0/24", Virtual: fmt.Sprintf("198.%d.%d.0/24", 18+i/150, 2+i%150)}}}
		for h := range 17 {
			site.Hosts = append(site.Hosts, &warrenv1.HostRecord{Name: fmt.Sprint("host-", h), Address: fmt.Sprint("192.168.1.", h+1)})
		}
		log = withSite(log, site)
	}
	c := must(net.Dial("udp", serve(b, log)))
	defer c.Close()
	for _, one := range [][2]string{{"device", "first.home.internal"}, {"host", "host-9.site-299.home.internal"}, {"reverse", "10.151.19.198.in-addr.arpa"}} {
		b.Run(one[0], func(b *testing.B) {
			q, answer := must(query(one[1], dns.TypeALL).Pack()), make([]byte, 512)
			for b.Loop() {
				must(c.Write(q))
				answer = answer[:must(c.Read(answer))]
			}
			if got := summary(b, answer); !strings.HasPrefix(got, "Success") {
				b.Error(got)
			}
		})
	}
}
