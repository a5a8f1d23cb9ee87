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

// machineOf converts a device's signed record into its entry in the roster, a controller's list of
// the mesh's machines.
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

// moveCache caches when machines were reassigned from one customer to another, because finding
// these moves takes a pass over all edits of records in the trust log.
type moveCache struct {
	lastChange [32]byte // hash of the newest edit that byNode covers
	byNode     map[identity.NodeID][]trust.Move
}

// movesOf returns a machine's moves between customers. What it reported before a move stays with
// the earlier customer. Until a mesh declares its first customer, a machine's customer is a
// free-text label. Replacing such a label by a customer's code must hide nothing, so those moves
// are skipped.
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
