package runner

import (
	"testing"

	"warren/fleet/job"
)

func TestAPollerFilesAJobUnderTheCustomerOfItsDevices(t *testing.T) {
	customers := map[string]string{"a1": "ACME", "a2": "acme", "g": "globex"}
	plan := job.Plan{GroupsOf: func(device string) job.Machine { return job.Machine{Customer: customers[device]} }}
	for _, c := range [][3]string{{"a1", "a2", "acme"}, {"a1", "g", ""}, {"a1", "ours", ""}} {
		set := &orderSet{orders: map[string]*order{c[0]: nil, c[1]: nil}}
		if got := set.otherCustomer(plan); got != c[2] {
			t.Errorf("a job on %s and %s is filed under %q, want %q", c[0], c[1], got, c[2])
		}
	}
}
