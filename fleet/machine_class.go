package fleet

import (
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
)

// IsWorkplace reports whether people switch a machine off in normal use. It then raises no
// MachineDown, is no problem in a status, and does not count for availability. The signed role and
// tags overrule the chassis that the machine reports. A desktop's chassis is not enough, since a
// till has one too.
func IsWorkplace(m *fleetv1.Machine) bool {
	switch {
	case m.GetPrivate(), hasTag(m, "intermittent"):
		return true
	case declaredServer(m), m.GetRole() == RoleAgentless:
		return false
	}
	isTagged := hasTag(m, "desk") || hasTag(m, "laptop")
	return isTagged || m.GetRole() == "technician" || m.GetChassis() == "laptop"
}

// MayBeOff tells that it is no fault if a machine is offline now: it is a workplace, or has gone to
// sleep and is no server.
func MayBeOff(m *fleetv1.Machine) bool {
	return IsWorkplace(m) || m.GetAsleep() && !m.GetServer() && !declaredServer(m)
}

// IsBackedUpElsewhere reports whether a machine's signed tags say that something other than warren
// backs it up.
func IsBackedUpElsewhere(m *fleetv1.Machine) bool { return hasTag(m, "backup-elsewhere") }

func declaredServer(m *fleetv1.Machine) bool {
	return hasTag(m, "server") || m.GetRole() == "controller" || m.GetRole() == "gateway"
}

func hasTag(m *fleetv1.Machine, tag string) bool { return slices.Contains(m.GetTags(), tag) }
