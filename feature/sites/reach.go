package sites

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/consensus/trust"
	"warren/gateway"
	"warren/gateway/reach"
	"warren/mesh"
	"warren/node/host"
	"warren/node/plan"
	"warren/node/problem"
	"warren/node/view"
)

// reachPart returns the part that watches the LANs of a gateway.
func (st *Sites) reachPart() host.Part {
	return host.Part{
		Name: "LAN checks", Run: st.lanMonitor.Run,
		Apply: func(_ view.Now, p plan.Plan) error {
			st.lanMonitor.Apply(p.Gateway.Routes)
			return nil
		},
		Problems: func() []problem.Problem { return lanProblems(st.lanMonitor.Results()) },
	}
}

// ownState returns the state that this gateway reports to others. With details it includes the
// mode, the public address and the troubles.
func (st *Sites) ownState(details bool) *gatewayv1.State {
	log := st.machine.Trust()
	// Members have to choose between gateways only if the site has several. RecordDemand then makes
	// the monitor also probe the LANs that have no probe addresses.
	if self, _ := log.Device(st.machine.ID); len(log.Gateways(trust.SiteLabel(self.Site))) > 1 {
		st.lanMonitor.RecordDemand()
	}

	out, results := &gatewayv1.State{}, st.lanMonitor.Results()
	works, troubles := st.checkForwarding()
	// A gateway that cannot forward reports no networks, so that members choose another gateway.
	if works {
		for _, r := range results {
			out.Networks = append(out.Networks, &gatewayv1.NetworkState{Id: r.Virtual.String(), Reach: r.Reach})
		}
		if len(st.machine.Plan().Gateway.Exit) > 0 {
			out.Networks = append(out.Networks, &gatewayv1.NetworkState{Id: mesh.ExitNetwork, Reach: gatewayv1.Reach_REACH_GOOD})
		}
	}
	if !details {
		return out
	}

	out.Mode = "userspace"
	if st.router.InKernel() {
		out.Mode = "kernel"
	}
	endpoints, _ := st.router.Endpoints()
	out.PublicAddress = publicAddress(endpoints)
	for _, p := range slices.Concat(troubles, lanProblems(results)) {
		out.Troubles = append(out.Troubles, &gatewayv1.Trouble{Code: string(p.Code), Args: p.Args, Summary: p.Summary, Hint: p.Hint})
	}
	return out
}

// publicAddress returns a public address from endpoints, preferring IPv4, or "" if there is none.
func publicAddress(endpoints []netip.AddrPort) (out string) {
	for _, e := range endpoints {
		switch a := e.Addr().Unmap(); {
		case !gateway.IsPublic(a):
		case a.Is4():
			return a.String()
		case out == "":
			out = a.String()
		}
	}
	return out
}

// lanProblems returns one problem for each cause that keeps this gateway from reaching a LAN.
func lanProblems(results []reach.Result) (out []problem.Problem) {
	for _, c := range []struct {
		cause        reach.Cause
		code         problem.Code
		reason, hint string
	}{
		{reach.NoCarrier, problem.LANNoCarrier, "the interface has no carrier", "check the cable and the switch"},
		{reach.NoRoute, problem.LANNoRoute, "it has no interface in that network and no route to it", "ip route; for a LAN behind the default router, warren gateway routes add with --probe ADDRESS"},
		{reach.NoAnswer, problem.LANNoAnswer, "no probe address answers", "check the switch and the probed hosts; warren gateway routes lists them"},
		{reach.Loopback, problem.LANLoopback, "a node serves loopback routes if it runs with --loopback, and other routes if it does not", "warren gateway routes"},
	} {
		var prefixes []string
		for _, r := range results {
			if r.Cause == c.cause {
				prefixes = append(prefixes, r.Prefix.String())
			}
		}
		if prefixes != nil {
			out = append(out, problem.Problem{
				Code: c.code, Severity: problem.Warning, Target: problem.Here, Args: []string{joinFirstFew(prefixes)},
				Summary: fmt.Sprintf("this gateway does not reach %s: %s", joinFirstFew(prefixes), c.reason), Hint: c.hint,
			})
		}
	}
	return out
}

func joinFirstFew(words []string) string {
	const maxWords = 4
	if len(words) > maxWords {
		return strings.Join(words[:maxWords], ", ") + ", ..."
	}
	return strings.Join(words, ", ")
}
