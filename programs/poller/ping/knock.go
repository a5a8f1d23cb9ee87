package ping

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"
)

// echoPort is the port of TCP's echo service, which hosts hardly ever run, so a knock disturbs
// nothing.
const echoPort = 7

// resolveOnOwnSubnet resolves the source's host, and returns whether all its addresses are in
// subnets of the poller. If so, it records the first as the device's address.
func (p prober) resolveOnOwnSubnet(ctx context.Context) bool {
	addresses, _ := p.Dialer.Resolve(ctx)
	own, _ := net.InterfaceAddrs()
	for _, to := range addresses {
		if !slices.ContainsFunc(own, func(a net.Addr) bool {
			subnet, ok := a.(*net.IPNet)
			return ok && subnet.Contains(to.AsSlice())
		}) {
			return false
		}
	}
	if len(addresses) > 0 {
		p.Dialer.RecordEnds(netip.Addr{}, addresses[0])
	}
	return len(addresses) > 0
}

// knock is a TCP handshake with the echo port, for which a refusal counts as an answer too.
func (p prober) knock(ctx context.Context, deadline time.Time) (time.Duration, error) {
	began := time.Now()
	p.Target.Port = echoPort
	if _, err := p.handshake(ctx, deadline); err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
		return 0, err
	}
	return time.Since(began), nil
}
