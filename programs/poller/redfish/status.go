package redfish

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"warren/programs/poller/internal/server"
)

// healthOf converts a value of Health. It returns Unknown for one that the schema Resource does not
// define.
func healthOf(word string) server.Health {
	return map[string]server.Health{"ok": server.OK, "warning": server.Warning, "critical": server.Failed}[strings.ToLower(word)]
}

// isPresent reports whether a resource counts as a part. One that is absent or disabled does not,
// unless its health is critical. A warning is not enough, since some controllers give one for a bay
// that has always been empty.
func isPresent(v gjson.Result) bool {
	state := strings.ToLower(text(v, "Status.State"))
	inUse := state != "absent" && state != "disabled"
	return v.IsObject() && (inUse || healthOf(text(v, "Status.Health")) == server.Failed)
}

// part converts a resource with a Status to a part. It does not add the part to the section.
func (s *section) part(kind, name string, v gjson.Result) server.Part {
	p := server.Part{Kind: kind, Name: name}
	for _, word := range []string{text(v, "Status.Health"), text(v, "Status.HealthRollup")} {
		p.Health = max(p.Health, healthOf(word))
		if healthOf(word) == server.Unknown {
			p.Unlisted = cmp.Or(p.Unlisted, word)
		}
	}
	switch state := text(v, "Status.State"); strings.ToLower(state) {
	case "", "enabled", "standbyoffline", "standbyspare", "intest", "starting", "deferring", "updating", "qualified":
	case "absent", "disabled":
		p.Detail = "it is " + strings.ToLower(state)
	case "degraded", "quiesced", "unavailableoffline":
		if !s.off {
			p.Health = max(p.Health, server.Warning)
			p.Detail = "its state is " + state
		}
	default:
		p.Unlisted = cmp.Or(p.Unlisted, state)
	}
	if s.off || p.Health > server.OK { // a server that is off reports little reliably, and a fault has its own alert
		p.Unlisted = ""
	}
	return p
}

func isUnwell(p server.Part) bool { return p.Health > server.OK || p.Unlisted != "" }

// addIfRated adds a resource that is present and whose Status says something. covers is the kind of
// part that the resource is a group of, or empty. A group is added even if its health is unknown.
func (s *section) addIfRated(kind, name string, v gjson.Result, covers string) {
	p := s.part(kind, name, v)
	p.Covers = covers
	hasStatus := isPresent(v) && v.Get("Status").IsObject()
	if hasStatus && (p.Health != server.Unknown || p.Unlisted != "" || covers != "") {
		s.parts = append(s.parts, p)
	}
}

// addRedundancy adds the groups in which parts of the kind covers stand in for each other.
func (s *section) addRedundancy(groups gjson.Result, covers string) {
	for _, group := range groups.Array() {
		title := cmp.Or(text(group, "Name", "GroupName"), map[string]string{server.Supply: "Power", server.Fan: "Fan"}[covers], "Controller")
		if !strings.Contains(strings.ToLower(title), "redundan") {
			title += " redundancy"
		}
		s.addIfRated(server.System, title, group, covers)
	}
}

// unexplainedRollups returns the rollups that report a fault, unless one of the parts shows a fault
// already. It reuses the memory of rollups.
func unexplainedRollups(rollups, parts []server.Part) []server.Part {
	return slices.DeleteFunc(rollups, func(rollup server.Part) bool {
		return !isUnwell(rollup) || slices.ContainsFunc(parts, func(p server.Part) bool { return p.Health > server.OK })
	})
}
