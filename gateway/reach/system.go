package reach

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"

	"warren/gateway/dial"
	"warren/gateway/wake"
)

// System gives access to the machine's network. Its methods are called concurrently.
type System interface {
	// Routes returns the routes that do not lead into the tunnel.
	Routes() ([]Route, error)
	// Neighbours returns the addresses that ARP or NDP has resolved, as far as they are known.
	Neighbours() []netip.Addr
	// Answers reports whether the host at a shows a sign of life. It blocks until the host answers,
	// all attempts have failed, or ctx ends.
	Answers(ctx context.Context, a netip.Addr) bool
}

// Route is an entry of the routing table.
type Route struct {
	To netip.Prefix
	// Carrier is true if the route's interface is up and connected.
	Carrier bool
}

// OS is the real System.
type OS struct {
	// Tunnel is the name of the mesh's interface, if there is one.
	Tunnel string
}

// Neighbours implements System. It returns addresses only on Linux.
func (OS) Neighbours() []netip.Addr { return slices.Collect(maps.Keys(wake.SystemTable())) }

// Answers implements System. It pings the host, and then connects to its web ports. It does not try
// SSH, because servers ban addresses that connect without logging in.
func (OS) Answers(ctx context.Context, a netip.Addr) bool {
	// In the list of ports, 0 stands for a ping.
	const ping = 0
	_, ok := firstToSucceed(ctx, []uint16{ping, 80, 443}, func(ctx context.Context, port uint16) bool {
		if port == ping {
			return dial.Ping(ctx, a) == nil
		}
		return dial.AnswersTCP(ctx, netip.AddrPortFrom(a, port))
	})
	return ok
}

func hasCarrier(i net.Interface) bool {
	return i.Flags&net.FlagUp != 0 && i.Flags&net.FlagRunning != 0
}
