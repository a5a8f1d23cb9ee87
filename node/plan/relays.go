package plan

import (
	"bytes"
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"warren/consensus/policy"
	"warren/mesh"
	"warren/mesh/identity"
)

// A relay is a member that helps machines which cannot reach each other directly. Its signed
// endpoints announce its services: TLS ports at which machines wait for messages, STUN, and a UDP
// port that relays packets. A machine's home relay is the relay at which it waits.

// maxRelays bounds how many members serve as relays, because each machine asks all of them for its
// own address every few minutes. Controllers are preferred, then the members that joined first, so
// that all machines pick the same relays.
const maxRelays = 32

// relayMembers returns the members that announce a relay and whose roles allow one. This machine
// may be among them.
func (b *builder) relayMembers() []*policy.Device {
	if b.view.Endpoints == nil {
		return nil
	}

	var out []*policy.Device
	for i := range b.dir.Devices {
		d := &b.dir.Devices[i]
		if isStockClient := d.Client != nil; isStockClient || !MayRelay(d.Roles) {
			continue
		}
		if e, ok := b.view.Endpoints(d.ID); ok && e.Relay != nil {
			out = append(out, d)
		}
	}

	slices.SortFunc(out, func(x, y *policy.Device) int {
		return cmp.Or(-compareBool(b.view.Log.IsController(x.ID), b.view.Log.IsController(y.ID)),
			cmp.Compare(x.Sequence, y.Sequence), bytes.Compare(x.ID[:], y.ID[:]))
	})
	return out[:min(len(out), maxRelays)]
}

// MayRelay reports whether a record with these roles lets its machine be a
// relay.
func MayRelay(roles []string) bool {
	return slices.ContainsFunc(roles, func(r string) bool {
		return r == "controller" || r == "gateway" || r == "rendezvous"
	})
}

// reachableMembers returns the machines that this machine may connect to: its peers under the
// policy and every relay, or all machines if it is a relay itself. Being connected allows no
// packets beyond the mesh's own ports.
func (b *builder) reachableMembers() []*policy.Device {
	relays := b.relayMembers()
	if slices.ContainsFunc(relays, func(d *policy.Device) bool { return d.ID == b.self.ID }) {
		out := make([]*policy.Device, 0, len(b.dir.Devices))
		for i := range b.dir.Devices {
			if d := &b.dir.Devices[i]; d.Client == nil && d.ID != b.self.ID {
				out = append(out, d)
			}
		}
		return out
	}

	out := slices.Collect(b.compiled.Peers(b.self.ID))
	for _, d := range relays {
		if !slices.Contains(out, d) {
			out = append(out, d)
		}
	}
	return out
}

// addRelays fills in the relays among the peers and this machine, and this machine's home relay.
func (b *builder) addRelays() {
	if b.view.Endpoints == nil {
		return
	}

	meshConfig := &b.plan.Mesh
	for _, d := range b.relayMembers() {
		if b.findPeer(d.ID) == nil && d.ID != b.self.ID {
			continue
		}
		e, _ := b.view.Endpoints(d.ID)
		meshConfig.Relays = append(meshConfig.Relays, mesh.Relay{
			ID: d.ID, Name: d.Name, Certificate: e.Relay.Certificate,
			TLS: tlsAddresses(e), STUN: e.Relay.STUN, PacketRelay: b.packetRelays(e),
		})
	}

	if e, ok := b.view.Endpoints(b.self.ID); ok {
		meshConfig.Home = e.Home
	}
	slices.SortFunc(meshConfig.Relays, func(a, b mesh.Relay) int { return bytes.Compare(a.ID[:], b.ID[:]) })
}

// tlsAddresses returns a relay's public addresses, followed by its additional TLS ports on the same
// hosts. A relay without a public address is listed on loopback.
func tlsAddresses(e identity.Endpoints) []string {
	var out, hosts []string
	add := func(address string) {
		if !slices.Contains(out, address) {
			out = append(out, address)
		}
	}

	for _, p := range e.Public {
		if host, _, err := net.SplitHostPort(p); err == nil {
			add(p)
			hosts = append(hosts, host)
		}
	}
	if len(e.Public) == 0 {
		hosts = []string{"127.0.0.1"}
	}

	for _, host := range hosts {
		for _, port := range e.Relay.TLS {
			add(net.JoinHostPort(host, strconv.Itoa(int(port))))
		}
	}
	return out
}

// packetRelays returns the addresses at which a member's packet relay may be reachable.
func (b *builder) packetRelays(e identity.Endpoints) []netip.AddrPort {
	if e.Relay.PacketRelay == 0 {
		return nil
	}

	var out []netip.AddrPort
	add := func(a netip.Addr) {
		if at := netip.AddrPortFrom(a, e.Relay.PacketRelay); !b.isOverlayAddress(a) && !slices.Contains(out, at) {
			out = append(out, at)
		}
	}

	for _, a := range e.Addresses {
		add(a.Addr())
	}
	for _, p := range e.Public {
		if a, err := netip.ParseAddrPort(p); err == nil {
			add(a.Addr().Unmap())
		}
	}
	return out
}

// compareBool orders false before true.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
