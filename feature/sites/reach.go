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

// reachPart watches the LANs of a gateway.
func (st *Sites) reachPart() host.Part {
	return host.Part{
		Name: "LAN checks", Run: st.lans.Run,
		Apply: func(_ view.Now, p plan.Plan) error {
			st.lans.Apply(p.Gateway.Routes)
			return nil
		},
		Problems: func() []problem.Problem { return lanProblems(st.lans.Results()) },
	}
}

// ownState is what this gateway states of itself.
func (st *Sites) ownState(details bool) *gatewayv1.State {
	log := st.machine.Trust()
	if self, _ := log.Device(st.machine.ID); len(log.Gateways(trust.SiteLabel(self.Site))) > 1 {
		st.lans.Wanted()
	}
	out, results := &gatewayv1.State{}, st.lans.Results()
	works, troubles := st.forwarding()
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

// publicAddress picks the one that the internet sees, IPv4 if there is one.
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

// lanProblems has one problem for each cause that keeps this gateway from a LAN.
func lanProblems(results []reach.Result) (out []problem.Problem) {
	for _, c := range []struct {
		cause     reach.Cause
		code      problem.Code
		why, hint string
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
				Code: c.code, Severity: problem.Warning, Target: problem.Here, Args: []string{firstFew(prefixes)},
				Summary: fmt.Sprintf("this gateway does not reach %s: %s", firstFew(prefixes), c.why), Hint: c.hint,
			})
		}
	}
	return out
}

func firstFew(words []string) string {
	const most = 4
	if len(words) > most {
		return strings.Join(words[:most], ", ") + ", ..."
	}
	return strings.Join(words, ", ")
}
