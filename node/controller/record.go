package controller

import (
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/mesh/gossip"
	"warren/mesh/identity"
)

// machineOf converts a device's signed record into its entry in the roster.
func machineOf(d trust.Device) *fleetv1.Machine {
	return &fleetv1.Machine{
		Id: d.ID.String(), Name: d.Name, Role: d.Role(), Tags: d.Tags, Site: d.Site, Customer: d.Customer,
		Private: d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD,
	}
}

// MayBeOff reports whether it is normal for a machine to be switched off. It applies fleet.MayBeOff
// to the machine's record, its gossip state and its chassis type.
func MayBeOff(d trust.Device, peer gossip.Member, chassis string) bool {
	m := machineOf(d)
	m.Chassis = chassis
	m.Asleep = peer.Asleep()
	m.Server = peer.Power&gossip.Server != 0
	return fleet.MayBeOff(m)
}

// moveCache caches the machines' moves between customers in the newest log, because finding them
// takes a pass over all its changes.
type moveCache struct {
	lastChange [32]byte
	byNode     map[identity.NodeID][]trust.Move
}

// movesOf returns a machine's moves between customers. It skips moves from a label that never
// became a customer: adding the first customer replaces such labels by codes, and that hides no
// history.
func (c *moveCache) movesOf(id identity.NodeID, m Mesh) (out []*fleetv1.CustomerMove) {
	if last := m.View.Log.LastChange(); last != c.lastChange {
		c.lastChange = last
		c.byNode = m.View.Log.Moves()
	}

	for _, move := range c.byNode[id] {
		// An offboarded customer has left the policy, but keeps their profile.
		isProfile := func(d *fleetv1.Document) bool {
			return d.GetKind() == fleet.CustomerDocument && d.GetName() == move.From
		}
		if move.From == "" || m.View.Policy.Declares(move.From) || slices.ContainsFunc(m.Documents, isProfile) {
			out = append(out, &fleetv1.CustomerMove{Time: move.Time.UnixMilli(), From: move.From})
		}
	}
	return out
}
