package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"tailscale.com/ipn/ipnstate"
	"tailscale.com/tailcfg"

	"warren/mesh"
	"warren/mesh/identity"
)

// A peer is reached directly, or through a relay, which is another member that forwards by UDP or
// over TLS (DERP). The pings here are not ICMP, but the path discovery messages of Tailscale's
// tunnel library. A relay often responds first, while NAT traversal is still opening the direct
// path.

const (
	// pingTimeout bounds a Ping whose context has no deadline.
	pingTimeout = 5 * time.Second
	// pingInterval is how often all endpoints are tried. Two machines behind plain NATs connect
	// when both do this at the same time.
	pingInterval = 400 * time.Millisecond
	// fastPingInterval replaces pingInterval while a better path may appear at any moment.
	fastPingInterval = 50 * time.Millisecond
	// betterPathWait is how long to wait for a better path after a relayed response. In this time
	// both ends exchange their addresses and open their NATs.
	betterPathWait = 600 * time.Millisecond
	// betterPathInterval is how long a relayed path is then accepted without another wait.
	betterPathInterval = 20 * time.Second
)

// comparePongs orders responses from best to worst: direct, relayed by UDP, relayed by TLS, and
// within each kind by round-trip time.
func comparePongs(p, q mesh.Pong) int {
	rank := map[mesh.PathKind]int{mesh.PathMemberUDP: 1, mesh.PathMemberTLS: 2, mesh.PathNone: 3} // direct paths have rank 0
	return cmp.Or(cmp.Compare(rank[p.Kind], rank[q.Kind]), cmp.Compare(p.RTT, q.RTT))
}

// Ping pings a peer on all its endpoints at once, and repeats that until the peer responds or ctx
// ends. Without a deadline it gives up after five seconds with ErrNoPath. A response also opens the
// path for data. If the response was relayed, Ping waits briefly for a better path before it
// returns.
func (e *Engine) Ping(ctx context.Context, id identity.NodeID) (mesh.Pong, error) {
	const awaitBetterPath = true
	return e.pingPeer(ctx, id, awaitBetterPath)
}

// pingPeer pings until the peer responds. With awaitBetterPath, a relayed response starts a short
// search, which ends with the first direct response or else returns the best relayed one.
func (e *Engine) pingPeer(ctx context.Context, id identity.NodeID, awaitBetterPath bool) (mesh.Pong, error) {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, pingTimeout)
		defer cancel()
	}

	responses := make(chan *ipnstate.PingResult, 8)
	resend := time.NewTicker(pingInterval)
	defer resend.Stop()
	best := mesh.Pong{Kind: mesh.PathNone}
	var searchEnded <-chan time.Time // nil until the first relayed response
	for {
		p, ok := e.view.Load().byID[id]
		if !ok {
			return mesh.Pong{}, fmt.Errorf("ping %s: %w", id.Short(), mesh.ErrUnknownPeer)
		}

		e.sock.Ping(p.node, new(ipnstate.PingResult), 0, func(r *ipnstate.PingResult) {
			select {
			case responses <- r:
			default:
			}
		})

		// Handle responses until it is time to ping again.
		for waiting := true; waiting; {
			select {
			case r := <-responses:
				if r.Err != "" {
					return mesh.Pong{}, fmt.Errorf("ping %s: %s", id.Short(), r.Err)
				}

				e.tunnels.setSeen(p.key)
				pong := e.toPong(r)
				isRelayed := r.DERPRegionID != 0 || r.PeerRelay != ""
				if !isRelayed || !awaitBetterPath {
					return pong, nil
				}

				if best.Kind == mesh.PathNone {
					searchEnded = time.After(e.seekBetterPath(p, pong))
					resend.Reset(fastPingInterval)
				}
				if comparePongs(best, pong) > 0 {
					best = pong
				}
			case <-searchEnded:
				return best, nil
			case <-resend.C:
				waiting = false
			case <-e.wg.Done():
				return mesh.Pong{}, fmt.Errorf("ping %s: %w", id.Short(), ErrClosed)
			case <-ctx.Done():
				if best.Kind != mesh.PathNone {
					return best, nil
				}
				err := ctx.Err()
				if errors.Is(err, context.DeadlineExceeded) {
					err = ErrNoPath
				}
				return mesh.Pong{}, fmt.Errorf("ping %s: %w", id.Short(), err)
			}
		}
	}
}

// seekBetterPath returns how long to wait for a better path after a relayed response. The tunnel
// library looks for one only when it has traffic to carry, so this sends a ping through the tunnel.
func (e *Engine) seekBetterPath(p *peer, relayed mesh.Pong) time.Duration {
	if !e.tunnels.maySeekBetterPath(p.key) { // there was a search within betterPathInterval
		return relayed.RTT/2 + 20*time.Millisecond // wait only for responses that are already under way
	}

	if to, ok := e.reachableAddress(p); ok {
		e.wg.Ping(to, tailcfg.PingTSMP, 0, func(*ipnstate.PingResult) {})
	}
	return 2*relayed.RTT + betterPathWait
}

func (e *Engine) toPong(r *ipnstate.PingResult) mesh.Pong {
	pong := mesh.Pong{RTT: time.Duration(r.LatencySeconds * float64(time.Second))}
	regions := e.view.Load().regions
	switch {
	case r.DERPRegionID != 0:
		m, _ := regions.relayOf(r.DERPRegionID)
		pong.Kind = mesh.PathMemberTLS
		pong.Via = memberName(m.Name)
	case r.PeerRelay != "":
		pong.Kind = mesh.PathMemberUDP
		pong.Endpoint = relayAddress(r.PeerRelay)
		pong.Via = memberName(regions.relayAt(pong.Endpoint).Name)
	default:
		pong.Endpoint, _ = netip.ParseAddrPort(r.Endpoint)
		pong.Kind = e.PathKind(pong.Endpoint)
		pong.Via = e.view.Load().detourVia(pong.Endpoint)
	}
	return pong
}

// memberName returns name, or a placeholder if it is empty because the member has just stopped
// being a relay.
func memberName(name string) string { return cmp.Or(name, "a member") }

// relayAddress parses the library's "ADDRESS:PORT:vni:NUMBER".
func relayAddress(text string) netip.AddrPort {
	at, _, _ := strings.Cut(text, ":vni:")
	ap, _ := netip.ParseAddrPort(at)
	return ap
}
