package engine

import (
	"encoding/hex"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"tailscale.com/net/ipset"
	"tailscale.com/tailcfg"
	"tailscale.com/types/views"
	wgfilter "tailscale.com/wgengine/filter"

	"warren/mesh"
	"warren/mesh/identity"
)

// A relay is a member that helps machines without a direct path. It offers DERP (Tailscale's relay
// protocol over TLS) and STUN, and may also run a faster UDP "packet relay". Each machine stays
// connected to one relay, its home. This file describes the relays of a view (a snapshot of the
// configuration) to Tailscale's tunnel library, which expects numbered regions of server nodes.

// regionTable maps relays to the tunnel library's DERP regions, one region for each relay. Region
// numbers mean nothing to another machine. A table is never modified.
type regionTable struct {
	// numberByID holds every member that has ever been a relay or a peer's home relay, because a
	// number that is in use must not be reassigned.
	numberByID map[identity.NodeID]int
	relays     map[int]mesh.Relay
}

// twinRegionBit marks the number of the second region of a sole relay; see derpMap.
const twinRegionBit = 1 << 15

// forConfig returns the table for cfg, keeping the numbers that r has assigned.
func (r regionTable) forConfig(cfg Config) regionTable {
	next := regionTable{numberByID: maps.Clone(r.numberByID), relays: map[int]mesh.Relay{}}
	// Start again long before the numbers could run into twinRegionBit.
	if next.numberByID == nil || len(next.numberByID) > twinRegionBit/2 {
		next.numberByID = map[identity.NodeID]int{}
	}

	assignNumber := func(id identity.NodeID) int {
		if _, ok := next.numberByID[id]; !ok {
			next.numberByID[id] = len(next.numberByID) + 1
		}
		return next.numberByID[id]
	}

	for _, m := range cfg.Relays {
		next.relays[assignNumber(m.ID)] = m
	}
	for _, p := range cfg.Peers {
		if !p.Home.IsZero() {
			assignNumber(p.Home)
		}
	}
	return next
}

// relayOf returns the relay that has a region number.
func (r regionTable) relayOf(number int) (mesh.Relay, bool) {
	m, ok := r.relays[number&^twinRegionBit]
	return m, ok
}

// relayAt returns the relay whose packet relay has the given address. A relay with a public host
// name has more addresses than it publishes, so if there is only one packet relay, that is returned
// for any address.
func (r regionTable) relayAt(at netip.AddrPort) (only mesh.Relay) {
	relays := 0
	for _, m := range r.relays {
		if slices.Contains(m.PacketRelay, at) {
			return m
		}
		if len(m.PacketRelay) > 0 {
			only = m
			relays++
		}
	}

	if relays > 1 {
		return mesh.Relay{}
	}
	return only
}

// derpMap returns the regions for the library. It returns nil if there are none, because an empty
// map makes the library forget its paths.
//
// This machine reaches its own relay at ownAddress, because not every NAT supports hairpinning. The
// maps are keyed by region. Raising a count in disconnects drops the connection to that relay.
// abandoned has the relays that stopped carrying packets, and must not become the home.
func (v *view) derpMap(ownAddress string, disconnects map[int]int, abandoned map[int]abandonedRelay) *tailcfg.DERPMap {
	if len(v.regions.relays) == 0 {
		return nil
	}

	const neverHome = 1e6 // the library multiplies a region's latency by its score
	const firstSTUNIndex, secondSTUNIndex = 0, 1
	score := map[int]float64{}
	m := &tailcfg.DERPMap{
		OmitDefaultRegions: true, Regions: map[int]*tailcfg.DERPRegion{},
		HomeParams: &tailcfg.DERPHomeParams{RegionScore: score},
	}

	for number, r := range v.regions.relays {
		if r.ID == v.cfg.Self {
			r.TLS = []string{ownAddress}
		}
		m.Regions[number] = newRegion(number, r, firstSTUNIndex)
		addResolvedNodes(v.cfg, r, m.Regions[number])

		// The library detects a NAT that maps each destination to a different port by querying two
		// regions. So a sole relay gets a twin region on its second STUN port.
		if len(v.regions.relays) == 1 && len(r.STUN) > 1 {
			m.Regions[number|twinRegionBit] = newRegion(number|twinRegionBit, r, secondSTUNIndex)
			score[number|twinRegionBit] = neverHome
		}
		if _, ok := abandoned[number]; ok {
			score[number] = neverHome
		}

		// The library treats a renamed region as a new one, and drops its connection.
		m.Regions[number].RegionName += " " + strconv.Itoa(disconnects[number])
	}
	return m
}

// newRegion returns a region with a node for each TLS address of r. The nodes are all the same
// server, and are tried in turn.
func newRegion(number int, r mesh.Relay, stunIndex int) *tailcfg.DERPRegion {
	out := &tailcfg.DERPRegion{RegionID: number, RegionCode: r.ID.Short(), RegionName: r.ID.Short()}
	for _, address := range r.TLS {
		host, text, _ := net.SplitHostPort(address) // Apply has validated the address
		port, err := strconv.ParseUint(text, 10, 16)
		if err != nil {
			continue
		}

		n := &tailcfg.DERPNode{
			Name: strconv.Itoa(number) + "-" + strconv.Itoa(len(out.Nodes)), RegionID: number,
			HostName: host, DERPPort: int(port), STUNPort: -1,
			CertName: "sha256-raw:" + hex.EncodeToString(r.Certificate[:]),
		}
		if stunIndex < len(r.STUN) {
			n.STUNPort = int(r.STUN[stunIndex])
		}

		if a, err := netip.ParseAddr(host); err == nil {
			// "none" keeps the library from looking up that IP family in DNS.
			n.IPv4 = "none"
			n.IPv6 = "none"
			if a = a.Unmap(); a.Is4() {
				n.IPv4 = a.String()
			} else {
				n.IPv6 = a.String()
			}
			if n.DERPPort == 443 && a.Is6() {
				n.HostName = "[" + host + "]" // the library puts this into a URL unchanged
			}
		}
		out.Nodes = append(out.Nodes, n)
	}
	return out
}

// packetRelay is a member that runs a UDP packet relay.
type packetRelay struct {
	id        identity.NodeID
	addresses []netip.Addr // overlay addresses; empty if the relay is this machine
}

func (v *view) packetRelays() []packetRelay {
	var out []packetRelay
	for _, r := range v.cfg.Relays {
		if len(r.PacketRelay) == 0 {
			continue
		}

		switch p, ok := v.byID[r.ID]; {
		case r.ID == v.cfg.Self:
			out = append(out, packetRelay{id: r.ID})
		case ok:
			out = append(out, packetRelay{r.ID, p.Addresses})
		}
	}
	return out
}

// sameRelays reports whether v and w have the same packet relays, as relayCapabilities sees them.
func (v *view) sameRelays(w *view) bool {
	return slices.EqualFunc(v.packetRelays(), w.packetRelays(), func(a, b packetRelay) bool {
		return a.id == b.id && slices.Equal(a.addresses, b.addresses)
	})
}

// relayCapabilities returns the grants that path discovery needs for packet relays. They say which
// relays this machine may use and, if it is a relay itself, that every peer may use it.
func (v *view) relayCapabilities() []wgfilter.Match {
	var out []wgfilter.Match
	grant := func(from []netip.Prefix, capability tailcfg.PeerCapability) {
		m := wgfilter.Match{Srcs: from, SrcsContains: ipset.NewContainsIPFunc(views.SliceOf(from))}
		for _, own := range v.cfg.Addresses {
			m.Caps = append(m.Caps, wgfilter.CapMatch{Dst: own, Cap: capability})
		}
		out = append(out, m)
	}

	for _, r := range v.packetRelays() {
		if r.id == v.cfg.Self {
			grant(v.cfg.Routes, tailcfg.PeerCapabilityRelay) // Routes covers all members' addresses
			continue
		}
		var from []netip.Prefix
		for _, a := range r.addresses {
			from = append(from, netip.PrefixFrom(a, a.BitLen()))
		}
		grant(from, tailcfg.PeerCapabilityRelayTarget)
	}
	return out
}
