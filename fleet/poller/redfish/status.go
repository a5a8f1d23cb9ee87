package redfish

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"warren/fleet/poller/internal/server"
)

// healthOf is unknown for a word that the schema Resource does not define.
func healthOf(word string) server.Health {
	return map[string]server.Health{"ok": server.OK, "warning": server.Warning, "critical": server.Failed}[strings.ToLower(word)]
}

// present is false for a part that is absent or disabled, unless that is critical. A warning is not
// enough, since some controllers give one for a bay that has always been empty.
func present(v gjson.Result) bool {
	state := strings.ToLower(text(v, "Status.State"))
	return v.IsObject() && (state != "absent" && state != "disabled" || healthOf(text(v, "Status.Health")) == server.Failed)
}

// part describes a resource with a Status.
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
	if s.off || p.Health > server.OK { // little is known of a server that is off, and a fault has its alert
		p.Unlisted = ""
	}
	return p
}

func unwell(p server.Part) bool { return p.Health > server.OK || p.Unlisted != "" }

// addRated adds a resource if it has a Status, as covering this kind of part.
func (s *section) addRated(kind, name string, v gjson.Result, covers string) {
	p := s.part(kind, name, v)
	p.Covers = covers
	if present(v) && v.Get("Status").IsObject() && (p.Health != server.Unknown || p.Unlisted != "" || covers != "") {
		s.parts = append(s.parts, p)
	}
}

// addRedundancy adds the groups in which parts of this kind stand in for each other.
func (s *section) addRedundancy(groups gjson.Result, covers string) {
	for _, group := range groups.Array() {
		title := cmp.Or(text(group, "Name", "GroupName"), map[string]string{server.Supply: "Power", server.Fan: "Fan"}[covers], "Controller")
		if !strings.Contains(strings.ToLower(title), "redundan") {
			title += " redundancy"
		}
		s.addRated(server.System, title, group, covers)
	}
}

// unexplained gives the rollups that tell of a fault which none of the parts shows.
func unexplained(rollups, parts []server.Part) []server.Part {
	return slices.DeleteFunc(rollups, func(rollup server.Part) bool {
		return !unwell(rollup) || slices.ContainsFunc(parts, func(p server.Part) bool { return p.Health > server.OK })
	})
}
