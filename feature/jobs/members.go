package jobs

import (
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/fleet/job"
)

// activeMembers returns the technicians who have access at the time now, without service accounts,
// and the machines that can run jobs. The list of machines is built on first use, because a machine
// that checks a job for itself does not need it.
func activeMembers(log *trust.Log, now time.Time) job.Members {
	members := job.Members{Mesh: log.Mesh()}
	for _, t := range log.Technicians() {
		if policy.Admits(log, t, now) && !t.ServiceAccount {
			members.Technicians = append(members.Technicians, job.Technician{Key: t.Key, Name: t.Name, Node: t.Node, Admin: t.Admin})
		}
	}

	devices := sync.OnceValue(func() []policy.Device {
		inForce, _ := policy.Members(log, now)
		return inForce.Devices
	})
	members.Machines = func(yield func(job.Machine) bool) {
		for _, d := range devices() {
			// WireGuard clients, unconfirmed machines and private (BYOD) machines run no jobs.
			runsJobs := d.Client == nil && !d.Unconfirmed && d.Ownership != warrenv1.Ownership_OWNERSHIP_BYOD
			if runsJobs && !yield(job.Machine{ID: d.ID, Tags: d.Tags, Site: d.Site, Customer: d.Customer, Approver: d.Approver}) {
				return
			}
		}
	}
	return members
}
