package hosts

import (
	"context"
	"net/netip"
	"time"

	"warren/gateway/dial"
	"warren/session"
)

// probeWait is how long a host has to answer each attempt.
const probeWait = 400 * time.Millisecond

// Serves reports whether a gateway connects to a host at that address. With
// --loopback it serves loopback alone. Otherwise it serves none of its own addresses:
// a grant on such a host would open the gateway's ports.
func Serves(loopback bool, host netip.Addr) bool {
	if loopback || host.IsLoopback() {
		return loopback && host.IsLoopback()
	}
	return !dial.IsOwn(host)
}

// Probe reports whether a host answers an ICMP echo, or else accepts or refuses a
// connection to its web or SSH port. The VNC port is left alone, since servers lock
// out whoever connects without logging in; some do so for SSH too, which a routine
// probe therefore skips.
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
		brief, cancel := context.WithTimeout(ctx, probeWait)
		began := time.Now()
		answers = attempt(brief)
		cancel()
		if answers {
			return time.Since(began), true
		}
	}
	return 0, false
}
