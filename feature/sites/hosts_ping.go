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

// hostEchoTimeout is how long a host has to answer an echo request from this machine.
const hostEchoTimeout = 2 * time.Second

// PingHost pings h through a gateway count times, at most 100, and passes each result to send. It
// stops early if h does not answer or ctx ends. The path in a result describes the way to the
// gateway.
func (st *Sites) PingHost(ctx context.Context, h *directory.Host, count uint32, send func(*warrenv1.PingResponse) error) error {
	for sent := uint32(1); ; sent++ {
		probe, err := st.probeHost(ctx, h, false)
		// If this machine may not ask the gateway, try an ordinary echo request.
		if err != nil && slices.Contains([]fault.Code{fault.NoGrant, fault.NotMet}, fault.Of(err).Said.Code) {
			probe.rtt, err = st.echoHost(ctx, h, st.machine.Options.RefuseRoutes)
			probe.hostAnswers = true
		}
		// A deadline that passes after the first result ends the series, and is not an error.
		if err != nil && sent > 1 && isPastDeadline(ctx) {
			return nil
		}
		if err != nil {
			return err
		}

		reply := &warrenv1.PingResponse{Device: h.String(), Ok: true, Path: probe.path, RttMs: presence.Milliseconds(probe.rtt)}
		if !probe.hostAnswers {
			reply = &warrenv1.PingResponse{Device: h.String(), Path: &warrenv1.Path{Kind: "none", Reason: "it does not answer its gateway " + probe.gateway.Name}}
		}
		if err := send(reply); err != nil || !probe.hostAnswers || sent >= min(count, 100) {
			return err
		}

		if !retry.Pause(ctx, 200*time.Millisecond) {
			return nil
		}
	}
}

// isPastDeadline reports whether ctx's deadline has passed. A socket may notice that before ctx.Err
// does.
func isPastDeadline(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ok && !time.Now().Before(deadline)
}

// echoHost sends an ICMP echo request to h's virtual address. It is for a machine that is granted
// no verb on h, whose packets the policy may still allow.
func (st *Sites) echoHost(ctx context.Context, h *directory.Host, refusesRoutes bool) (time.Duration, error) {
	self, _ := st.machine.Trust().Device(st.machine.ID)
	explainHint := client.ExplainCommand(self.Name, h.String(), "icmp", "")
	// A host outside the site's routes has no virtual address, and no packet can reach it. So the
	// hint asks about the verb "ping" instead.
	if t, ok := st.machine.Trust().TechnicianOfNode(st.machine.ID); ok && !t.Revoked && !h.Virtual.IsValid() {
		explainHint = client.ExplainCommand(t.Name, h.String(), "ping", "")
	}

	if refusesRoutes && h.Virtual.IsValid() {
		return 0, fault.New(fault.Denied, "this machine accepts no routes, and the policy grants you no verb on %s", h).
			Try("warren up --accept-routes=true, or ask an admin for a verb on the host")
	}
	if !h.Virtual.IsValid() || !st.tunnel.Routed(h.Virtual) {
		return 0, fault.New(fault.Denied, "the policy does not let this machine reach %s", h).Try("%s", explainHint).Says(fault.NotMet, h.String())
	}

	ctx, cancel := context.WithTimeout(ctx, hostEchoTimeout)
	defer cancel()
	rtt, err := st.router.Echo(ctx, h.Virtual)
	if err != nil {
		return 0, fault.New(fault.Unavailable, "%s does not answer: it is off, or the policy drops the packets", h).Try("%s", explainHint)
	}
	return rtt, nil
}
