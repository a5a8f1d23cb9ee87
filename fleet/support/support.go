package support

import (
	_ "embed"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// The states of a release.
const (
	Supported = "supported"
	// Ending is the state in the last year of support.
	Ending  = "ending"
	Ended   = "ended"
	Unknown = "unknown"
)

const (
	day = 24 * time.Hour
	// notice is how long before its end a release counts as Ending.
	notice = 365 * day
)

// builtIn has a line for each release, with its key and the last day of its support.
//
//go:embed ends.txt
var builtIn string

// Release is one release of an operating system.
type Release struct {
	// Name is for people: "Debian 12", "Windows 11 Pro 24H2".
	Name string
	// End is the start of the last day of support in UTC. It is zero where that day is unknown.
	End time.Time
}

// Of returns the release of a system, which may be nil. importedEnd is what Table.End gives for it.
func Of(system *fleetv1.OperatingSystem, importedEnd int64) Release {
	name, keys := identify(system)
	if importedEnd != 0 {
		return Release{Name: name, End: time.UnixMilli(importedEnd).UTC()}
	}

	for _, key := range keys {
		if _, rest, found := strings.Cut(builtIn, "\n"+key+" "); found {
			end, _ := time.Parse(time.DateOnly, rest[:len(time.DateOnly)]) // a test parses every line
			return Release{Name: name, End: end}
		}
	}
	return Release{Name: name}
}

// OfSummary returns the release of the system that a machine has reported.
func OfSummary(s *fleetv1.DeviceSummary) Release {
	return Of(s.GetInventory().GetOs(), s.GetImportedSupportEnd())
}

// State returns the release's state at a time.
func (r Release) State(now time.Time) string {
	switch left := r.End.Add(day).Sub(now); {
	case r.End.IsZero():
		return Unknown
	case left <= 0:
		return Ended
	case left <= notice:
		return Ending
	}
	return Supported
}

// Table holds imported ends of support in Unix milliseconds, by the keys that Key makes.
type Table map[string]int64

// End returns the imported end of a system's support, or 0 if the table lacks its release.
func (t Table) End(system *fleetv1.OperatingSystem) int64 {
	if len(t) == 0 {
		return 0
	}

	_, keys := identify(system)
	for _, key := range keys {
		if end := t[key]; end != 0 {
			return end
		}
	}
	return 0
}
