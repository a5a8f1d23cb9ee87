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

// machineOf is a signed record as the roster has it.
func machineOf(d trust.Device) *fleetv1.Machine {
	return &fleetv1.Machine{
		Id: d.ID.String(), Name: d.Name, Role: d.Role(), Tags: d.Tags, Site: d.Site, Customer: d.Customer,
		Private: d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD,
	}
}

// MayBeOff is fleet.MayBeOff for a record, what was heard of the machine, and its chassis.
func MayBeOff(d trust.Device, heard gossip.Member, chassis string) bool {
	m := machineOf(d)
	m.Chassis = chassis
	m.Asleep = heard.Asleep()
	m.Server = heard.Power&gossip.Server != 0
	return fleet.MayBeOff(m)
}

// moves keeps the moves of the newest log, which take a pass over all its changes to find.
type moves struct {
	lastChange [32]byte
	byNode     map[identity.NodeID][]trust.Move
}

// of gives a machine's moves. A former label that never became a customer counts as none: the
// first customer that is added replaces such labels by codes, and that hides no history.
func (k *moves) of(id identity.NodeID, m Mesh) (out []*fleetv1.CustomerMove) {
	if last := m.View.Log.LastChange(); last != k.lastChange {
		k.lastChange = last
		k.byNode = m.View.Log.Moves()
	}
	for _, move := range k.byNode[id] {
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
