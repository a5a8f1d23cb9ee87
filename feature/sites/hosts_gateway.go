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
	// hostWait bounds one question to the gateways of a host.
	hostWait = 10 * time.Second
	// followEvery is how often the gateway of a session is asked whether it reaches the host.
	followEvery = 5 * time.Second
)

// GatewayFor chooses the gateway through which a session goes to h.
func (st *Sites) GatewayFor(ctx context.Context, h *directory.Host) (trust.Device, error) {
	if len(h.Gateways) == 1 {
		return h.Gateways[0], nil
	}
	best, err := st.probeHost(ctx, h, false)
	if fault.KindOf(err) == fault.Denied { // opening the session tells why, and tells the audit log
		err = nil
	}
	return best.gateway, err
}

// hostProbe is what a gateway says of a host.
type hostProbe struct {
	gateway trust.Device
	path    *warrenv1.Path
	answers bool
	rtt     time.Duration // from this machine
}

// probeHost returns the first gateway that reaches h, or else the first that answers.
// With a refusal it gives the gateway that has refused.
func (st *Sites) probeHost(ctx context.Context, h *directory.Host, routine bool) (hostProbe, error) {
	ctx, cancel := context.WithTimeout(ctx, hostWait)
	defer cancel()
	probes := make([]hostProbe, len(h.Gateways))
	errs := make([]error, len(h.Gateways))
	hosts.Poll(ctx, len(probes), func(ctx context.Context, i int) (answered, enough bool) {
		probes[i], errs[i] = st.probeThrough(ctx, h.Gateways[i], h, routine)
		return errs[i] == nil, i == 0 && probes[i].answers
	})
	for _, i := range []int{
		slices.IndexFunc(probes, func(p hostProbe) bool { return p.answers }),
		slices.Index(errs, nil),
		slices.IndexFunc(errs, func(err error) bool { return fault.KindOf(err) == fault.Denied }),
	} {
		if i >= 0 {
			return probes[i], errs[i]
		}
	}
	return hostProbe{}, h.Unreachable(errs)
}

func (st *Sites) probeThrough(ctx context.Context, gateway trust.Device, h *directory.Host, routine bool) (out hostProbe, err error) {
	ask := &gatewayv1.ProbeHostRequest{Host: h.Name, Routine: routine}
	out = hostProbe{gateway: gateway, path: &warrenv1.Path{Kind: "lan", Endpoint: "this machine"}}
	var reply *gatewayv1.ProbeHostResponse
	if gateway.ID == st.machine.ID {
		reply, err = st.hostProber().probe(ctx, st.machine.ID, ask)
	} else {
		var p presence.Path
		if p, err = st.peers.ReachOnline(ctx, gateway); err != nil {
			return out, err
		}
		out.path = p.Wire()
		out.rtt = p.Pong.RTT
		c, done := client.NewPeerHosts(func(ctx context.Context) (net.Conn, error) { return st.peers.Dial(ctx, gateway) })
		defer done()
		reply, err = c.Probe(ctx, ask)
	}
	out.answers = reply.GetAnswers()
	out.rtt += time.Duration(reply.GetRttMicroseconds()) * time.Microsecond
	return out, err
}

// FollowHost gives an error once a session's gateway has twice in a row not reached
// the host while another does. A forward then reconnects through that one.
func (st *Sites) FollowHost(ctx context.Context, gateway trust.Device, id string) error {
	for misses := 0; ; {
		if !retry.Pause(ctx, followEvery) {
			return nil
		}
		h, _ := st.devices.Host(id)
		if h == nil || len(h.Gateways) < 2 {
			continue
		}
		brief, cancel := context.WithTimeout(ctx, followEvery)
		own, _ := st.probeThrough(brief, gateway, h, true)
		cancel()
		misses++
		if own.answers {
			misses = 0
		}
		if misses < 2 {
			continue
		}
		if other, _ := st.probeHost(ctx, h, true); other.answers && other.gateway.ID != gateway.ID {
			return fault.New(fault.Unavailable, "the gateway %s no longer reaches %s", gateway.Name, h).Try("again, which takes %s", other.gateway.Name)
		}
	}
}
