package patch

import (
	"slices"
	"strings"
)

// namesManager reports whether a package is written as choco:NAME or winget:ID.
func namesManager(p spec) bool {
	return strings.HasPrefix(p.name, chocoPrefix) || strings.HasPrefix(p.name, wingetPrefix)
}

// leaveOutPrograms prepares a run with the option programs on a machine that does not run Windows.
// It reports whether anything is left to do.
func (r *run) leaveOutPrograms() (hasWork bool) {
	r.say("This machine does not run Windows, so it has no programs of winget or Chocolatey.")
	if len(r.request.packages) == 0 {
		return true
	}

	// An empty list would mean all updates.
	r.request.packages = slices.DeleteFunc(r.request.packages, namesManager)
	return len(r.request.packages) > 0
}
