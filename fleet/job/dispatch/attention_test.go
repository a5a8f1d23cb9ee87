package dispatch_test

import (
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
)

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
