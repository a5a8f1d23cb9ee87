package results_test

import (
	"testing"

	"warren/fleet/job/results"
)

func TestRunsOfAClockThatWasAheadDoNotStayTheNewest(t *testing.T) {
	b := open(t)
	for run := range uint64(results.MaxRuns) {
		b.deliver(web, result(standing, 1_000_000+run, done, 0))
	}
	b.deliver(web, result(standing, 7, running, 0))

	for range 2 {
		if run := b.newest(standing, web).GetRun(); run != 7 {
			t.Errorf("the newest run is %d", run)
		}
		b.reopen()
	}
}
