package fleet

import (
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// IsMessage reports whether an event is a device's own message, and not a change of it.
func IsMessage(e *fleetv1.Event) bool {
	return e.GetKind() == "syslog" || e.GetKind() == "trap" || e.GetKind() == "log"
}

// The kinds of events about logins.
const (
	LoginSucceeded     = "login.succeeded"
	LoginAfterFailures = "login.after_failures"
	LoginNewNetwork    = "login.new_network"
	LoginFailed        = "login.failed"
	LoginOmitted       = "login.omitted"
)

// IsLogin reports whether an event tells of logins, which change nothing on a machine.
func IsLogin(e *fleetv1.Event) bool { return strings.HasPrefix(e.GetKind(), "login.") }

// EventsMissingUntil returns the time up to which a list of events may lack some, because they were
// dropped or did not fit into the answer. It returns 0 for a list that is whole.
func EventsMissingUntil(list *fleetv1.EventsResponse) int64 {
	if events := list.GetEvents(); list.GetMore() && len(events) > 0 {
		return max(list.GetDroppedUntil(), events[len(events)-1].GetTime())
	}
	return list.GetDroppedUntil()
}
