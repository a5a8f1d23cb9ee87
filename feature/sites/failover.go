package sites

import (
	"context"
	"fmt"
	"net"
	"net/netip"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/consensus/trust"
	"warren/gateway/failover"
	"warren/gateway/reach"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/host"
	"warren/node/plan"
	"warren/node/problem"
	"warren/node/view"
)

// failoverPart returns the part that chooses a gateway for each network that this machine uses.
func (st *Sites) failoverPart() host.Part {
	selector := failover.New(failover.Config{Router: st.router, Connect: st.connectGateway})
	return host.Part{
		Name: "fail-over", Run: selector.Run,
		Apply: func(_ view.Now, p plan.Plan) error {
			networks := make(map[string][]identity.NodeID, len(p.Mesh.Networks))
			for _, n := range p.Mesh.Networks {
				networks[n.ID] = n.Gateways
			}
			selector.Apply(networks)
			return nil
		},
		Problems: func() []problem.Problem { return failoverProblems(st.machine.Trust(), selector.Status()) },
	}
}

// connectGateway returns a function that asks a gateway, through the tunnel, how well it reaches
// its networks. The second function closes the connection.
func (st *Sites) connectGateway(id identity.NodeID) (failover.Ask, func()) {
	addr := netip.AddrPortFrom(st.machine.Mesh.Address(id), mesh.PeerPort)
	c, hangUp := client.NewGatewayState(func(ctx context.Context) (net.Conn, error) { return st.tunnel.Dial(ctx, "tcp", addr) })
	return func(ctx context.Context) (map[string]gatewayv1.Reach, error) {
		state, err := reach.Ask(ctx, c, id, false)
		return reach.Networks(state), err
	}, hangUp
}

// failoverProblems returns a problem for each network in use that its preferred gateway does not
// serve.
func failoverProblems(log *trust.Log, statuses []failover.Status) (out []problem.Problem) {
	for _, s := range statuses {
		preferred, _ := log.Device(s.Preferred)
		serving, _ := log.Device(s.Gateway)
		site, _ := log.Site(preferred.Site)

		p := problem.Problem{Severity: problem.Warning, Target: preferred.Name, Hint: "warren gateway sites " + site.Label}
		switch {
		case s.Unreachable:
			network := networkName(site, s.Network)
			p.Code = problem.SiteUnreachable
			p.Args = []string{site.Name, network}
			p.Summary = fmt.Sprintf("no gateway of site %s answers and reaches %s", site.Name, network)
		case s.Gateway != s.Preferred:
			p.Code = problem.GatewayFailedOver
			p.Args = []string{site.Name, serving.Name, preferred.Name}
			p.Summary = fmt.Sprintf("traffic to site %s goes through gateway %s until %s is steady again", site.Name, serving.Name, preferred.Name)
		default:
			continue
		}
		out = append(out, p)
	}
	return out
}

// networkName returns the name that people know a site's network by: the exit's name, or the LAN's
// real prefix.
func networkName(site trust.Site, id string) string {
	if id == mesh.ExitNetwork && site.Exit != nil {
		return site.Exit.Name
	}
	for _, r := range site.Routes {
		if r.Virtual.String() == id {
			return r.Prefix.String()
		}
	}
	return id
}
