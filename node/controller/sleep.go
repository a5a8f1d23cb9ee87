package controller

import (
	"slices"

	"warren/consensus/trust"
	"warren/mesh/gossip"
)

// SleepingServer tells whether a machine is asleep although it is no desk or laptop.
// Its signed roles and tags overrule what it says of its own hardware.
func SleepingServer(d trust.Device, heard gossip.Member) bool {
	switch {
	case !heard.Asleep():
		return false
	case slices.Contains(d.Tags, "server"), slices.Contains(d.Roles, trust.RoleController), slices.Contains(d.Roles, trust.RoleGateway):
		return true
	case slices.Contains(d.Tags, "desk"), slices.Contains(d.Tags, "laptop"):
		return false
	}
	return heard.Power&gossip.Server != 0
}
