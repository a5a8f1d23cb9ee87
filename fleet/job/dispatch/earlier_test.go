package dispatch_test

import (
	"fmt"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
)

func TestARecurringJobShowsItsPastRuns(t *testing.T) {
	play(t, 2, func(m *mesh) {
		failing := m.machines[0]
		failing.with(func() { failing.fails = true })
		terms := &jobv1.Terms{Schedule: &jobv1.Schedule{Every: "@hourly"}, Rollout: &jobv1.Rollout{Parallel: 2}}
		j := m.create(terms, nil)
		m.wait(150 * time.Minute)
		failing.with(func() { failing.fails = false })
		m.wait(time.Hour)
		m.want(j, "ACTIVE map[done:2]")

		got, err := m.ask("ann").Get(t.Context(), &jobv1.GetJobRequest{Job: j.ID.String(), PastRuns: true})
		m.must(err)
		runs := got.GetPastRuns()
		if len(runs) != 2 || runs[0].GetRun() <= runs[1].GetRun() || fmt.Sprint(runs[0].GetCounts(), len(runs[0].GetNotDone())) != "map[done:1 failed:1] 1" {
			t.Fatalf("the past runs are %v", runs)
		}

		got, err = m.ask("ann").Get(t.Context(), &jobv1.GetJobRequest{Job: j.ID.String(), Version: 1, Run: runs[1].GetRun()})
		m.must(err)
		if results := got.GetResults(); len(results) != 2 || results[0].GetState() != jobv1.State_STATE_FAILED || results[0].GetRun() != runs[1].GetRun() {
			t.Errorf("the oldest run has %v", results)
		}
	})
}

func TestAKeptMachineStaysDoneWithoutItsResult(t *testing.T) {
	play(t, 2, func(m *mesh) {
		lost, err := m.draft(nil, nil).Sign(keyOf("ann")) // as after a restore, it has no results
		m.must(err)
		retry := m.draft(nil, nil, m.machines[0])
		retry.Manifest.Nonce = lost.GetNonce()
		retry.Manifest.Version = 2
		retry.Continues = lost
		j := m.store(retry, "ann")
		m.wait(time.Minute)
		m.want(j, "DONE map[done:2]")
	})
}
