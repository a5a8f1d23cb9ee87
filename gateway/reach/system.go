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

// System is the machine's network. Its methods are called concurrently.
type System interface {
	// Routes returns the routes that do not lead into the tunnel.
	Routes() ([]Route, error)
	// Neighbours are the addresses that ARP or NDP has resolved, as far as known.
	Neighbours() []netip.Addr
	// Answers blocks until a shows a sign of life, cannot, or ctx ends.
	Answers(ctx context.Context, a netip.Addr) bool
}

// Route is an entry of the routing table.
type Route struct {
	To netip.Prefix
	// Carrier tells that its interface is up and connected.
	Carrier bool
}

// OS is the real System.
type OS struct {
	// Tunnel is the name of the mesh's interface, if there is one.
	Tunnel string
}

// Neighbours are known on Linux only.
func (OS) Neighbours() []netip.Addr { return slices.Collect(maps.Keys(wake.SystemTable())) }

// Answers pings, and then connects to the web ports. SSH is left alone, since
// servers ban addresses that connect without logging in.
func (OS) Answers(ctx context.Context, a netip.Addr) bool {
	const ping = 0
	_, ok := race(ctx, []uint16{ping, 80, 443}, func(ctx context.Context, port uint16) bool {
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
