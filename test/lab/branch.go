//go:build linux

package main

import (
	"fmt"
	"net/netip"
	"strings"
)

// Every branch has the same LAN.
const (
	branchLAN  = "192.168.1.0/24"
	branchLAN6 = "fd00:1::/64"
)

// company is a mesh with branch offices.
//
//	            the internet
//	┌───────┬───────────┬───────────────┐
//	c1     cafe       paris            lyon         NAT routers
//	        │       ┌───┴───┐       ┌───┴───┐
//	     laptop  gateway  hosts  gateway  hosts     both 192.168.1.0/24 and fd00:1::/64
type company struct {
	t *runner
	// Both hold an admin's key and run in kernel mode.
	c1, laptop *machine
	cafe       *router
}

func (t *runner) company() *company {
	t.network.lans = 100 // other LANs differ from the branches'
	c := &company{t: t, c1: t.found("c1"), cafe: t.router("cafe", PortRestricted)}
	c.laptop = t.technician(c.c1, "laptop", c.cafe.lan)
	c.laptop.up()
	return c
}

// grant replaces the policy by these grants and one that gives admins every
// verb on every member.
func (c *company) grant(grants ...string) {
	const admins = `{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]}`
	c.c1.applyPolicy(`{"grants": [` + strings.Join(append([]string{admins}, grants...), ",\n") + `]}`)
	c.settle()
}

// packets is an ip grant.
func packets(src, dst string, ports ...string) string {
	return fmt.Sprintf(`{"src": [%q], "dst": [%q], "ip": ["%s"]}`, src, dst, strings.Join(ports, `", "`))
}

// settle waits until every running node has the controller's revision.
func (c *company) settle() {
	revision := c.c1.status().Revision
	for _, m := range c.t.machines {
		if m.cmd != nil && !m.ended() {
			c.t.until(readyTime, m.name+" has the newest revision", func() bool { return m.status().Revision >= revision })
		}
	}
}

// branch is a site: a LAN behind a NAT router, which has the site's name.
type branch struct {
	*router

	company *company
}

func (c *company) branch(site string) *branch {
	r := c.t.routerOf(site, PortRestricted, strings.TrimSuffix(branchLAN, "0/24"))
	r.lan.prefix6 = strings.TrimSuffix(branchLAN6, "/64")
	c.t.ip("-n", site, "addr", "add", r.lan.prefix6+"1/64", "dev", "lan", "nodad")
	c.t.in(site, "sysctl", "-qw", "net.ipv6.conf.all.forwarding=1")
	return &branch{router: r, company: c}
}

// gateway enrols one whose only interface is in the LAN, without starting it.
func (b *branch) gateway(name string) *machine {
	return b.t.enrol(b.company.c1, name, b.lan, "--role", "gateway", "--site", b.name)
}

// dualHomedGateway enrols one with eth0 at uplink and lan0 in the LAN, without
// starting it.
func (b *branch) dualHomedGateway(name string, uplink *place) (*machine, lanCable) {
	m := b.t.enrol(b.company.c1, name, uplink, "--role", "gateway", "--site", b.name)
	b.lan.last++
	return m, lanCable{b, b.t.cable(name, "lan0", b.lan, b.lan.last)}
}

// lanCable leads to a port of a branch's switch.
type lanCable struct {
	branch *branch
	port   string
}

// pull takes the carrier from the machine at the other end.
func (c lanCable) pull() { c.branch.t.ip("-n", c.branch.name, "link", "set", c.port, "down") }

func (c lanCable) plugIn() { c.branch.t.ip("-n", c.branch.name, "link", "set", c.port, "up") }

// site is what gateway sites prints of one.
type site struct {
	Label    string
	Gateways []struct {
		Name, State, Mode string
		PublicAddress     string `json:"public_address"`
	}
	Routes []route
}

type route struct {
	Prefix, Virtual netip.Prefix
	ServedBy        string `json:"served_by"`
}

// at returns the virtual address of an address in the LAN.
func (r route) at(address string) string {
	a := netip.MustParseAddr(address).AsSlice()
	copy(a, r.Virtual.Addr().AsSlice()[:r.Virtual.Bits()/8])
	virtual, _ := netip.AddrFromSlice(a)
	return virtual.String()
}

func (m *machine) site(label string) site {
	for _, s := range want[[]site](m, "gateway", "sites") {
		if s.Label == label {
			return s
		}
	}
	m.t.fail("%s lists no site %s", m.name, label)
	return site{}
}

// route signs a prefix of the branch.
func (b *branch) route(prefix string, flags ...string) route {
	r := want[route](b.company.c1, append([]string{"gateway", "routes", "add", prefix, "--site", b.name}, flags...)...)
	b.t.say("%s of %s is also %s", r.Prefix, b.name, r.Virtual)
	return r
}

// adopt names a host and returns its DNS name.
func (b *branch) adopt(name string, h *host, flags ...string) string {
	b.company.c1.must(append([]string{"gateway", "adopt", name, h.address, "--site", b.name}, flags...)...)
	return name + "." + b.name + ".lab.internal"
}
