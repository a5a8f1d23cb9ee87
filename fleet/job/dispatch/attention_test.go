package dispatch_test

import (
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job/results"
)

func TestARecurringJobNeedsAttentionAfterASuccessToo(t *testing.T) {
	play(t, 2, func(m *mesh) {
		failing, well := m.machines[0], m.machines[1]
		failing.with(func() { failing.fails = true })
		began := time.Now()
		j := m.create(&jobv1.Terms{Schedule: &jobv1.Schedule{Every: "@hourly"}, Rollout: &jobv1.Rollout{Parallel: 2}}, nil)
		m.wait(150 * time.Minute)
		failing.with(func() { failing.fails = false })
		mended := time.Now()
		isListed := func(since time.Time, device string) bool {
			list, err := m.ask("owner").List(t.Context(), &jobv1.ListJobsRequest{AttentionSince: since.UnixMilli(), Device: device})
			m.must(err)
			return len(list.GetJobs()) == 1 && list.GetJobs()[0].GetProgress().GetFailedEarlier()
		}

		for _, successes := range []int{1, results.MaxRuns} {
			m.wait(time.Duration(successes) * time.Hour)
			m.want(j, "ACTIVE map[done:2]")
			if !isListed(began, "") || !isListed(began, failing.id.String()) {
				t.Errorf("%d successes hide the failures", successes)
			}
		}
		if isListed(mended, "") || isListed(began, well.id.String()) {
			t.Error("the failures count for a later time, or for another machine")
		}
	})
}

func TestListFiltersForAttentionBeforeItsLimit(t *testing.T) {
	play(t, 2, func(m *mesh) {
		for i, code := range []string{"acme", "bolt"} {
			m.machines[i].with(func() { m.machines[i].customer = code })
		}
		m.publishRoster()
		m.machines[1].disconnect()
		began := time.Now()
		failed := m.create(nil, nil)
		m.wait(time.Minute)
		m.create(nil, nil, m.machines[0])
		m.wait(time.Minute)
		m.want(failed, "FAILED map[done:1 offline:1]")

		for _, c := range []struct {
			since    time.Time
			customer string
			want     int
		}{{began, "", 1}, {began, "bolt", 1}, {began, "acme", 0}, {began.AddDate(0, 1, 0), "", 0}} {
			list, err := m.ask("owner").List(t.Context(), &jobv1.ListJobsRequest{AttentionSince: c.since.UnixMilli(), Customer: c.customer, Limit: 1})
			m.must(err)
			if len(list.GetJobs()) != c.want {
				t.Fatalf("since %v, %q has %d jobs, want %d", c.since, c.customer, len(list.GetJobs()), c.want)
			}
			for _, j := range list.GetJobs() {
				if state := j.GetProgress().GetState(); state != jobv1.JobState_JOB_STATE_FAILED {
					t.Errorf("a job is listed that is %v", state)
				}
			}
		}
	})
}
