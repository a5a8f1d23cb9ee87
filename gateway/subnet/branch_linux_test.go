package subnet

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"warren/gateway"
	"warren/internal/testing/netnstest"
	"warren/internal/testing/waittest"
)

// networks are those of one family; a host's number completes them. The gateway is 1
// and the other end 9 in each.
type networks struct{ overlay, lan, virtual, uplink, internet, guests string }

var both = []networks{
	{"100.64.0.", "192.168.1.", "198.18.0.", "192.0.2.", "203.0.113.", "198.51.100."},
	{"fd00::", "fd01::", "fd02::", "2001:db8::", "2001:db8:1::", "2001:db8:2::"},
}

// branch is a gateway, in the test's own namespace, between the namespaces member, lan,
// guests and internet. A veth pair is a fake of the tunnel, without its filter.
type branch struct {
	*testing.T
	*Forwarder
	plan gateway.Plan
	udp  map[string]net.PacketConn
}

func prefixes(texts ...string) (out []netip.Prefix) {
	for _, text := range texts {
		out = append(out, netip.MustParsePrefix(text))
	}
	return out
}

func newBranch(t *testing.T) *branch {
	b := &branch{T: t, udp: map[string]net.PacketConn{}}
	b.sh("sysctl -q net.ipv4.ip_forward=0 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0")
	netnstest.Wire(t, "warren0", "member", "100.64.0.%d/24", "fd00::%d/64")
	netnstest.Wire(t, "lan0", "lan", "192.168.1.%d/24", "fd01::%d/64")
	netnstest.Wire(t, "guests0", "guests", "198.51.100.%d/24", "2001:db8:2::%d/64")
	netnstest.Wire(t, "wan0", "internet", "192.0.2.%d/24", "2001:db8::%d/64")
	b.sh(`ip link set warren0 mtu 1280; ip route add default via 192.0.2.9; ip route add default via 2001:db8::9
		ip -n internet addr add 203.0.113.9 dev lo; ip -n internet addr add 2001:db8:1::9 dev lo`)
	for _, ns := range []string{"", "member", "lan", "guests", "internet"} {
		b.listen(ns)
	}
	p := prefixes("192.168.1.0/24", "198.18.0.0/24", "fd01::/64", "fd02::/64")
	b.plan = gateway.Plan{
		Overlay: prefixes("100.64.0.0/24", "fd00::/64"),
		Routes:  []gateway.Route{{Prefix: p[0], Virtual: p[1]}, {Prefix: p[2], Virtual: p[3]}},
	}
	b.Forwarder = New(Config{Device: "warren0", Journal: filepath.Join(t.TempDir(), "journal"), Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
	return b
}

func (b *branch) sh(script string) string {
	b.Helper()
	return netnstest.Sh(b.T, script)
}

func (b *branch) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// run returns at once, start when the plan is tried.
func (b *branch) run() (stop func()) {
	ctx, cancel := context.WithCancel(b.Context())
	done := make(chan error)
	b.Apply(b.plan)
	go func() { done <- b.Forwarder.Run(ctx) }()
	stop = sync.OnceFunc(func() { cancel(); b.must(<-done) })
	b.Cleanup(stop)
	return stop
}

func (b *branch) start() (stop func()) {
	stop = b.run()
	waittest.Until(b, "a status", func() bool { return b.Status().Loaded || b.Status().Err != nil })
	b.must(b.Status().Err)
	return stop
}

// listen tells TCP clients their address and then echoes, and opens UDP.
func (b *branch) listen(ns string) {
	l, err := netnstest.In(ns, func() (net.Listener, error) { return net.Listen("tcp", ":80") })
	b.must(err)
	b.udp[ns], err = netnstest.In(ns, func() (net.PacketConn, error) { return net.ListenPacket("udp", ":80") })
	b.must(err)
	go func() { // ends with the process
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			fmt.Fprintln(c, c.RemoteAddr().(*net.TCPAddr).IP)
			go io.Copy(c, c)
		}
	}()
}

func dial(ns, to string) (net.Conn, error) {
	return netnstest.In(ns, func() (net.Conn, error) { return net.DialTimeout("tcp", net.JoinHostPort(to, "80"), waittest.Patience) })
}

func (b *branch) connect(ns, to, seenAs string) net.Conn {
	b.Helper()
	c, err := dial(ns, to)
	b.must(err)
	c.SetDeadline(time.Now().Add(waittest.Patience))
	if got, err := bufio.NewReader(c).ReadString('\n'); strings.TrimSpace(got) != seenAs {
		b.Fatalf("%s sees %q as %q (%v), want %s", to, ns, got, err, seenAs)
	}
	return c
}

func echo(c net.Conn) error {
	if _, err := c.Write([]byte{1}); err != nil {
		return err
	}
	_, err := c.Read(make([]byte, 1))
	return err
}

// send sends a datagram with any source.
func (b *branch) send(ns, from, to, text string) {
	b.Helper()
	d := net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(from)}, Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { b.must(unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_TRANSPARENT, 1)) })
	}}
	c, err := netnstest.In(ns, func() (net.Conn, error) { return d.Dial("udp", net.JoinHostPort(to, "80")) })
	b.must(err)
	defer c.Close()
	_, err = io.WriteString(c, text)
	b.must(err)
}

// arrives reports whether a datagram gets to a namespace before one that follows it on
// loopback. Both pass through the queue of one processor.
func (b *branch) arrives(ns, from, to, at string) (arrived bool) {
	b.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var all, one unix.CPUSet
	b.must(unix.SchedGetaffinity(0, &all))
	for cpu := 0; one.Count() == 0; cpu++ {
		if all.IsSet(cpu) {
			one.Set(cpu)
		}
	}
	b.must(unix.SchedSetaffinity(0, &one))
	defer func() { b.must(unix.SchedSetaffinity(0, &all)) }()

	b.send(ns, from, to, "probe")
	b.udp[at].SetDeadline(time.Now().Add(waittest.Patience))
	const hops = 2
	for range hops {
		b.send(at, "127.0.0.1", "127.0.0.1", "after")
		for text := make([]byte, 5); string(text) != "after"; {
			_, _, err := b.udp[at].ReadFrom(text)
			b.must(err)
			arrived = arrived || string(text) == "probe"
		}
	}
	return arrived
}

// state is all that a Forwarder may change.
func (b *branch) state() string {
	return b.sh(`nft list ruleset; ip route; ip -6 route | grep -v fe80; cd /proc/sys/net; grep . ipv?/conf/*/forwarding ipv6/conf/*/accept_ra; ls ` + filepath.Dir(b.cfg.Journal))
}
