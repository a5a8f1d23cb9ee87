package hosts

import (
	"context"
	"net/netip"
	"time"

	"warren/gateway/dial"
	"warren/session"
)

// probeTimeout is how long a host has to answer each attempt.
const probeTimeout = 400 * time.Millisecond

// Serves reports whether a gateway may connect to a host at the given address. With --loopback, a
// gateway serves only loopback addresses. Otherwise it serves any address except its own, because a
// grant on such a host would open the gateway's ports.
func Serves(loopback bool, host netip.Addr) bool {
	if loopback || host.IsLoopback() {
		return loopback && host.IsLoopback()
	}
	return !dial.IsOwn(host)
}

// Probe reports whether a host answers an ICMP echo, or else accepts or refuses a connection to its
// web or SSH port. It never tries the VNC port, because VNC servers lock out clients that connect
// without logging in. Some SSH servers do so too, so a routine probe, which is repeated often,
// skips SSH.
func Probe(ctx context.Context, h session.Host, routine bool) (rtt time.Duration, answers bool) {
	echo := func(ctx context.Context) bool { return dial.Ping(ctx, h.Address) == nil }
	connect := func(port uint16) func(context.Context) bool {
		return func(ctx context.Context) bool { return dial.AnswersTCP(ctx, netip.AddrPortFrom(h.Address, port)) }
	}
	attempts := []func(context.Context) bool{echo, connect(h.Web)}
	if !routine {
		attempts = append(attempts, connect(h.SSH))
	}

	for _, attempt := range attempts {
		attemptCtx, cancel := context.WithTimeout(ctx, probeTimeout)
		started := time.Now()
		answers = attempt(attemptCtx)
		cancel()
		if answers {
			return time.Since(started), true
		}
	}
	return 0, false
}
