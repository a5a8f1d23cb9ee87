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
	// answerWithin bounds a round of probes, and headStart is how long the one that
	// answered last is asked alone.
	answerWithin = 800 * time.Millisecond
	headStart    = 150 * time.Millisecond
	// maxMisses rounds in a row without an answer are silence.
	maxMisses = 2
	// maxOthers is how many hosts are asked in a round beside that one.
	maxOthers = 8
)

// lan is a route, and what its checks remember.
type lan struct {
	route  gateway.Route
	result Result

	answered netip.Addr // last
	misses   int        // rounds since
}

func (l *lan) is(r gateway.Route) bool {
	return l.route.Prefix == r.Prefix && l.route.Virtual == r.Virtual &&
		slices.Equal(l.route.Probes, r.Probes) && slices.Equal(l.route.Hosts, r.Hosts)
}

// round is what the checks of one second share.
type round struct {
	system     System
	neighbours func() []netip.Addr
	wanted     bool
}

// check judges a route. link is what the routing table has against it.
func (l *lan) check(ctx context.Context, r round, route gateway.Route, link Cause) (gatewayv1.Reach, Cause) {
	switch {
	case link == NoCarrier, link == NoRoute && len(route.Probes) == 0:
		return gatewayv1.Reach_REACH_LOST, link
	case len(route.Probes) > 0:
		if !slices.Contains(route.Probes, l.answered) {
			l.answered = netip.Addr{}
		}
		l.probe(ctx, r.system, route.Probes)
		if l.misses >= maxMisses {
			return gatewayv1.Reach_REACH_LOST, NoAnswer
		}
	case r.wanted:
		hosts := slices.Clone(route.Hosts)
		for _, a := range r.neighbours() {
			if route.Prefix.Contains(a) {
				hosts = append(hosts, a)
			}
		}
		slices.SortFunc(hosts, netip.Addr.Compare)
		l.probe(ctx, r.system, slices.Compact(hosts))
	}
	// Neighbours that have never answered prove nothing: they may have a firewall.
	if l.misses >= maxMisses && (l.answered.IsValid() || len(route.Hosts) > 0) {
		return gatewayv1.Reach_REACH_QUIET, ""
	}
	return gatewayv1.Reach_REACH_GOOD, ""
}

// probe asks the host that answered last, and then some of the others, in turn.
func (l *lan) probe(ctx context.Context, system System, hosts []netip.Addr) {
	var ask []netip.Addr
	if l.answered.IsValid() {
		ask = append(ask, l.answered)
	}
	for i := range min(len(hosts), maxOthers) {
		if a := hosts[(l.misses*maxOthers+i)%len(hosts)]; a != l.answered {
			ask = append(ask, a)
		}
	}
	if len(ask) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	if a, ok := race(ctx, ask, system.Answers); ok {
		l.answered = a
		l.misses = 0
	} else {
		l.misses++
	}
}

// race tries the first candidate, and all others once that has had its head start.
// It returns one that succeeded, after all attempts have ended.
func race[T any](ctx context.Context, candidates []T, try func(context.Context, T) bool) (winner T, ok bool) {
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

// lookUp says what keeps packets from a LAN; it is empty where nothing does. The
// longest route that holds the LAN decides, or else those to parts of it.
func lookUp(table []Route, lan netip.Prefix) Cause {
	best := 0
	cause := NoRoute
	for _, r := range table {
		rank := r.To.Bits()
		if rank <= 1 || !r.To.Overlaps(lan) { // VPNs split the default route in two
			continue
		}
		if rank > lan.Bits() {
			rank = 1
		}
		if rank > best {
			best = rank
			cause = NoCarrier
		}
		if rank == best && r.Carrier {
			cause = ""
		}
	}
	return cause
}
