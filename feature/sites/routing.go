package sites

import (
	"context"
	"net/netip"
	"slices"
	"sync"

	"warren/gateway/subnet"
	"warren/mesh"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/plan"
	"warren/node/problem"
	"warren/node/view"
)

// routesPart keeps the answers of UDP servers out of an exit, while one is in use.
func (st *Sites) routesPart() host.Part {
	usesExit := make(chan bool, 1)
	return host.Part{
		Name: "routes", Problems: st.routingProblems,
		Apply: func(_ view.Now, p plan.Plan) error {
			select {
			case <-usesExit: // outdated
			default:
			}
			usesExit <- st.router.InKernel() && slices.ContainsFunc(p.Mesh.Networks, func(n mesh.Network) bool { return n.ID == mesh.ExitNetwork })
			return nil
		},
		Run: func(ctx context.Context) error {
			until := func(want bool) bool {
				for {
					select {
					case <-ctx.Done():
						return false
					case uses := <-usesExit:
						if uses == want {
							return true
						}
					}
				}
			}
			for until(true) {
				inUse, stop := context.WithCancel(ctx)
				var answering sync.WaitGroup
				answering.Go(func() {
					if err := subnet.AnswerDirectly(inUse, st.router.Device()); err != nil {
						st.machine.Log.Warn("UDP servers that listen on all addresses answer through the exit", "err", err)
					}
				})
				until(false)
				stop()
				answering.Wait()
			}
			return nil
		},
	}
}

func (st *Sites) routingProblems() []problem.Problem {
	hidden, _ := st.router.Unrouted() // a refusal is among the tunnel's problems
	out := hiddenProblems(st.machine.Plan().Mesh.Networks, hidden)
	name := st.exit.Chosen()
	if name == "" {
		return out
	}
	if err := st.exitTrouble(name); err != nil {
		why := fault.Of(err).Message
		out = append(out, problem.Problem{
			Code: problem.ExitUnusable, Severity: problem.Critical, Target: problem.Here, Args: []string{name, why},
			Summary: "this machine has no internet through the exit " + name + ": " + why, Hint: "warren gateway exit off",
		})
	}
	return out
}

// hiddenProblems is silent about a LAN's own prefix: the virtual one still leads there.
func hiddenProblems(networks []mesh.Network, hidden []netip.Prefix) []problem.Problem {
	var lost []string
	for _, p := range hidden {
		if slices.ContainsFunc(networks, func(n mesh.Network) bool { return n.IsVirtual(p) }) {
			lost = append(lost, p.String())
		}
	}
	if lost == nil {
		return nil
	}
	list := firstFew(lost)
	return []problem.Problem{{
		Code: problem.RouteHidden, Severity: problem.Warning, Target: problem.Here, Args: []string{list},
		Summary: "a network or route of this machine hides the virtual addresses " + list + ", so programs here do not reach the hosts behind them",
		Hint:    "ip route, to see which; or remove the site's route and add it with another --virtual",
	}}
}
