package monitoring

import (
	"warren/fleet"
	"warren/fleet/series"
)

// checkMessageOutbox wraps the outbox for readings. It appends to each reading the messages
// ("complaints") of this machine's failing checks.
type checkMessageOutbox struct {
	outbox fleet.Outbox
	jobs   Jobs
}

// Put implements fleet.Outbox.
func (o checkMessageOutbox) Put(lane fleet.Lane, reading []byte) error {
	return o.outbox.Put(lane, series.AppendComplaints(reading, o.jobs.Complaints()))
}
