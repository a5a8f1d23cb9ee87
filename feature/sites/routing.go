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

// routesPart returns the part that reports routing problems and, while this machine uses an exit,
// keeps the answers of its UDP servers out of the exit.
func (st *Sites) routesPart() host.Part {
	// usesExit holds the latest value that Run has not seen yet.
	usesExit := make(chan bool, 1)
	return host.Part{
		Name: "routes", Problems: st.routingProblems,
		Apply: func(_ view.Now, p plan.Plan) error {
			select {
			case <-usesExit: // drop the outdated value
			default:
			}
			usesExit <- st.router.InKernel() && slices.ContainsFunc(p.Mesh.Networks, func(n mesh.Network) bool { return n.ID == mesh.ExitNetwork })
			return nil
		},
		Run: func(ctx context.Context) error {
			// awaitExitUse blocks until usesExit delivers want. It returns false if ctx ends first.
			awaitExitUse := func(want bool) bool {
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

			for awaitExitUse(true) {
				exitCtx, stop := context.WithCancel(ctx)
				var answering sync.WaitGroup
				answering.Go(func() {
					if err := subnet.AnswerDirectly(exitCtx, st.router.Device()); err != nil {
						st.machine.Log.Warn("UDP servers that listen on all addresses answer through the exit", "err", err)
					}
				})

				awaitExitUse(false)
				stop()
				answering.Wait()
			}
			return nil
		},
	}
}

func (st *Sites) routingProblems() []problem.Problem {
	hidden, _ := st.router.Unrouted() // The tunnel reports refused routes among its own problems.
	out := hiddenRouteProblems(st.machine.Plan().Mesh.Networks, hidden)

	name := st.exit.Chosen()
	if name == "" {
		return out
	}
	if err := st.checkExit(name); err != nil {
		reason := fault.Of(err).Message
		out = append(out, problem.Problem{
			Code: problem.ExitUnusable, Severity: problem.Critical, Target: problem.Here, Args: []string{name, reason},
			Summary: "this machine has no internet through the exit " + name + ": " + reason, Hint: "warren gateway exit off",
		})
	}
	return out
}

// hiddenRouteProblems reports the virtual prefixes that a local network or route hides. It ignores
// a hidden real prefix, because the virtual prefix still leads to that LAN.
func hiddenRouteProblems(networks []mesh.Network, hidden []netip.Prefix) []problem.Problem {
	var hiddenVirtual []string
	for _, p := range hidden {
		if slices.ContainsFunc(networks, func(n mesh.Network) bool { return n.IsVirtual(p) }) {
			hiddenVirtual = append(hiddenVirtual, p.String())
		}
	}
	if hiddenVirtual == nil {
		return nil
	}

	list := joinFirstFew(hiddenVirtual)
	return []problem.Problem{{
		Code: problem.RouteHidden, Severity: problem.Warning, Target: problem.Here, Args: []string{list},
		Summary: "a network or route of this machine hides the virtual addresses " + list + ", so programs here do not reach the hosts behind them",
		Hint:    "ip route, to see which; or remove the site's route and add it with another --virtual",
	}}
}
