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

// echoPort is the port of TCP's echo service. Hosts hardly ever run that service, so connecting to
// the port disturbs nothing.
const echoPort = 7

// resolveOnOwnSubnet resolves the source's host, and reports whether all its addresses are in
// subnets of the poller. If so, it records the first address as the device's address.
func (p prober) resolveOnOwnSubnet(ctx context.Context) bool {
	addresses, _ := p.Dialer.Resolve(ctx)
	ownAddresses, _ := net.InterfaceAddrs()
	for _, to := range addresses {
		if !slices.ContainsFunc(ownAddresses, func(a net.Addr) bool {
			subnet, ok := a.(*net.IPNet)
			return ok && subnet.Contains(to.AsSlice())
		}) {
			return false
		}
	}

	if len(addresses) > 0 {
		p.Dialer.RecordEndpoints(netip.Addr{}, addresses[0])
	}
	return len(addresses) > 0
}

// knockEchoPort stands in for an ICMP ping. It returns how long the host takes to accept or to
// refuse a TCP connection to the echo port.
func (p prober) knockEchoPort(ctx context.Context, deadline time.Time) (time.Duration, error) {
	began := time.Now()
	p.Target.Port = echoPort
	if _, err := p.timeHandshake(ctx, deadline); err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
		return 0, err
	}
	return time.Since(began), nil
}
