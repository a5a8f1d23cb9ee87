package subnet

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/net/icmp"
	"golang.org/x/sys/unix"

	"warren/gateway"
	"warren/internal/testing/needtest"
	"warren/internal/testing/netnstest"
	"warren/internal/testing/waittest"
)

func TestTranslation(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	b := newBranch(t)
	for i := range 510 { // as many as a site may have
		p := prefixes(fmt.Sprintf("10.%d.%d.0/24", i/256, i%256), fmt.Sprintf("10.%d.%d.0/24", 8+i/256, i%256))
		b.plan.Routes = append(b.plan.Routes, gateway.Route{Prefix: p[0], Virtual: p[1]})
	}
	b.sh("sysctl -q net.ipv4.conf.all.rp_filter=1; ip route del default; ip -6 route del default")
	b.start()
	for _, n := range both {
		b.connect("member", n.lan+"9", n.lan+"1")
		b.connect("member", n.virtual+"1", n.overlay+"9")
		b.connect("member", n.overlay+"1", n.overlay+"9")
		b.connect("", n.virtual+"9", n.lan+"1")
		b.connect("", n.overlay+"9", n.overlay+"1")
		b.connect("lan", n.overlay+"9", n.virtual+"9")

		raw, err := b.connect("member", n.virtual+"9", n.lan+"1").(*net.TCPConn).SyscallConn()
		b.must(err)
		b.must(raw.Control(func(fd uintptr) {
			if mss, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG); err != nil || mss > 1240 {
				t.Errorf("segments to %s9 have %d bytes (%v)", n.virtual, mss, err)
			}
		}))
	}
}

func TestSpoofing(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	b := newBranch(t)
	b.sh("sysctl -q net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv4.conf.all.accept_local=1")
	check := func(want bool) {
		for _, n := range both {
			for _, c := range [][4]string{
				{"lan", n.overlay + "7", n.overlay + "9", "member"}, // a member's or a client's
				{"lan", n.overlay + "1", n.overlay + "9", "member"},
				{"lan", n.virtual + "7", n.overlay + "9", "member"},
				{"lan", n.internet + "9", n.overlay + "9", "member"},
				{"lan", n.overlay + "9", n.overlay + "1", ""},
				{"lan", n.overlay + "9", n.lan + "1", ""},
				{"lan", n.lan + "9", n.overlay + "1", ""},
				{"guests", n.guests + "9", n.overlay + "9", "member"},
				{"internet", n.lan + "9", n.overlay + "9", "member"},
				{"internet", n.overlay + "7", n.overlay + "9", "member"},
				{"internet", n.uplink + "9", n.overlay + "1", ""},
				{"member", n.overlay + "9", n.guests + "9", "guests"},
				{"member", n.overlay + "9", n.internet + "9", "internet"},
			} {
				if got := b.arrives(c[0], c[1], c[2], c[3]); got != want {
					t.Errorf("from %s as %s to %s: arrived %v, want %v", c[0], c[1], c[2], got, want)
				}
			}
			if !b.arrives("lan", n.lan+"9", n.overlay+"9", "member") || !b.arrives("lan", n.lan+"9", n.uplink+"9", "internet") {
				t.Errorf("honest packets of %s9 are lost", n.lan)
			}
		}
	}
	check(true)
	stop := b.start()
	check(false)
	stop()
	check(true) // it was a router before, and stays one
}

func TestExit(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	b := newBranch(t)
	b.plan.Routes, b.plan.Exit = nil, prefixes("192.0.0.0/9", "196.0.0.0/6", "200.0.0.0/5", "2000::/3")
	b.start()
	for _, n := range both {
		b.connect("member", n.internet+"9", n.uplink+"1")
		for _, closed := range []string{n.uplink + "1", n.lan + "1", n.lan + "9", n.guests + "9"} {
			if _, err := dial("member", closed); !errors.Is(err, unix.ECONNREFUSED) {
				t.Errorf("%s through the exit: %v, want a refusal", closed, err)
			}
		}
		if b.arrives("internet", n.internet+"9", n.overlay+"9", "member") || b.arrives("internet", n.uplink+"9", n.lan+"9", "lan") {
			t.Errorf("the internet gets in from %s9", n.uplink)
		}
	}
}

func TestConnectionsEnd(t *testing.T) {
	needtest.Programs(t, "conntrack")
	if !netnstest.Enter(t) {
		return
	}
	b := newBranch(t)
	b.start()
	wantReset := func(why string, all ...net.Conn) {
		for _, c := range all {
			if err := echo(c); !errors.Is(err, unix.ECONNRESET) {
				t.Errorf("%s: %s gives %v, want a reset", why, c.RemoteAddr(), err)
			}
		}
	}
	open := func(n networks) []net.Conn {
		return []net.Conn{b.connect("member", n.virtual+"9", n.lan+"1"), b.connect("member", n.lan+"9", n.lan+"1")}
	}
	for _, n := range both {
		conns := append(open(n), b.connect("lan", n.overlay+"9", n.virtual+"9"))
		b.sh("conntrack -F")
		wantReset("unknown to the gateway, as after a fail-over", conns...)
	}
	removed, kept := open(both[0]), open(both[1])
	b.plan.Routes = b.plan.Routes[1:]
	b.Apply(b.plan)
	waittest.Until(t, "the route is gone", func() bool { return !strings.Contains(b.state(), "198.18.0.") })
	wantReset("the route was removed", removed...)
	b.must(echo(kept[0]))
}

func TestStaysAHost(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	b := newBranch(t)
	b.sh("ip -6 route del default; ip -n internet addr add fe80::9/64 dev eth0 nodad")
	router, err := netnstest.In("internet", func() (*icmp.PacketConn, error) { return icmp.ListenPacket("ip6:ipv6-icmp", "fe80::9%eth0") })
	b.must(err)
	b.must(router.IPv6PacketConn().SetHopLimit(255))
	hasDefault := func() bool { return strings.Contains(b.sh("ip -6 route show default"), "proto ra") }
	advertise := func() bool {
		_, err := router.WriteTo([]byte{0: 134, 6: 10, 15: 0}, &net.IPAddr{IP: net.ParseIP("2001:db8::1")}) // RFC 4861, section 4.2
		b.must(err)
		return hasDefault()
	}
	waittest.Until(t, "an advertised route", advertise)
	stop := b.start()
	if !hasDefault() {
		t.Fatal("forwarding has cost the default route")
	}
	b.sh("ip -6 route del default")
	waittest.Until(t, "advertisements still count", advertise)

	routes := func(n networks) bool {
		return b.arrives("lan", n.lan+"9", n.uplink+"9", "internet") || b.arrives("guests", n.guests+"9", n.lan+"9", "lan")
	}
	if routes(both[0]) || routes(both[1]) {
		t.Error("the gateway routes between its other networks")
	}
	b.sh("sysctl -q net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1") // as Docker does
	waittest.Until(t, "the restriction is lifted", func() bool { return !strings.Contains(b.state(), "nfproto") })
	stop()
	if !routes(both[0]) || !routes(both[1]) {
		t.Error("forwarding that another program turned on was turned off")
	}
}

func TestUndoAndRestore(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	b := newBranch(t)
	before := b.state()
	stop := b.start()
	serving := b.state()
	for _, damage := range []string{"nft flush ruleset", "nft flush chain inet warren antispoof", "sysctl -q net.ipv4.conf.lan0.forwarding=0; ip route del 198.18.0.0/24"} {
		b.sh(damage)
		waittest.Until(t, "repair after "+damage, func() bool { return b.state() == serving })
	}
	stop()
	if diff := cmp.Diff(before, b.state()); diff != "" {
		t.Errorf("left after a stop:\n%s", diff)
	}

	killed := &kernelState{cfg: b.cfg, sysctls: readJournal(b.cfg)}
	_, err := killed.converge(t.Context(), newKernelPlan(b.plan))
	b.must(err)
	loaded := rulesetGeneration()
	if _, err := killed.converge(t.Context(), newKernelPlan(b.plan)); err != nil || loaded == 0 || rulesetGeneration() != loaded {
		t.Errorf("unchanged rules were loaded again (%v)", err)
	}
	b.must(syncVirtualRoutes("warren0", killed.routedPrefixes, nil)) // a real tunnel takes its routes along
	b.plan = gateway.Plan{}
	b.run()
	waittest.Until(t, "the next start cleans up", func() bool {
		_, err := os.Stat(b.cfg.Journal)
		return err != nil && b.state() == before
	})
}

func TestUnfitMachine(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	b := newBranch(t)
	nft := findProgram("nft")
	b.sh("mount --bind /dev/null " + nft + "; mount --bind -o ro /proc/sys /proc/sys")
	t.Setenv("PATH", "/usr/bin:/bin")
	b.run()
	for _, step := range []struct {
		want error
		mend string
	}{{ErrNoNft, nft}, {unix.EROFS, "/proc/sys"}} {
		waittest.Until(t, step.want.Error(), func() bool { return errors.Is(b.Status().Err, step.want) && !b.Status().Works() })
		b.sh("umount -l " + step.mend)
		b.wakeRun()
	}
	waittest.Until(t, "forwarding", func() bool { return b.Status().Works() })
}

func TestFirewallAdvice(t *testing.T) {
	needtest.Programs(t, "iptables-nft")
	if !netnstest.Enter(t) {
		return
	}
	b := newBranch(t)
	b.start()
	const docker = `$c -N DOCKER-USER; $c -A DOCKER-USER -j RETURN; $c -A FORWARD -j DOCKER-USER; $c -A FORWARD -i docker0 ! -o docker0 -j ACCEPT
		$c -A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT; $c -P FORWARD DROP`
	for _, c := range []struct {
		firewall, setup string
		blocks          int
	}{
		{"iptables", "iptables-nft -A FORWARD -j REJECT; ip6tables-nft -P FORWARD DROP", 2},
		{"Docker", "for c in iptables-nft ip6tables-nft; do $c -P FORWARD ACCEPT; $c -F; " + docker + "; done", 2},
		{"Docker", "for c in iptables-legacy ip6tables-legacy; do " + docker + "; done", 2},
		{"nftables", "nft 'add table inet own; add chain inet own pass { type filter hook forward priority 0; policy drop; }'", 1},
	} {
		if _, err := os.Stat("/proc/net/ip_tables_names"); err != nil && strings.Contains(c.setup, "legacy") {
			continue // a kernel without legacy iptables
		}
		b.sh(c.setup)
		b.wakeRun()
		waittest.Until(t, "notice of "+c.setup, func() bool { return len(b.Status().Blocks) == c.blocks })
		if b.Status().Works() || b.arrives("member", "100.64.0.9", "198.18.0.9", "lan") {
			t.Errorf("%s lets packets through", c.firewall)
		}
		for _, block := range b.Status().Blocks {
			if block.Firewall != c.firewall {
				t.Errorf("%s is taken for %s", c.firewall, block.Firewall)
			}
			b.sh(strings.Join(block.Commands, "\n"))
		}
		b.wakeRun()
		waittest.Until(t, "the advice helps", func() bool { return b.Status().Works() })
		for _, n := range both {
			b.connect("member", n.virtual+"9", n.lan+"1")
			b.connect("lan", n.overlay+"9", n.virtual+"9")
		}
	}
}
