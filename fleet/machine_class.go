package fleet

import (
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
)

// IsWorkplace reports whether people switch a machine off in normal use, as they do a desk PC or a
// laptop. When such a machine is offline, it raises no MachineDown alert and is not listed as a
// problem. It also does not count for availability.
//
// The signed role and tags overrule the chassis that the machine reports. A desktop chassis alone
// is not enough, since a shop's till has one too.
func IsWorkplace(m *fleetv1.Machine) bool {
	switch {
	case m.GetPrivate(), hasTag(m, "intermittent"):
		return true
	case isDeclaredServer(m), m.GetRole() == RoleAgentless:
		return false
	}
	isTagged := hasTag(m, "desk") || hasTag(m, "laptop")
	return isTagged || m.GetRole() == "technician" || m.GetChassis() == "laptop"
}

// MayBeOff reports whether it is normal for a machine to be offline now. That is so for a
// workplace, and for a sleeping machine that is not a server.
func MayBeOff(m *fleetv1.Machine) bool {
	return IsWorkplace(m) || m.GetAsleep() && !m.GetServer() && !isDeclaredServer(m)
}

// IsBackedUpElsewhere reports whether a machine's signed tags say that something other than warren
// backs it up.
func IsBackedUpElsewhere(m *fleetv1.Machine) bool { return hasTag(m, "backup-elsewhere") }

// isDeclaredServer reports whether a machine's signed tags or role make it a server.
func isDeclaredServer(m *fleetv1.Machine) bool {
	return hasTag(m, "server") || m.GetRole() == "controller" || m.GetRole() == "gateway"
}

func hasTag(m *fleetv1.Machine, tag string) bool { return slices.Contains(m.GetTags(), tag) }
