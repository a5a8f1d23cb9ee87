package inventory

import (
	"cmp"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// factSet is the current state of all things of one category, such as admins or listeners.
// Comparing two sets of the same category yields events.
type factSet struct {
	// category is the first part of an event's kind, as in "admin.added".
	category string
	// values maps a subject, such as a user name or a port, to its value.
	values map[string]string
	// suppressEvent is true for the subjects that must cause no event, usually because they could
	// not be read before and so only seem to be new.
	suppressEvent map[string]bool
	// difference describes the change line by line, for a category whose value is only a digest.
	difference []string
}

func newFactSet(category string) factSet {
	return factSet{category: category, values: map[string]string{}}
}

// singleFact returns the set for a category with a single value, such as the host name. Its subject
// is "".
func singleFact(category, value string) factSet {
	return factSet{category: category, values: map[string]string{"": value}}
}

// diffFacts returns an event for each subject that was added, changed or removed, sorted by
// subject.
func diffFacts(category string, before, after map[string]string) []*fleetv1.Event {
	var events []*fleetv1.Event
	addEvent := func(change, subject string) {
		e := &fleetv1.Event{Kind: category + "." + change, Subject: subject, Before: before[subject], After: after[subject]}
		// These categories list only failing subjects, so an absent subject is "ok".
		if category == "service" || category == "disk_health" {
			e.Kind = category + ".changed"
			e.Before = cmp.Or(e.Before, "ok")
			e.After = cmp.Or(e.After, "ok")
		}
		e.Summary = eventSummary(e)
		events = append(events, e)
	}

	for subject, value := range after {
		if oldValue, ok := before[subject]; !ok {
			addEvent("added", subject)
		} else if oldValue != value {
			addEvent("changed", subject)
		}
	}
	for subject := range before {
		if _, ok := after[subject]; !ok {
			addEvent("removed", subject)
		}
	}

	slices.SortFunc(events, func(a, b *fleetv1.Event) int { return cmp.Compare(a.GetSubject(), b.GetSubject()) })
	return events
}

// eventSummary returns the sentence that describes an event to people.
func eventSummary(e *fleetv1.Event) string {
	subject := e.GetSubject()
	before := e.GetBefore()
	after := e.GetAfter()
	category, change, _ := strings.Cut(e.GetKind(), ".")

	switch e.GetKind() {
	case "package.added":
		return joinWords(subject, after, "was installed")
	case "package.removed":
		return joinWords(subject, before, "was removed")
	case "admin.added":
		return joinWords("admin user", subject, "appeared")
	case "admin.removed":
		return joinWords(subject, "is no longer an admin")
	case "ssh_key.added":
		return joinWords("SSH key of", subject, "("+after+") was added")
	case "ssh_key.removed":
		return joinWords("SSH key of", subject, "("+before+") was removed")
	case "ssh_key.changed":
		category = "SSH key of"
	case "listener.added":
		return joinWords(cmp.Or(after, "a program"), "started listening on", describePort(subject))
	case "listener.removed":
		return joinWords(cmp.Or(before, "a program"), "stopped listening on", describePort(subject))
	case "service.changed":
		return joinWords("service", subject, ifElse(after == "ok", "is no longer failing", "failed"))
	case "disk_health.changed":
		return joinWords("disk", subject, ifElse(after == "ok", "is no longer reported as failing", "is failing"))
	case "boot.changed":
		return "the machine was restarted"
	case "firewall.changed":
		return "the firewall was turned " + after
	case "firewall_rules.changed":
		return "the firewall's rules changed"
	case "virus.added", "virus.changed":
		return joinWords(after, "was found in", subject)
	case "virus.removed":
		return joinWords(before, "is no longer reported in", subject)
	case "agent.changed":
		category = "warren"
	case "os.changed", "package.changed", "hardware.changed":
		category = ""
	}

	if change == "changed" {
		return joinWords(category, subject, cmp.Or(before, "unknown"), "->", cmp.Or(after, "unknown"))
	}
	return joinWords(category, subject, "was", change)
}

// joinWords joins the words of all parts by single spaces. Empty parts are skipped.
func joinWords(parts ...string) string {
	return strings.Join(strings.Fields(strings.Join(parts, " ")), " ")
}

// ifElse is a conditional expression. Unlike in an if statement, both values are always evaluated.
func ifElse[T any](condition bool, ifTrue, ifFalse T) T {
	if condition {
		return ifTrue
	}
	return ifFalse
}
