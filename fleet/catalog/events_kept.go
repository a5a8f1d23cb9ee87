package catalog

import (
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// The events of a machine are kept in classes, so that neither an upgrade nor a flood of syslog lines or
// logins pushes out the admin who appeared. A lane records for each class until when it has dropped events.

const (
	// keepEvents is how many events of each class are kept in any case.
	keepEvents = 1000
	// keepChangesFor is how long further changes are kept, which is as far as a report reaches back.
	keepChangesFor = 400 * 24 * time.Hour
)

// The classes that are not named after a kind of event.
const (
	packageClass         = "package"
	sshKeyClass          = "ssh_key"
	suspiciousLoginClass = "suspicious login"
	otherClass           = ""
)

func classOf(e *fleetv1.Event) string {
	switch {
	case fleet.IsMessage(e), e.GetKind() == fleet.LoginFailed, e.GetKind() == fleet.LoginSucceeded:
		return e.GetKind()
	case e.GetKind() == fleet.LoginOmitted:
		return fleet.LoginSucceeded
	case fleet.IsLogin(e):
		return suspiciousLoginClass
	case strings.HasPrefix(e.GetKind(), "ssh_key."): // any user can cause these
		return sshKeyClass
	case strings.HasPrefix(e.GetKind(), "package."):
		return packageClass
	}
	return otherClass
}

func isLoginClass(class string) bool {
	return class == suspiciousLoginClass || fleet.IsLogin(&fleetv1.Event{Kind: class})
}

func isMessageClass(class string) bool { return fleet.IsMessage(&fleetv1.Event{Kind: class}) }

// roomFor returns up to how many bytes the events of a class are kept by age. A lane has to fit into
// maxMessage. The room for packages holds about 25,000 events.
func roomFor(class string) int {
	switch class {
	case packageClass:
		return 3 << 20
	case otherClass:
		return 1 << 20
	}
	return 0
}

// eventsToKeep takes events with the newest first, and gives those to keep with the oldest first. It notes
// the others in dropped.
func eventsToKeep(all []*fleetv1.CatalogEvent, dropped map[string]int64, now time.Time) (out []*fleetv1.CatalogEvent) {
	const storedBeside = 24 // bytes: the stream, the sequence and the time
	oldest := now.Add(-keepChangesFor).UnixMilli()
	counts := map[string]int{}
	sizes := map[string]int{}
	for _, e := range all {
		class := classOf(e.GetEvent())
		counts[class]++
		sizes[class] += proto.Size(e.GetEvent()) + storedBeside

		var droppedAt int64
		if counts[class] <= keepEvents || e.GetTime() >= oldest && sizes[class] <= roomFor(class) {
			out = append(out, e)
		} else {
			droppedAt = e.GetTime()
		}
		dropped[class] = max(dropped[class], droppedAt)
	}
	slices.Reverse(out)
	return out
}

func countByClass(lane *fleetv1.CatalogLane) map[string]int {
	counts := map[string]int{}
	for _, e := range lane.GetEvents() {
		counts[classOf(e.GetEvent())]++
	}
	return counts
}

// droppedUntil returns for each class of a stored lane the time of the newest event that was dropped. Where
// an older version has not recorded that, a full class counts as dropped up to its oldest event.
func droppedUntil(lane *fleetv1.CatalogLane) map[string]int64 {
	dropped := map[string]int64{}
	if len(lane.GetDroppedUntil()) > 0 || lane.GetMark() == nil {
		maps.Copy(dropped, lane.GetDroppedUntil())
		return dropped
	}

	counts := countByClass(lane)
	for _, e := range slices.Backward(lane.GetEvents()) {
		if class := classOf(e.GetEvent()); counts[class] >= keepEvents {
			dropped[class] = e.GetTime()
		}
	}
	return dropped
}

// mergeDropped returns until when two lanes together lack events. What another controller has dropped
// does not count where this one holds more of that class.
func mergeDropped(held, theirs *fleetv1.CatalogLane) map[string]int64 {
	dropped := droppedUntil(held)
	heldCounts := countByClass(held)
	theirCounts := countByClass(theirs)
	for class, time := range droppedUntil(theirs) {
		if heldCounts[class] < theirCounts[class] {
			dropped[class] = max(dropped[class], time)
		}
	}
	return dropped
}

// droppedOf is droppedUntil for the lane of any device. One in a device set has a single, smaller class.
func (c *Catalog) droppedOf(id string, lane *fleetv1.CatalogLane) map[string]int64 {
	if events := lane.GetEvents(); c.setOf(id) != nil && len(events) >= keepSetEvents {
		return map[string]int64{otherClass: events[0].GetTime()}
	}
	return droppedUntil(lane)
}
