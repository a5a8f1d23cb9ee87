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

// buildResponse returns the client's configuration, with warnings about anything that may keep it
// from working. The log in now must already contain the client.
func (c pendingClient) buildResponse(now view.Now) (*gatewayv1.AddClientResponse, error) {
	log := now.Log
	d, _ := log.Device(c.nodeID())
	// The nil report makes the new client's state "never" rather than unknown.
	out := &gatewayv1.AddClientResponse{Client: describeClient(log.Unfiltered(), d, presence.ClientReports{d.ID: nil})}
	out.Endpoint, out.Warnings = c.chooseEndpoint()

	profile := clients.Profile{
		PrivateKey: c.key, Addresses: []netip.Addr{d.IPv4, log.Mesh().Address(d.ID)},
		Gateway: [32]byte(c.prepared.GetWireguard()), Endpoint: out.GetEndpoint(),
		AllowedIPs: []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")},
	}
	if c.req.GetDns() || c.req.GetExit() {
		profile.DNS = c.gateway.IPv4
	}
	// A client that uses the exit sends everything into the tunnel. Any other client sends only the
	// packets for the mesh and its LANs.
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

// chooseEndpoint returns the address at which the client finds its gateway: the one in the request,
// or else the one that the gateway suggested.
func (c pendingClient) chooseEndpoint() (endpoint string, warnings []string) {
	endpoint = c.prepared.GetEndpoint()
	host, port, _ := net.SplitHostPort(endpoint)
	switch address, _ := netip.ParseAddr(host); {
	case c.req.GetEndpoint() != "":
		endpoint = withDefaultPort(c.req.GetEndpoint(), port)
	case c.prepared.GetBehindNat():
		warnings = []string{fmt.Sprintf("%s is behind NAT: the router at %s has to forward UDP port %s to it.", c.gateway.Name, host, port)}
	case address.IsGlobalUnicast() && !gateway.IsPublic(address):
		warnings = []string{fmt.Sprintf("The endpoint %s is a private address, so the client cannot connect from the internet.", host)}
	}
	return endpoint, warnings
}

// withDefaultPort adds port to an endpoint of the form "HOST[:PORT]" if the endpoint has none.
func withDefaultPort(endpoint, port string) string {
	if _, _, err := net.SplitHostPort(endpoint); err == nil {
		return endpoint
	}
	return net.JoinHostPort(strings.Trim(endpoint, "[]"), port)
}

// isValidEndpoint reports whether s is a valid "HOST:PORT". It rejects IPv6 zones, which may hold
// any text.
func isValidEndpoint(s string) bool { return identity.ValidHostPort(s) && !strings.Contains(s, "%") }

// clientRoutes returns the routed prefixes that the virtual pools do not cover, for a client's
// AllowedIPs. The prefixes of the client's own site and the virtual prefixes come first. A prefix
// that contains the endpoint is left out, because it would route the tunnel into itself.
func clientRoutes(sites []trust.Site, pools []netip.Prefix, ownSiteLabel, endpoint string) []netip.Prefix {
	endpointAddr, _ := netip.ParseAddrPort(endpoint)
	lans := plan.NewLANs(sites)

	var preferred, rest []netip.Prefix
	for _, site := range sites {
		for _, route := range site.Routes {
			for _, p := range lans.Routed(route) {
				covers := func(pool netip.Prefix) bool { return pool.Contains(p.Addr()) && pool.Bits() <= p.Bits() }
				switch {
				// Leave out a prefix that contains the endpoint, or that a pool already covers.
				case p.Contains(endpointAddr.Addr()) || slices.ContainsFunc(pools, covers):
				case site.Label == ownSiteLabel || p == route.Virtual:
					preferred = append(preferred, p)
				default:
					rest = append(rest, p)
				}
			}
		}
	}
	return append(preferred, rest...)
}

// missingGrant returns a grant to suggest for the policy if the client could not send any packets,
// or could not use the exit that it was added for. Otherwise it returns "".
func (c pendingClient) missingGrant(now view.Now) string {
	members, _ := policy.Members(now.Log, time.Now())
	compiled := policy.Compile(now.Policy, members)

	// Suggest the exit if the client was added for it and may not use it. Otherwise suggest the
	// site's first route, or the gateway itself if there is no route.
	dst := c.gateway.Name
	switch site, _ := now.Log.Site(c.gateway.Site); {
	case c.req.GetExit() && site.Exit != nil && !compiled.MayExit(c.nodeID(), site.Exit.Name):
		dst = site.Exit.Name
	case compiled.MaySend(c.nodeID()):
		return ""
	case len(site.Routes) > 0:
		dst = site.Routes[0].Name
	}
	return fmt.Sprintf(`{"src": [%q], "dst": [%q], "ip": ["*"]}`, c.req.GetName(), dst)
}
