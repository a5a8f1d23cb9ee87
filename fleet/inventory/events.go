package inventory

import (
	"cmp"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// facts are all things of one kind whose changes are events: their values by
// subject.
type facts struct {
	noun   string
	values map[string]string
	// firstRead has the subjects that could not be read before, and so are no change.
	firstRead map[string]bool
	// difference says in lines what has changed, where the value is only a digest.
	difference []string
}

func factsOf(noun string) facts { return facts{noun: noun, values: map[string]string{}} }

// fact is for what a machine has only one of.
func fact(noun, value string) facts { return facts{noun: noun, values: map[string]string{"": value}} }

// compare lists the differences by subject.
func compare(noun string, before, after map[string]string) []*fleetv1.Event {
	var events []*fleetv1.Event
	add := func(change, subject string) {
		e := &fleetv1.Event{Kind: noun + "." + change, Subject: subject, Before: before[subject], After: after[subject]}
		if noun == "service" || noun == "disk_health" { // their facts name only the bad ones
			e.Kind = noun + ".changed"
			e.Before = cmp.Or(e.Before, "ok")
			e.After = cmp.Or(e.After, "ok")
		}
		e.Summary = summary(e)
		events = append(events, e)
	}
	for subject, value := range after {
		if was, ok := before[subject]; !ok {
			add("added", subject)
		} else if was != value {
			add("changed", subject)
		}
	}
	for subject := range before {
		if _, ok := after[subject]; !ok {
			add("removed", subject)
		}
	}
	slices.SortFunc(events, func(a, b *fleetv1.Event) int { return cmp.Compare(a.GetSubject(), b.GetSubject()) })
	return events
}

func summary(e *fleetv1.Event) string {
	subject := e.GetSubject()
	before := e.GetBefore()
	after := e.GetAfter()
	noun, change, _ := strings.Cut(e.GetKind(), ".")
	switch e.GetKind() {
	case "package.added":
		return words(subject, after, "was installed")
	case "package.removed":
		return words(subject, before, "was removed")
	case "admin.added":
		return words("admin user", subject, "appeared")
	case "admin.removed":
		return words(subject, "is no longer an admin")
	case "ssh_key.added":
		return words("SSH key of", subject, "("+after+") was added")
	case "ssh_key.removed":
		return words("SSH key of", subject, "("+before+") was removed")
	case "ssh_key.changed":
		noun = "SSH key of"
	case "listener.added":
		return words(cmp.Or(after, "a program"), "started listening on", portOf(subject))
	case "listener.removed":
		return words(cmp.Or(before, "a program"), "stopped listening on", portOf(subject))
	case "service.changed":
		return words("service", subject, pick(after == "ok", "is no longer failing", "failed"))
	case "disk_health.changed":
		return words("disk", subject, pick(after == "ok", "is no longer reported as failing", "is failing"))
	case "boot.changed":
		return "the machine was restarted"
	case "firewall.changed":
		return "the firewall was turned " + after
	case "firewall_rules.changed":
		return "the firewall's rules changed"
	case "virus.added", "virus.changed":
		return words(after, "was found in", subject)
	case "virus.removed":
		return words(before, "is no longer reported in", subject)
	case "agent.changed":
		noun = "warren"
	case "os.changed", "package.changed", "hardware.changed":
		noun = ""
	}
	if change == "changed" {
		return words(noun, subject, cmp.Or(before, "unknown"), "->", cmp.Or(after, "unknown"))
	}
	return words(noun, subject, "was", change)
}

// words joins those that are not empty.
func words(all ...string) string { return strings.Join(strings.Fields(strings.Join(all, " ")), " ") }

func pick[T any](first bool, a, b T) T {
	if first {
		return a
	}
	return b
}
