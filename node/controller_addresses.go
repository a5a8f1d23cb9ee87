package node

import (
	"context"
	"net/http"
	"net/netip"
	"slices"

	"warren/mesh/identity"
	"warren/node/api"
	"warren/node/client"
	"warren/node/locate"
	"warren/node/peertls"
	"warren/node/proposer"
)

// This file tells a member who the mesh's controllers are, and how to reach them. The trust log,
// the signed history of membership, lists them. A member follows a controller by keeping a stream
// of updates open to it, which also shows that the controller is reachable.

// knownControllers returns the other controllers with their last known addresses: first the
// addresses that they announced themselves, then the addresses from the invite.
func (m *member) knownControllers() []proposer.Controller {
	var ids []identity.NodeID
	if log := m.view.Now().Log; log != nil {
		ids = log.Controllers()
	}
	if len(ids) == 0 {
		ids = m.storedControllers()
	}

	var out []proposer.Controller
	for _, id := range ids {
		if id != m.key.ID() {
			out = append(out, proposer.Controller{Node: id, Addresses: m.addressesOf(id)})
		}
	}
	return out
}

// addressesOf returns a controller's underlay addresses. UDP and TCP use the same ports.
func (m *member) addressesOf(id identity.NodeID) []string {
	return locate.AddressesOf(id, m.view, m.membership().Controllers)
}

// storedControllers returns the controllers that the invite named or that were located since.
func (m *member) storedControllers() (ids []identity.NodeID) {
	for _, c := range m.membership().Controllers {
		if id, err := identity.ParseNodeID(c.Node); err == nil && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// controllerStates returns each controller's Raft role, and whether this machine reaches it.
func (m *member) controllerStates(context.Context) []api.Controller {
	snapshot := m.view.Now()
	if snapshot.Log == nil {
		return nil
	}

	var out []api.Controller
	for _, id := range snapshot.Log.Controllers() {
		out = append(out, api.Controller{
			ID: id, Voter: slices.Contains(snapshot.Voters, id), Leader: id == snapshot.Leader,
			Reachable: id == m.key.ID() || m.follower.isFollowing(id),
		})
	}
	return out
}

// controllerAddresses returns the other controllers' IP addresses and ports. It skips host names,
// because controllers announce the addresses behind those names as well.
func (m *member) controllerAddresses() []netip.AddrPort {
	var out []netip.AddrPort
	for _, c := range m.knownControllers() {
		for _, text := range c.Addresses {
			if a, err := netip.ParseAddrPort(text); err == nil {
				out = append(out, a)
			}
		}
	}
	return out
}

// nearestControllers returns the controllers in order of preference: this machine if it is one,
// then the controllers that it is following, then the rest.
func (m *member) nearestControllers() []identity.NodeID {
	var self, followed, others []identity.NodeID
	for _, id := range m.view.Now().Log.Controllers() {
		switch {
		case id == m.key.ID():
			self = append(self, id)
		case m.follower.isFollowing(id):
			followed = append(followed, id)
		default:
			others = append(others, id)
		}
	}

	if m.controller == nil { // listed as a controller, but this process does not run as one
		self = nil
	}
	return slices.Concat(self, followed, others)
}

// controllerTransport returns an HTTP transport to a controller, which may be this machine.
func (m *member) controllerTransport(id identity.NodeID) *http.Transport {
	if id == m.key.ID() {
		return peertls.Transport(m.controller.Dial)
	}
	return client.Transport(m.proxy, m.key, id, peertls.Node, func() []string { return m.addressesOf(id) })
}
