package reach

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/gateway"
	"warren/internal/retry"
)

const (
	// probeTimeout limits a round of probes. headStart is how long the first candidate, usually the
	// host that answered last, is tried before the others.
	probeTimeout = 800 * time.Millisecond
	headStart    = 150 * time.Millisecond
	// maxMisses is the number of unanswered rounds in a row after which a LAN counts as silent.
	maxMisses = 2
	// maxOtherHosts is how many hosts are probed in a round, besides the host that answered last.
	maxOtherHosts = 8
)

// lan is a route, together with the state that its checks keep between rounds.
type lan struct {
	route  gateway.Route
	result Result

	lastResponder netip.Addr // the host that answered last; invalid if none has
	misses        int        // unanswered rounds in a row
}

func (l *lan) hasRoute(r gateway.Route) bool {
	return l.route.Prefix == r.Prefix && l.route.Virtual == r.Virtual &&
		slices.Equal(l.route.Probes, r.Probes) && slices.Equal(l.route.Hosts, r.Hosts)
}

// round holds the inputs that the checks of all LANs share in one pass.
type round struct {
	system     System
	neighbours func() []netip.Addr
	// inDemand is true if a member has recently asked for the results.
	inDemand bool
}

// checkReach returns how well the gateway reaches the LAN, with the cause if the LAN is lost.
// routingFault is the result of findRoutingFault for the LAN.
func (l *lan) checkReach(ctx context.Context, r round, route gateway.Route, routingFault Cause) (gatewayv1.Reach, Cause) {
	switch {
	// Without a carrier the LAN is lost. Without a route of its own it is lost too, unless probe
	// addresses can show that the default route leads there.
	case routingFault == NoCarrier, routingFault == NoRoute && len(route.Probes) == 0:
		return gatewayv1.Reach_REACH_LOST, routingFault
	case len(route.Probes) > 0:
		// Only the probe addresses count, so forget any other host that answered earlier.
		if !slices.Contains(route.Probes, l.lastResponder) {
			l.lastResponder = netip.Addr{}
		}
		l.probeHosts(ctx, r.system, route.Probes)
		if l.misses >= maxMisses {
			return gatewayv1.Reach_REACH_LOST, NoAnswer
		}
	case r.inDemand:
		// There are no probe addresses, so try the adopted hosts and the neighbours in the LAN.
		hosts := slices.Clone(route.Hosts)
		for _, a := range r.neighbours() {
			if route.Prefix.Contains(a) {
				hosts = append(hosts, a)
			}
		}
		slices.SortFunc(hosts, netip.Addr.Compare)
		l.probeHosts(ctx, r.system, slices.Compact(hosts))
	}

	// Silence means nothing if there are only neighbours and none has ever answered: they may have
	// a firewall.
	if l.misses >= maxMisses && (l.lastResponder.IsValid() || len(route.Hosts) > 0) {
		return gatewayv1.Reach_REACH_QUIET, ""
	}
	return gatewayv1.Reach_REACH_GOOD, ""
}

// probeHosts runs one round of probes and records the outcome. It probes the host that answered
// last, and up to maxOtherHosts others. After each miss it moves on to the next batch of hosts.
func (l *lan) probeHosts(ctx context.Context, system System, hosts []netip.Addr) {
	var targets []netip.Addr
	if l.lastResponder.IsValid() {
		targets = append(targets, l.lastResponder)
	}
	for i := range min(len(hosts), maxOtherHosts) {
		if a := hosts[(l.misses*maxOtherHosts+i)%len(hosts)]; a != l.lastResponder {
			targets = append(targets, a)
		}
	}
	if len(targets) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if a, ok := firstToSucceed(ctx, targets, system.Answers); ok {
		l.lastResponder = a
		l.misses = 0
	} else {
		l.misses++
	}
}

// firstToSucceed tries the first candidate, and after headStart all the others concurrently. It
// returns the first candidate for which try returns true, but only after all attempts have ended.
func firstToSucceed[T any](ctx context.Context, candidates []T, try func(context.Context, T) bool) (winner T, ok bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var (
		wg   sync.WaitGroup
		once sync.Once
	)
	for i, c := range candidates {
		if i == 1 {
			retry.Pause(ctx, headStart)
		}
		if ctx.Err() != nil {
			break
		}
		wg.Go(func() {
			if try(ctx, c) {
				once.Do(func() { winner, ok = c, true })
				cancel()
			}
		})
	}

	wg.Wait()
	return winner, ok
}

// findRoutingFault returns the reason why the routing table cannot deliver packets to a LAN, or ""
// if it can. The longest route that covers the whole LAN decides. If there is none, the routes to
// parts of the LAN decide. Default routes do not count.
func findRoutingFault(table []Route, lan netip.Prefix) Cause {
	bestRank := 0
	cause := NoRoute
	for _, r := range table {
		rank := r.To.Bits()
		if rank <= 1 || !r.To.Overlaps(lan) { // VPNs split the default route in two
			continue
		}
		// A route to a part of the LAN ranks below every route that covers it.
		if rank > lan.Bits() {
			rank = 1
		}

		if rank > bestRank {
			bestRank = rank
			cause = NoCarrier
		}
		if rank == bestRank && r.Carrier {
			cause = ""
		}
	}
	return cause
}
