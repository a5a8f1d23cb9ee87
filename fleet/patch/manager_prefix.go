package patch

import (
	"slices"
	"strings"
)

// hasManagerPrefix reports whether a package is written as choco:NAME or winget:ID.
func hasManagerPrefix(p packageSpec) bool {
	return strings.HasPrefix(p.name, chocoPrefix) || strings.HasPrefix(p.name, wingetPrefix)
}

// leaveOutPrograms drops the Windows programs from a request with the option "programs", for a
// machine that does not run Windows. It reports whether anything is left to do.
func (r *run) leaveOutPrograms() (hasWork bool) {
	r.printLine("This machine does not run Windows, so it has no programs of winget or Chocolatey.")
	if len(r.request.packages) == 0 {
		return true
	}

	// If no package remains, the run must end, since an empty list would mean all updates.
	r.request.packages = slices.DeleteFunc(r.request.packages, hasManagerPrefix)
	return len(r.request.packages) > 0
}
