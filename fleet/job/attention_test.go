package job_test

import (
	"testing"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

func TestNeedsAttention(t *testing.T) {
	const (
		before = 100
		since  = 200
		after  = 300
	)
	const failed, active = jobv1.JobState_JOB_STATE_FAILED, jobv1.JobState_JOB_STATE_ACTIVE
	oneFailure := map[string]uint32{"done": 9, "failed": 1}

	for name, c := range map[string]struct {
		job  *jobv1.Job
		want bool
	}{
		"waits for approval":            {&jobv1.Job{State: jobv1.JobState_JOB_STATE_NEEDS_APPROVAL, Created: before, Expires: after}, true},
		"done":                          {&jobv1.Job{State: jobv1.JobState_JOB_STATE_DONE, Created: after}, false},
		"direct, failed lately":         {&jobv1.Job{State: failed, Direct: true, Created: after, Expires: after}, true},
		"direct, failed long ago":       {&jobv1.Job{State: failed, Direct: true, Created: before, Expires: after}, false},
		"signed long ago, due lately":   {&jobv1.Job{State: failed, Created: before, Expires: after}, true},
		"stopped and expired long ago":  {&jobv1.Job{State: jobv1.JobState_JOB_STATE_STOPPED, Created: before, Expires: before}, false},
		"recurring, its last run fails": {&jobv1.Job{State: active, Created: before, Counts: oneFailure}, true},
		"recurring, refused":            {&jobv1.Job{State: active, Created: before, Counts: map[string]uint32{"denied": 3}}, true},
		"recurring and well":            {&jobv1.Job{State: active, Created: before, Counts: map[string]uint32{"done": 10}}, false},
		"cancelled after a failure":     {&jobv1.Job{State: jobv1.JobState_JOB_STATE_CANCELLED, Created: after, Counts: oneFailure}, false},
	} {
		if got := job.NeedsAttention(c.job, c.job, since); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
