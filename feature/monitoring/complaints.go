package monitoring

import (
	"warren/fleet"
	"warren/fleet/series"
)

// withComplaints is an outbox for readings, to which it adds what failing checks say.
type withComplaints struct {
	box    fleet.Outbox
	checks Jobs
}

// Put implements fleet.Outbox.
func (w withComplaints) Put(lane fleet.Lane, reading []byte) error {
	return w.box.Put(lane, series.AppendComplaints(reading, w.checks.Complaints()))
}
