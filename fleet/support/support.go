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
	// noticePeriod is how long before the end of its support a release counts as Ending.
	noticePeriod = 365 * day
)

// builtInEnds has a line for each release, with its key and the last day of its support.
//
//go:embed ends.txt
var builtInEnds string

// Release is one release of an operating system.
type Release struct {
	// Name is the display name, such as "Debian 12" or "Windows 11 Pro 24H2".
	Name string
	// End is the start of the last day of support in UTC. It is zero where that day is unknown.
	End time.Time
}

// ReleaseOf returns the release of an operating system. system may be nil. importedEnd is the
// result of Table.End for the system; if it is 0, the built-in date applies.
func ReleaseOf(system *fleetv1.OperatingSystem, importedEnd int64) Release {
	name, keys := identifyRelease(system)
	if importedEnd != 0 {
		return Release{Name: name, End: time.UnixMilli(importedEnd).UTC()}
	}

	for _, key := range keys {
		if _, rest, found := strings.Cut(builtInEnds, "\n"+key+" "); found {
			end, _ := time.Parse(time.DateOnly, rest[:len(time.DateOnly)]) // a test parses every line
			return Release{Name: name, End: end}
		}
	}
	return Release{Name: name}
}

// ReleaseOfSummary returns the release of the operating system that a machine has reported.
func ReleaseOfSummary(s *fleetv1.DeviceSummary) Release {
	return ReleaseOf(s.GetInventory().GetOs(), s.GetImportedSupportEnd())
}

// State returns the release's state at a time.
func (r Release) State(now time.Time) string {
	switch remaining := r.End.Add(day).Sub(now); {
	case r.End.IsZero():
		return Unknown
	case remaining <= 0:
		return Ended
	case remaining <= noticePeriod:
		return Ending
	}
	return Supported
}

// Table maps the key of a release (see Key) to its imported end of support, in Unix milliseconds.
type Table map[string]int64

// End returns the imported end of a system's support, or 0 if the table lacks its release.
func (t Table) End(system *fleetv1.OperatingSystem) int64 {
	if len(t) == 0 {
		return 0
	}

	_, keys := identifyRelease(system)
	for _, key := range keys {
		if end := t[key]; end != 0 {
			return end
		}
	}
	return 0
}
