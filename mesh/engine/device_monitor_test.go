//go:build linux

package engine

import (
	"strings"
	"testing"
	"time"

	"warren/internal/testing/waittest"
)

// TestAutoWithoutAUsableDevice starts where the kernel gives a process no
// device, or one without IPv6: it goes on in userspace, and says why.
func TestAutoWithoutAUsableDevice(t *testing.T) {
	bin := lab(t)
	for _, c := range []struct {
		name, want string
		prepare    func(t *testing.T, ns string)
		wrap       []string
	}{
		{"all is there", "mode kernel, trouble: <nil>", nil, nil},
		{"IPv6 switched off", "mode userspace, trouble: IPv6 is switched off", func(t *testing.T, ns string) {
			sysctl(t, ns, "net.ipv6.conf.all.disable_ipv6=1")
			sysctl(t, ns, "net.ipv6.conf.default.disable_ipv6=1")
		}, nil},
		{"IPv6 switched off for new devices", "mode userspace, trouble: IPv6 is switched off", func(t *testing.T, ns string) {
			sysctl(t, ns, "net.ipv6.conf.default.disable_ipv6=1")
		}, nil},
		{
			"root of a container", "mode userspace, trouble: this process may not make the network device warren0: it lacks CAP_NET_ADMIN", nil,
			[]string{"setpriv", "--bounding-set=-net_admin", "--inh-caps=-net_admin"},
		},
		{
			"no /dev/net/tun", "mode userspace, trouble: there is no /dev/net/tun", nil,
			[]string{"sh", "-c", `mount -t tmpfs none /dev/net && exec "$0" "$@"`}, // ip netns exec gives it mounts of its own
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			here, there := namespace(t), namespace(t)
			wire(t, here, there)
			if c.prepare != nil {
				c.prepare(t, here)
			}
			command := append(c.wrap, bin)
			a := launchBy(t, command, here, "a", "-port=4001", "-auto", "-peers=b@192.0.2.2:4001")
			b := launch(t, bin, there, "b", "-port=4001", "-userspace", "-peers=a@192.0.2.1:4001")
			a.do("mode", c.want)
			b.do("tcp a", "tcp hello")
			a.do("tcp b", "tcp hello")
		})
	}
}

// TestDeviceIsKept has other programs take the overlay's addresses and routes
// away, as VPN clients and network managers do.
func TestDeviceIsKept(t *testing.T) {
	bin := lab(t)
	here, there := namespace(t), namespace(t)
	wire(t, here, there)
	a := launch(t, bin, here, "a", "-port=4001", "-peers=b@192.0.2.2:4001")
	b := launch(t, bin, there, "b", "-port=4001", "-userspace", "-peers=a@192.0.2.1:4001")
	b.do("tcp a", "tcp hello")
	state := func() string {
		return ip(t, "-n", here, "-o", "addr", "show", "warren0") + ip(t, "-n", here, "route") + ip(t, "-n", here, "-6", "route", "show", "dev", "warren0")
	}
	address := strings.TrimSpace(a.do("address a", "fd"))
	before := state()
	for _, c := range []struct {
		name string
		do   func()
	}{
		{"IPv6 goes off and on", func() {
			sysctl(t, here, "net.ipv6.conf.all.disable_ipv6=1")
			sysctl(t, here, "net.ipv6.conf.all.disable_ipv6=0")
		}},
		{"IPv6 stays off", func() { sysctl(t, here, "net.ipv6.conf.all.disable_ipv6=1") }},
		{"IPv6 is on again", func() { sysctl(t, here, "net.ipv6.conf.all.disable_ipv6=0") }},
		{"the device goes down and up", func() {
			ip(t, "-n", here, "link", "set", "warren0", "down")
			ip(t, "-n", here, "link", "set", "warren0", "up")
		}},
		{"the device stays down", func() { ip(t, "-n", here, "link", "set", "warren0", "down") }},
		{"addresses are flushed", func() { ip(t, "-n", here, "addr", "flush", "dev", "warren0") }},
		{"the route is deleted", func() { ip(t, "-n", here, "-6", "route", "flush", "dev", "warren0", "proto", "141") }},
	} {
		c.do()
		deadline := time.Now().Add(waittest.Patience)
		for !sameLines(state(), before) && time.Now().Before(deadline) {
			time.Sleep(100 * time.Millisecond)
		}
		if now := state(); !sameLines(now, before) {
			t.Errorf("%s: the device of %s has\n%s\nwant\n%s", c.name, address, now, before)
		}
		b.do("tcp a", "tcp hello")
		a.do("tcp b", "tcp hello")
		a.do("mode", "mode kernel, trouble: <nil>")
	}
}

// TestDeviceWaitsForIPv6 has it switched off under a node that may not switch
// it on, as a service whose unit protects the kernel's settings.
func TestDeviceWaitsForIPv6(t *testing.T) {
	bin := lab(t)
	here, there := namespace(t), namespace(t)
	wire(t, here, there)
	const protect = `mount --bind /proc/sys /proc/sys && mount -o remount,bind,ro /proc/sys && exec "$0" "$@"`
	a := launchBy(t, []string{"sh", "-c", protect, bin}, here, "a", "-port=4001", "-peers=b@192.0.2.2:4001")
	b := launch(t, bin, there, "b", "-port=4001", "-userspace", "-peers=a@192.0.2.1:4001")
	b.do("tcp a", "tcp hello")
	sysctl(t, here, "net.ipv6.conf.all.disable_ipv6=1")
	a.do("trouble", "IPv6 is switched off for the network device warren0")
	b.do("soon tcp a", "error: ")
	b.do("tcp4 a", "tcp hello")
	sysctl(t, here, "net.ipv6.conf.all.disable_ipv6=0")
	a.do("no trouble", "ok")
	b.do("tcp a", "tcp hello")
}

// sameLines compares without regard to order, and to link-local addresses,
// which the kernel draws anew.
func sameLines(a, b string) bool {
	lines := func(s string) map[string]bool {
		out := map[string]bool{}
		for line := range strings.Lines(s) {
			if !strings.Contains(line, "fe80:") {
				out[strings.Join(strings.Fields(line)[1:], " ")] = true
			}
		}
		return out
	}
	x, y := lines(a), lines(b)
	for line := range x {
		if !y[line] {
			return false
		}
	}
	return len(x) == len(y)
}

// TestSharedAddressSpace runs a machine whose only address is one that its
// provider shares out, which it gets while it runs, beside a Tailscale.
func TestSharedAddressSpace(t *testing.T) {
	bin := lab(t)
	here, there := namespace(t), namespace(t)
	ip(t, "link", "add", "eth0", "netns", here, "type", "veth", "peer", "name", "eth0", "netns", there)
	for _, ns := range []string{here, there} {
		sysctl(t, ns, "net.ipv6.conf.eth0.disable_ipv6=1")
		ip(t, "-n", ns, "link", "set", "eth0", "up")
	}
	ip(t, "-n", there, "addr", "add", "100.70.0.2/24", "dev", "eth0")
	ip(t, "-n", here, "tuntap", "add", "tailscale0", "mode", "tun")
	ip(t, "-n", here, "addr", "add", "100.101.102.103/32", "dev", "tailscale0")
	ip(t, "-n", here, "link", "set", "tailscale0", "up")
	a := launch(t, bin, here, "a", "-port=4001", "-peers=b")
	b := launch(t, bin, there, "b", "-port=4001", "-peers=a@100.70.0.1:4001")
	b.do("endpoints", "[100.70.0.2:4001]")
	a.do("endpoints", "[127.0.0.1:4001")
	ip(t, "-n", here, "addr", "add", "100.70.0.1/24", "dev", "eth0")
	a.do("changed", "[100.70.0.1:4001]")
	b.do("tcp a", "tcp hello")
}
