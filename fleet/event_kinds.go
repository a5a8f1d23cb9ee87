package fleet

import (
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// IsMessage reports whether an event is a message that a device sent or logged, as opposed to a
// change that was detected on the device.
func IsMessage(e *fleetv1.Event) bool {
	return e.GetKind() == "syslog" || e.GetKind() == "trap" || e.GetKind() == "log"
}

// The kinds of events about logins.
const (
	LoginSucceeded     = "login.succeeded"
	LoginAfterFailures = "login.after_failures"
	LoginNewNetwork    = "login.new_network"
	LoginFailed        = "login.failed"
	// LoginOmitted counts the further logins of an hour, which get no events of their own.
	LoginOmitted = "login.omitted"
)

// IsLogin reports whether an event is about logins. Such an event is not a change of the machine.
func IsLogin(e *fleetv1.Event) bool { return strings.HasPrefix(e.GetKind(), "login.") }

// EventsMissingUntil returns the time, in Unix milliseconds, up to which a list of events may be
// incomplete, because events were dropped or did not fit into the answer. It returns 0 if the list
// is complete.
func EventsMissingUntil(list *fleetv1.EventsResponse) int64 {
	if events := list.GetEvents(); list.GetMore() && len(events) > 0 {
		return max(list.GetDroppedUntil(), events[len(events)-1].GetTime())
	}
	return list.GetDroppedUntil()
}
