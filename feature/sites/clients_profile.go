package sites

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/gateway"
	"warren/gateway/clients"
	"warren/mesh/identity"
	"warren/node/plan"
	"warren/node/presence"
	"warren/node/view"
)

// maxClientRoutes keeps the QR code small enough for a phone's camera.
const maxClientRoutes = 32

// answer is the client's configuration, with what may keep it from working. now has the
// client.
func (c newClient) answer(now view.Now) (*gatewayv1.AddClientResponse, error) {
	log := now.Log
	d, _ := log.Device(c.id())
	out := &gatewayv1.AddClientResponse{Client: clientOf(log.Unfiltered(), d, presence.ClientReports{d.ID: nil})}
	out.Endpoint, out.Warnings = c.endpoint()
	profile := clients.Profile{
		PrivateKey: c.key, Addresses: []netip.Addr{d.IPv4, log.Mesh().Address(d.ID)},
		Gateway: [32]byte(c.prepared.GetWireguard()), Endpoint: out.GetEndpoint(),
		AllowedIPs: []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")},
	}
	if c.req.GetDns() || c.req.GetExit() {
		profile.DNS = c.gateway.IPv4
	}
	if !c.req.GetExit() {
		routes := clientRoutes(log.Sites(), log.VirtualPools(), trust.SiteLabel(c.gateway.Site), out.GetEndpoint())
		if extra := len(routes) - maxClientRoutes; extra > 0 {
			out.Warnings = append(out.Warnings, fmt.Sprintf("AllowedIPs has no room for %d of the routes. Use their virtual prefixes, or add them by hand.", extra))
			routes = routes[:maxClientRoutes]
		}
		profile.AllowedIPs = slices.Concat([]netip.Prefix{log.IPv4Range(), log.Mesh().Prefix()}, log.VirtualPools(), routes)
	}
	out.Config, out.SuggestedGrant = profile.Text(), c.missingGrant(now)
	var err error
	out.QrPng, err = profile.QR()
	return out, err
}

// endpoint is where the client finds its gateway.
func (c newClient) endpoint() (endpoint string, warnings []string) {
	endpoint = c.prepared.GetEndpoint()
	host, port, _ := net.SplitHostPort(endpoint)
	switch address, _ := netip.ParseAddr(host); {
	case c.req.GetEndpoint() != "":
		endpoint = withPort(c.req.GetEndpoint(), port)
	case c.prepared.GetBehindNat():
		warnings = []string{fmt.Sprintf("%s is behind NAT: the router at %s has to forward UDP port %s to it.", c.gateway.Name, host, port)}
	case address.IsGlobalUnicast() && !gateway.IsPublic(address):
		warnings = []string{fmt.Sprintf("The endpoint %s is a private address, so the client cannot connect from the internet.", host)}
	}
	return endpoint, warnings
}

// withPort completes a "HOST[:PORT]".
func withPort(endpoint, port string) string {
	if _, _, err := net.SplitHostPort(endpoint); err == nil {
		return endpoint
	}
	return net.JoinHostPort(strings.Trim(endpoint, "[]"), port)
}

// validEndpoint refuses IPv6 zones, which may hold any text.
func validEndpoint(s string) bool { return identity.ValidHostPort(s) && !strings.Contains(s, "%") }

// clientRoutes are the routed prefixes beyond the pools, first those of the client's own
// site and the virtual ones. A prefix that holds the endpoint would route the tunnel
// into itself.
func clientRoutes(sites []trust.Site, pools []netip.Prefix, own, endpoint string) []netip.Prefix {
	at, _ := netip.ParseAddrPort(endpoint)
	lans := plan.NewLANs(sites)
	var first, rest []netip.Prefix
	for _, site := range sites {
		for _, route := range site.Routes {
			for _, p := range lans.Routed(route) {
				covers := func(pool netip.Prefix) bool { return pool.Contains(p.Addr()) && pool.Bits() <= p.Bits() }
				switch {
				case p.Contains(at.Addr()) || slices.ContainsFunc(pools, covers):
				case site.Label == own || p == route.Virtual:
					first = append(first, p)
				default:
					rest = append(rest, p)
				}
			}
		}
	}
	return append(first, rest...)
}

// missingGrant is a line for the policy where the client could not do what it is for.
func (c newClient) missingGrant(now view.Now) string {
	members, _ := policy.Members(now.Log, time.Now())
	compiled := policy.Compile(now.Policy, members)
	dst := c.gateway.Name
	switch site, _ := now.Log.Site(c.gateway.Site); {
	case c.req.GetExit() && site.Exit != nil && !compiled.MayExit(c.id(), site.Exit.Name):
		dst = site.Exit.Name
	case compiled.MaySend(c.id()):
		return ""
	case len(site.Routes) > 0:
		dst = site.Routes[0].Name
	}
	return fmt.Sprintf(`{"src": [%q], "dst": [%q], "ip": ["*"]}`, c.req.GetName(), dst)
}
