package redfish

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"warren/programs/poller/internal/server"
)

// parseHealth converts a value of the property Health. It returns Unknown for a value that
// Redfish's Resource schema does not define.
func parseHealth(value string) server.Health {
	return map[string]server.Health{"ok": server.OK, "warning": server.Warning, "critical": server.Failed}[strings.ToLower(value)]
}

// isPresent reports whether a resource counts as a part. A resource that is absent or disabled does
// not count, unless its health is critical. A warning is not enough, since some controllers give a
// warning for a bay that has always been empty.
func isPresent(v gjson.Result) bool {
	state := strings.ToLower(textAt(v, "Status.State"))
	inUse := state != "absent" && state != "disabled"
	return v.IsObject() && (inUse || parseHealth(textAt(v, "Status.Health")) == server.Failed)
}

// newPart converts a resource with a Status to a part. It does not add the part to the section.
func (s *section) newPart(kind, name string, v gjson.Result) server.Part {
	p := server.Part{Kind: kind, Name: name}
	for _, health := range []string{textAt(v, "Status.Health"), textAt(v, "Status.HealthRollup")} {
		p.Health = max(p.Health, parseHealth(health))
		if parseHealth(health) == server.Unknown {
			p.UnknownState = cmp.Or(p.UnknownState, health)
		}
	}

	switch state := textAt(v, "Status.State"); strings.ToLower(state) {
	// These states are healthy, so they leave the part as it is.
	case "", "enabled", "standbyoffline", "standbyspare", "intest", "starting", "deferring", "updating", "qualified":
	case "absent", "disabled":
		p.Detail = "it is " + strings.ToLower(state)
	case "degraded", "quiesced", "unavailableoffline":
		if !s.serverOff {
			p.Health = max(p.Health, server.Warning)
			p.Detail = "its state is " + state
		}
	default:
		p.UnknownState = cmp.Or(p.UnknownState, state)
	}

	// Do not report an unknown state if the server is off, since it then reports little reliably,
	// or if the part has a fault, which raises its own alert.
	if s.serverOff || p.Health > server.OK {
		p.UnknownState = ""
	}
	return p
}

func isUnhealthy(p server.Part) bool { return p.Health > server.OK || p.UnknownState != "" }

// addIfHasStatus adds a part for the resource v, if v is present and its Status gives a health or
// an unknown state. memberKind is empty unless v is a group, such as a RAID array, and is then the
// kind of the group's members. A group is added even if its health is unknown.
func (s *section) addIfHasStatus(kind, name string, v gjson.Result, memberKind string) {
	p := s.newPart(kind, name, v)
	p.MemberKind = memberKind
	hasStatus := isPresent(v) && v.Get("Status").IsObject()
	if hasStatus && (p.Health != server.Unknown || p.UnknownState != "" || memberKind != "") {
		s.parts = append(s.parts, p)
	}
}

// addRedundancy adds redundancy groups, whose members are parts of memberKind that stand in for
// each other.
func (s *section) addRedundancy(groups gjson.Result, memberKind string) {
	for _, group := range groups.Array() {
		title := cmp.Or(textAt(group, "Name", "GroupName"), map[string]string{server.Supply: "Power", server.Fan: "Fan"}[memberKind], "Controller")
		if !strings.Contains(strings.ToLower(title), "redundan") {
			title += " redundancy"
		}
		s.addIfHasStatus(server.System, title, group, memberKind)
	}
}

// unexplainedRollups returns the rollups that report a fault. It returns none if one of the parts
// already shows a fault. It reuses the memory of rollups.
func unexplainedRollups(rollups, parts []server.Part) []server.Part {
	return slices.DeleteFunc(rollups, func(rollup server.Part) bool {
		return !isUnhealthy(rollup) || slices.ContainsFunc(parts, func(p server.Part) bool { return p.Health > server.OK })
	})
}
