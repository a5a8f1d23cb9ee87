package sites

import (
	"context"
	"net"
	"slices"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/feature/sites/hosts"
	"warren/internal/retry"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/presence"
)

const (
	// hostRequestTimeout limits one request to the gateways of a host.
	hostRequestTimeout = 10 * time.Second
	// hostCheckInterval is how often a session's gateway is asked whether it still reaches the
	// host.
	hostCheckInterval = 5 * time.Second
)

// GatewayFor chooses the gateway through which a session goes to h.
func (st *Sites) GatewayFor(ctx context.Context, h *directory.Host) (trust.Device, error) {
	if len(h.Gateways) == 1 {
		return h.Gateways[0], nil
	}
	best, err := st.probeHost(ctx, h, false)
	// Use the gateway that refused. Opening the session then explains the refusal, and records it
	// in the audit log.
	if fault.KindOf(err) == fault.Denied {
		err = nil
	}
	return best.gateway, err
}

// hostProbe is the result of one gateway's probe of a host.
type hostProbe struct {
	gateway trust.Device
	// path is the way from this machine to the gateway.
	path        *warrenv1.Path
	hostAnswers bool
	rtt         time.Duration // from this machine to the host
}

// probeHost has all of h's gateways probe h. It returns the result of the first gateway that
// reaches h, or else of the first gateway that answers. Failing that, if a gateway refused the
// request, it returns that gateway with the refusal. A routine probe is one that is repeated often,
// and does not try the host's SSH port.
func (st *Sites) probeHost(ctx context.Context, h *directory.Host, routine bool) (hostProbe, error) {
	ctx, cancel := context.WithTimeout(ctx, hostRequestTimeout)
	defer cancel()

	probes := make([]hostProbe, len(h.Gateways))
	errs := make([]error, len(h.Gateways))
	hosts.Poll(ctx, len(probes), func(ctx context.Context, i int) (answered, enough bool) {
		probes[i], errs[i] = st.probeThrough(ctx, h.Gateways[i], h, routine)
		// If the first gateway reaches the host, no other result can win, so the poll ends at once.
		return errs[i] == nil, i == 0 && probes[i].hostAnswers
	})

	for _, i := range []int{
		slices.IndexFunc(probes, func(p hostProbe) bool { return p.hostAnswers }),
		slices.Index(errs, nil),
		slices.IndexFunc(errs, func(err error) bool { return fault.KindOf(err) == fault.Denied }),
	} {
		if i >= 0 {
			return probes[i], errs[i]
		}
	}
	return hostProbe{}, h.Unreachable(errs)
}

// probeThrough has one gateway, which may be this machine, probe h.
func (st *Sites) probeThrough(ctx context.Context, gateway trust.Device, h *directory.Host, routine bool) (out hostProbe, err error) {
	req := &gatewayv1.ProbeHostRequest{Host: h.Name, Routine: routine}
	out = hostProbe{gateway: gateway, path: &warrenv1.Path{Kind: "lan", Endpoint: "this machine"}}

	var reply *gatewayv1.ProbeHostResponse
	if gateway.ID == st.machine.ID {
		reply, err = st.newHostProber().probeFor(ctx, st.machine.ID, req)
	} else {
		var p presence.Path
		if p, err = st.peers.ReachOnline(ctx, gateway); err != nil {
			return out, err
		}
		out.path = p.Wire()
		out.rtt = p.Pong.RTT
		c, done := client.NewPeerHosts(func(ctx context.Context) (net.Conn, error) { return st.peers.Dial(ctx, gateway) })
		defer done()
		reply, err = c.Probe(ctx, req)
	}

	out.hostAnswers = reply.GetAnswers()
	out.rtt += time.Duration(reply.GetRttMicroseconds()) * time.Microsecond
	return out, err
}

// FollowHost watches the gateway of a session to the host with the given ID. It returns an error
// once that gateway has failed to reach the host twice in a row while another gateway reaches it. A
// forward then reconnects through the other gateway. FollowHost returns nil when ctx ends.
func (st *Sites) FollowHost(ctx context.Context, gateway trust.Device, id string) error {
	for misses := 0; ; {
		if !retry.Pause(ctx, hostCheckInterval) {
			return nil
		}
		h, _ := st.devices.Host(id)
		// Without a second gateway there is nothing to change to.
		if h == nil || len(h.Gateways) < 2 {
			continue
		}

		probeCtx, cancel := context.WithTimeout(ctx, hostCheckInterval)
		current, _ := st.probeThrough(probeCtx, gateway, h, true)
		cancel()
		misses++
		if current.hostAnswers {
			misses = 0
		}

		if misses < 2 {
			continue
		}
		if other, _ := st.probeHost(ctx, h, true); other.hostAnswers && other.gateway.ID != gateway.ID {
			return fault.New(fault.Unavailable, "the gateway %s no longer reaches %s", gateway.Name, h).Try("again, which takes %s", other.gateway.Name)
		}
	}
}
