package inventory

import (
	"os"
	"testing"

	"warren/fleet/series"
)

func TestVirusProtectionIsOnOnlyWhileTheDaemonRuns(t *testing.T) {
	f := newFakeMachine(t)
	f.programs["clamscan"] = "true"
	f.start()
	f.expectSeries(series.VirusProtection, things{"": 0})

	f.write(clamSocket, "")
	f.after(checkInterval)
	f.expectSeries(series.VirusProtection, things{"": 1})

	delete(f.programs, "clamscan")
	check(t, os.Remove(f.fullPath(clamSocket)))
	f.after(checkInterval)
	f.expectSeries(series.VirusProtection, things{"": 0})
}
