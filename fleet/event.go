package fleet

import fleetv1 "warren/api/warren/fleet/v1"

// IsMessage reports whether an event is a device's own message, and not a change of it.
func IsMessage(e *fleetv1.Event) bool {
	return e.GetKind() == "syslog" || e.GetKind() == "trap" || e.GetKind() == "log"
}
