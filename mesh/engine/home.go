package engine

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"tailscale.com/net/netmon"
	"tailscale.com/tailcfg"
	"tailscale.com/wgengine/magicsock"

	"warren/mesh/identity"
)

// A relay is a member that carries messages between machines without a direct path. Each machine
// stays connected to one relay, its "home", where peers can reach it. Tailscale's tunnel library
// picks the nearest. It calls a relay a DERP region, and knows it by a number.

// homeWait is how long the tunnel library's first measurement of the relays' latency may take. It
// needs one round trip with UDP, and seconds without.
const homeWait = time.Second

// homeRelay holds the ID of the relay at which this machine waits for messages.
type homeRelay struct {
	mu sync.Mutex
	id identity.NodeID
}

// Home returns the relay through which peers send messages to this machine, or zero if there is
// none. The caller publishes it. The channel from Endpoints is closed when it changes.
func (e *Engine) Home() identity.NodeID {
	e.home.mu.Lock()
	defer e.home.mu.Unlock()
	return e.home.id
}

// onHomeChanged is called by the library, never concurrently.
func (e *Engine) onHomeChanged(c magicsock.HomeDERPChanged) {
	r, _ := e.view.Load().regions.relayOf(c.New)
	e.setHome(r.ID)
}

func (e *Engine) setHome(id identity.NodeID) {
	e.home.mu.Lock()
	prev := e.home.id
	e.home.id = id
	e.home.mu.Unlock()

	if prev != id {
		e.endpoints.notifyChange()
	}
}

// applyRelays passes the relays to the library as DERP regions. Once there is a relay, the library
// starts to look for the nearest.
func (e *Engine) applyRelays(prev, next *view) {
	m := e.derpMap(next)
	e.sock.SetDERPMap(m)
	switch {
	case m == nil && len(prev.regions.relays) > 0: // the last relay has gone
		e.sock.SetHomeless(true)
		e.setHome(identity.NodeID{})
	case m != nil && len(prev.regions.relays) == 0: // the first relay has appeared
		e.sock.SetHomeless(false)
		e.homeFallback = time.AfterFunc(homeWait, e.pickFallbackHome)
	}
}

// derpMap returns the library's map of the relays, adjusted for their health and for a web proxy.
func (e *Engine) derpMap(v *view) *tailcfg.DERPMap {
	disconnects, abandoned := e.relayHealth.copyState()
	m := v.derpMap(e.ownRelayAddress(), disconnects, abandoned)
	ownRegion := v.regions.numberByID[v.cfg.Self]
	e.bridges.addProxyNodes(m, ownRegion)
	return m
}

// pickFallbackHome chooses the previous home relay, or else the first relay, if the first
// measurement is slow, as it is without UDP. It runs only after homeWait, because the library must
// not be given a home while it is measuring.
func (e *Engine) pickFallbackHome() {
	e.mu.Lock()
	defer e.mu.Unlock()

	v := e.view.Load()
	if e.closed || !e.Home().IsZero() || len(v.cfg.Relays) == 0 {
		return
	}
	if e.sock.GetLastNetcheckReport(context.Background()) != nil {
		return // the measurement is done, and the library is choosing
	}

	chosen := v.cfg.Relays[0].ID
	for _, r := range v.cfg.Relays {
		if r.ID == v.cfg.Home { // the previous home is still a relay
			chosen = r.ID
		}
	}
	e.sock.ForceSetNearestDERP(v.regions.numberByID[chosen])
}

// ownRelayAddress returns the address at which this machine reaches its own relay, if it runs one:
// its first IPv4 address outside the tunnel, or else loopback.
func (e *Engine) ownRelayAddress() string {
	host := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	if !e.opts.Loopback {
		addrs, _, _ := netmon.LocalAddresses()
		v := e.view.Load()
		for _, a := range addrs {
			if a.Is4() && !v.isOverlay(a) {
				host = a
				break
			}
		}
	}
	return netip.AddrPortFrom(host, e.opts.Port).String()
}
