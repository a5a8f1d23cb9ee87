//go:build linux

package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// NAT is how a router translates.
type NAT string

// The routers of the lab. All drop what nobody inside asked for.
const (
	// PortRestricted maps one inside port to one outside port, whoever is
	// spoken to, and lets in only who was spoken to.
	PortRestricted NAT = "masquerade"
	// Symmetric draws a new outside port for each machine spoken to.
	Symmetric NAT = "masquerade random,fully-random"
)

// network is the internet of one scenario: a bridge in the scenario's own network
// namespace. Every machine and every router is a namespace of its own.
type network struct {
	last  int // last host number given on the bridge
	lans  int
	wires int
}

// wan is the bridge that is the internet. It has no address: nothing listens
// there.
const wan = "inet"

func (n *network) open(t *runner) {
	n.last = 10
	t.ip("link", "set", "lo", "up")
	t.ip("link", "add", wan, "type", "bridge", "mcast_snooping", "0")
	t.ip("link", "set", wan, "up")
}

// place is where a machine can be plugged in: the internet, or the LAN behind
// a router.
type place struct {
	ns      string // namespace of the bridge; empty is the scenario's own
	bridge  string
	prefix  string // "192.168.1."
	prefix6 string // "fd00:1::"; empty without IPv6
	gateway string // empty on the internet, where each reaches each
	last    int
}

func (p *place) public() bool { return p.gateway == "" }

// internet is the place for machines with public addresses.
func (t *runner) internet() *place {
	return &place{bridge: wan, prefix: "203.0.113."}
}

// router is a namespace between the internet and a LAN.
type router struct {
	t    *runner
	name string
	nat  NAT
	lan  *place
}

// router sets one up, with a LAN of its own behind it.
func (t *runner) router(name string, nat NAT) *router {
	t.network.lans++
	return t.routerOf(name, nat, fmt.Sprintf("192.168.%d.", t.network.lans))
}

// routerOf sets one up whose LAN's addresses begin with prefix.
func (t *runner) routerOf(name string, nat NAT, prefix string) *router {
	r := &router{t: t, name: name, nat: nat, lan: &place{ns: name, bridge: "lan", prefix: prefix, gateway: prefix + "1", last: 1}}
	t.namespace(name)
	t.network.last++
	t.plug(name, "wan", t.internet(), t.network.last)
	// A bridge without an address of its own takes the lowest of its ports'. A machine that is
	// plugged in could then change it, and cut the others off until their ARP entries expire.
	t.ip("-n", name, "link", "add", "lan", "address", fmt.Sprintf("02:00:00:00:00:%02x", t.network.last), "type", "bridge")
	t.ip("-n", name, "addr", "add", prefix+"1/24", "dev", "lan")
	t.ip("-n", name, "link", "set", "lan", "up")
	t.in(name, "sysctl", "-qw", "net.ipv4.ip_forward=1")
	r.rules("")
	return r
}

// blockUDP makes the router let no UDP out any more.
func (r *router) blockUDP() {
	r.rules("meta l4proto udp drop")
	r.t.say("%s lets no UDP through", r.name)
}

// forgetUDP makes the router forget its mappings of UDP, as routers do after
// half a minute without packets. Connections live on.
func (r *router) forgetUDP() {
	// The command fails where there is nothing to delete.
	r.t.in(r.name, "sh", "-c", "conntrack -D -p udp || test -z \"$(conntrack -L -p udp)\"")
	r.t.say("%s has forgotten its mappings", r.name)
}

func (r *router) rules(first string) {
	r.t.nft(r.name, fmt.Sprintf(`
		flush ruleset
		table ip nat {
			chain post {
				type nat hook postrouting priority srcnat
				oifname "wan" %s
			}
		}
		table inet filter {
			chain forward {
				type filter hook forward priority filter; policy drop
				%s
				ct state established,related accept
				iifname "lan" accept
			}
			chain input {
				type filter hook input priority filter; policy drop
				ct state established,related accept
				iifname { "lan", "lo" } accept
			}
		}`, r.nat, first))
}

const initialHosts = "127.0.0.1 localhost\n"

// hostsFile is what ip netns exec mounts at /etc/hosts for a namespace.
func hostsFile(ns string) string { return filepath.Join("/etc/netns", ns, "hosts") }

// namespace makes one that is a machine with loopback alone.
func (t *runner) namespace(name string) {
	t.ip("netns", "add", name)
	t.check(os.MkdirAll(filepath.Dir(hostsFile(name)), 0o755))
	t.check(os.WriteFile(hostsFile(name), []byte(initialHosts), 0o644))
	// The kernel's own waits before an IPv6 address is usable help nobody here.
	t.in(name, "sysctl", "-qw", "net.ipv6.conf.default.accept_dad=0", "net.ipv6.conf.all.accept_dad=0")
	t.ip("-n", name, "link", "set", "lo", "up")
}

// plug wires a namespace to a place, as the host of that number there, and
// tells its address.
func (t *runner) plug(ns, device string, p *place, number int) string {
	t.cable(ns, device, p, number)
	if p.public() {
		t.ip("-n", ns, "route", "add", "default", "dev", device)
	} else {
		t.ip("-n", ns, "route", "add", "default", "via", p.gateway)
	}
	if p.prefix6 != "" {
		t.ip("-n", ns, "-6", "route", "add", "default", "via", p.prefix6+"1")
	}
	return fmt.Sprint(p.prefix, number)
}

// cable is plug without a default route. It returns the bridge's port.
func (t *runner) cable(ns, device string, p *place, number int) string {
	t.network.wires++
	end := fmt.Sprintf("v%d", t.network.wires)
	add := []string{"link", "add", end, "type", "veth", "peer", "name", device, "netns", ns}
	at := func(args ...string) { t.ip(args...) }
	if p.ns != "" {
		at = func(args ...string) { t.ip(append([]string{"-n", p.ns}, args...)...) }
	}
	at(add...)
	at("link", "set", end, "master", p.bridge, "up")
	bits := "/24"
	if p.public() {
		// The internet carries no multicast, and no two of its machines are in one LAN.
		at("link", "set", end, "type", "bridge_slave", "mcast_flood", "off")
		bits = "/32"
	}
	t.ip("-n", ns, "addr", "add", fmt.Sprint(p.prefix, number, bits), "dev", device)
	if p.prefix6 != "" {
		t.ip("-n", ns, "addr", "add", fmt.Sprint(p.prefix6, number, "/64"), "dev", device, "nodad")
	}
	t.ip("-n", ns, "link", "set", device, "up")
	return end
}

// cutOff lets nothing pass between a machine and others; without any, all
// passes again.
func (m *machine) cutOff(from ...*machine) {
	var rules strings.Builder
	for _, other := range from {
		fmt.Fprintf(&rules, "ip saddr %s drop\nip daddr %[1]s drop\n", other.address)
	}
	m.filter(rules.String())
}

// silence lets nothing in or out: nobody hears that it is gone.
func (m *machine) silence() {
	m.filter(`iifname "eth0" drop
oifname "eth0" drop`)
	m.t.say("%s is silent", m.name)
}

// filter has a machine's kernel drop what fits the rules, both ways.
func (m *machine) filter(rules string) {
	m.t.nft(m.name, fmt.Sprintf(`
		table inet lab
		delete table inet lab
		table inet lab {
			chain input {
				type filter hook input priority filter; policy accept
				%s
			}
			chain output {
				type filter hook output priority filter; policy accept
				%[1]s
			}
		}`, rules))
}

// ip runs the command of that name in the scenario's own namespace.
func (t *runner) ip(args ...string) string { return t.tool("", "ip", args...) }

// in runs a command in a namespace.
func (t *runner) in(ns string, args ...string) string {
	return t.ip(append([]string{"netns", "exec", ns}, args...)...)
}

// nft replaces rules of a namespace.
func (t *runner) nft(ns, rules string) {
	t.tool(rules, "ip", "netns", "exec", ns, "nft", "-f", "-")
}

// tool runs a command that has to work.
func (t *runner) tool(input, name string, args ...string) string {
	out, err := t.attempt(input, name, args...)
	if err != nil {
		t.fail("%w", err)
	}
	return out
}

func (t *runner) attempt(input, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(t.ctx, name, args...)
	cmd.Stdin = strings.NewReader(input)
	var out, errs bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &errs
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, strings.TrimSpace(errs.String()))
	}
	return out.String(), nil
}

// program is a command in a namespace; it ends with the scenario.
func (t *runner) program(ns string, args ...string) *exec.Cmd {
	return exec.CommandContext(t.ctx, "ip", append([]string{"netns", "exec", ns}, args...)...)
}

// spawn starts a program in a namespace.
func (t *runner) spawn(ns string, args ...string) {
	if err := t.program(ns, args...).Start(); err != nil {
		t.fail("start %s: %w", args[0], err)
	}
}
