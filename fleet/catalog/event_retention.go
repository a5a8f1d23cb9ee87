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

// A machine's events are divided into classes, each with its own limit. Thus an upgrade of many
// packages, or a flood of syslog lines or logins, cannot push out a rare event such as a new admin
// account. For each class, the lane's file records the time of the newest event that was dropped.

const (
	// minKeptEvents is how many events of each class are kept in any case.
	minKeptEvents = 1000
	// extraEventRetention is how long further events are kept, if byteBudget has room for them. It
	// is as far as a report reaches back.
	extraEventRetention = 400 * 24 * time.Hour
)

// Most classes are named after a kind of event. These are the others.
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

// byteBudget returns the size up to which a class may keep more than minKeptEvents events. The
// budgets are limited because a whole lane has to fit into maxMessage. The budget for packages
// holds about 25,000 events.
func byteBudget(class string) int {
	switch class {
	case packageClass:
		return 3 << 20
	case otherClass:
		return 1 << 20
	}
	return 0
}

// eventsToKeep applies each class's limits to all, which is sorted newest first. It returns the
// remaining events, oldest first. It updates dropped, which maps each class to the time of its
// newest dropped event.
func eventsToKeep(all []*fleetv1.CatalogEvent, dropped map[string]int64, now time.Time) (out []*fleetv1.CatalogEvent) {
	const overheadPerEvent = 24 // bytes: the stream, the sequence and the time
	oldest := now.Add(-extraEventRetention).UnixMilli()
	counts := map[string]int{}
	sizes := map[string]int{}

	for _, e := range all {
		class := classOf(e.GetEvent())
		counts[class]++
		sizes[class] += proto.Size(e.GetEvent()) + overheadPerEvent

		var droppedAt int64
		if counts[class] <= minKeptEvents || e.GetTime() >= oldest && sizes[class] <= byteBudget(class) {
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

// droppedUntil maps each class of a stored lane to the time of its newest dropped event. Older
// versions of warren did not record that. In their files, a full class counts as incomplete up to
// its oldest event.
func droppedUntil(lane *fleetv1.CatalogLane) map[string]int64 {
	dropped := map[string]int64{}
	if len(lane.GetDroppedUntil()) > 0 || lane.GetMark() == nil {
		maps.Copy(dropped, lane.GetDroppedUntil())
		return dropped
	}

	counts := countByClass(lane)
	for _, e := range slices.Backward(lane.GetEvents()) {
		if class := classOf(e.GetEvent()); counts[class] >= minKeptEvents {
			dropped[class] = e.GetTime()
		}
	}
	return dropped
}

// mergeDropped is like droppedUntil, for the result of merging two lanes. The other lane's dropped
// events count only in the classes of which it holds more events than ours does.
func mergeDropped(ours, theirs *fleetv1.CatalogLane) map[string]int64 {
	dropped := droppedUntil(ours)
	ourCounts := countByClass(ours)
	theirCounts := countByClass(theirs)
	for class, time := range droppedUntil(theirs) {
		if ourCounts[class] < theirCounts[class] {
			dropped[class] = max(dropped[class], time)
		}
	}
	return dropped
}

// droppedUntilOfDevice is like droppedUntil, but also handles a device in a device set. All events
// of such a device form one class, which is limited to maxSetEvents.
func (c *Catalog) droppedUntilOfDevice(id string, lane *fleetv1.CatalogLane) map[string]int64 {
	if events := lane.GetEvents(); c.setOf(id) != nil && len(events) >= maxSetEvents {
		return map[string]int64{otherClass: events[0].GetTime()}
	}
	return droppedUntil(lane)
}
