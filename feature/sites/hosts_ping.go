package sites

import (
	"context"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/presence"
)

// hostEchoWait is how long a host has to answer a packet from this machine.
const hostEchoWait = 2 * time.Second

// PingHost sends count replies, or fewer if one is that h is silent or ctx ends. Their
// path is that to the gateway.
func (st *Sites) PingHost(ctx context.Context, h *directory.Host, count uint32, send func(*warrenv1.PingResponse) error) error {
	for sent := uint32(1); ; sent++ {
		p, err := st.probeHost(ctx, h, false)
		if err != nil && slices.Contains([]fault.Code{fault.NoGrant, fault.NotMet}, fault.Of(err).Said.Code) {
			p.rtt, err = st.echoHost(ctx, h, st.machine.Options.RefuseRoutes)
			p.answers = true
		}
		if err != nil && sent > 1 && expired(ctx) {
			return nil
		}
		if err != nil {
			return err
		}
		reply := &warrenv1.PingResponse{Device: h.String(), Ok: true, Path: p.path, RttMs: presence.Milliseconds(p.rtt)}
		if !p.answers {
			reply = &warrenv1.PingResponse{Device: h.String(), Path: &warrenv1.Path{Kind: "none", Reason: "it does not answer its gateway " + p.gateway.Name}}
		}
		if err := send(reply); err != nil || !p.answers || sent >= min(count, 100) {
			return err
		}
		if !retry.Pause(ctx, 200*time.Millisecond) {
			return nil
		}
	}
}

// expired is true from the deadline on, which sockets may notice before ctx does.
func expired(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ok && !time.Now().Before(deadline)
}

// echoHost is for a machine without a verb on h: the policy may still pass its packets.
func (st *Sites) echoHost(ctx context.Context, h *directory.Host, refusesRoutes bool) (time.Duration, error) {
	self, _ := st.machine.Trust().Device(st.machine.ID)
	why := client.ExplainCommand(self.Name, h.String(), "icmp", "")
	if t, ok := st.machine.Trust().TechnicianOfNode(st.machine.ID); ok && !t.Revoked && !h.Virtual.IsValid() { // no packet reaches a host outside the routes
		why = client.ExplainCommand(t.Name, h.String(), "ping", "")
	}
	if refusesRoutes && h.Virtual.IsValid() {
		return 0, fault.New(fault.Denied, "this machine accepts no routes, and the policy grants you no verb on %s", h).
			Try("warren up --accept-routes=true, or ask an admin for a verb on the host")
	}
	if !h.Virtual.IsValid() || !st.tunnel.Routed(h.Virtual) {
		return 0, fault.New(fault.Denied, "the policy does not let this machine reach %s", h).Try("%s", why).Says(fault.NotMet, h.String())
	}
	ctx, cancel := context.WithTimeout(ctx, hostEchoWait)
	defer cancel()
	rtt, err := st.router.Echo(ctx, h.Virtual)
	if err != nil {
		return 0, fault.New(fault.Unavailable, "%s does not answer: it is off, or the policy drops the packets", h).Try("%s", why)
	}
	return rtt, nil
}
