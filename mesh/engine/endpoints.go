package engine

import (
	"net"
	"net/netip"
	"slices"
	"sync"

	"tailscale.com/net/netmon"
	"tailscale.com/tailcfg"
	"tailscale.com/types/views"
	"tailscale.com/wgengine"

	"warren/mesh/cgnat"
)

// endpoints tracks the addresses on the physical network (the underlay) at which peers can reach
// this machine's tunnel port. They come from the local interfaces and from STUN. Addresses of the
// overlay are left out, because a tunnel cannot run through itself.
type endpoints struct {
	e *Engine

	mu       sync.Mutex // guards the following
	current  []netip.AddrPort
	fromSTUN []netip.AddrPort // our public addresses, as relays report them by STUN
	changed  chan struct{}    // closed when current or the home relay changes
}

// Endpoints returns the underlay addresses to publish to peers; the caller owns the slice. The
// channel is closed when they change, or when the home relay does, through which peers without a
// direct path reach this machine.
func (e *Engine) Endpoints() ([]netip.AddrPort, <-chan struct{}) {
	e.endpoints.mu.Lock()
	defer e.endpoints.mu.Unlock()
	return slices.Clone(e.endpoints.current), e.endpoints.changed
}

// Refresh lists this machine's addresses again.
func (e *Engine) Refresh() { e.endpoints.refresh() }

func (s *endpoints) init(e *Engine) {
	s.e = e
	s.changed = make(chan struct{})
	s.refresh()
}

// watchNetwork refreshes the endpoints whenever the network changes. The network monitor drops the
// callback when it closes.
func (s *endpoints) watchNetwork() {
	if !s.e.opts.Loopback {
		s.e.monitor.RegisterChangeCallback(func(*netmon.ChangeDelta) { s.refresh() })
	}
}

// maxSTUNEndpoints limits the addresses taken from STUN. The tunnel library lists the current
// addresses first, and then older ones from the last few minutes, which must not crowd the current
// addresses out of the published list, whose length is limited.
const maxSTUNEndpoints = 6

// onStatus is called by the tunnel library whenever the result of STUN changes.
func (s *endpoints) onStatus(st *wgengine.Status, err error) {
	if err != nil || s.e.opts.Loopback {
		return
	}

	var fromSTUN []netip.AddrPort
	for _, ep := range st.LocalAddrs {
		stun := ep.Type == tailcfg.EndpointSTUN || ep.Type == tailcfg.EndpointSTUN4LocalPort
		if stun && !ep.Addr.Addr().IsLoopback() && len(fromSTUN) < maxSTUNEndpoints {
			fromSTUN = append(fromSTUN, ep.Addr)
		}
	}

	s.mu.Lock()
	same := slices.Equal(fromSTUN, s.fromSTUN)
	s.fromSTUN = fromSTUN
	s.mu.Unlock()
	if !same {
		s.refresh()
	}
}

// refresh rebuilds the list of endpoints, and wakes the watchers if it has changed.
func (s *endpoints) refresh() {
	local := s.localEndpoints()
	// The library sends these to peers over a relay, together with the STUN results.
	s.e.sock.SetStaticEndpoints(views.SliceOf(local))

	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.e.view.Load()
	all := slices.DeleteFunc(append(local, s.fromSTUN...), func(ep netip.AddrPort) bool { return v.isOverlay(ep.Addr()) })
	slices.SortFunc(all, netip.AddrPort.Compare)
	if all = slices.Compact(all); !slices.Equal(all, s.current) {
		s.current = all
		s.notifyChangeLocked()
	}
}

func (s *endpoints) notifyChange() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.notifyChangeLocked()
}

func (s *endpoints) notifyChangeLocked() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// localEndpoints returns the endpoints that are known without STUN.
func (s *endpoints) localEndpoints() []netip.AddrPort {
	e := s.e
	port := e.sock.LocalPort()
	if e.opts.Loopback {
		return loopbackEndpoints(port)
	}

	addrs, _, err := netmon.LocalAddresses()
	if err != nil {
		e.opts.Log.Warn("listed no local addresses", "err", err)
	}

	var out []netip.AddrPort
	if e.opts.ExtraEndpoints != nil {
		out = slices.Clone(e.opts.ExtraEndpoints())
	}
	// netmon omits addresses in 100.64.0.0/10, which it takes for Tailscale's, so add those.
	for _, a := range append(addrs, cgnat.OwnAddresses(e.device)...) {
		out = append(out, netip.AddrPortFrom(a, port))
	}

	v := e.view.Load()
	out = slices.DeleteFunc(out, func(ep netip.AddrPort) bool { return v.isOverlay(ep.Addr()) })
	out = dropLowMTUEndpoints(out, e.opts.MTU)
	if len(out) == 0 {
		// The machine is offline, but several nodes on it can still reach each other.
		return loopbackEndpoints(port)
	}

	slices.SortFunc(out, netip.AddrPort.Compare)
	return slices.Compact(out)
}

func loopbackEndpoints(port uint16) []netip.AddrPort {
	out := []netip.AddrPort{netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port)}
	if loopback6Works() {
		out = append(out, netip.AddrPortFrom(netip.IPv6Loopback(), port))
	}
	return out
}

// loopback6Works reports whether ::1 can be bound. A system may lack IPv6, or only that address.
func loopback6Works() bool {
	c, err := net.ListenUDP("udp6", &net.UDPAddr{IP: net.IPv6loopback})
	if err != nil {
		return false
	}
	c.Close()
	return true
}
