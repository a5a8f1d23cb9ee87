package dispatch

import (
	"slices"

	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/mesh/identity"
)

// This file works out which customers a job is for, so that the technician who lists jobs (the
// reader) can see and filter by them. Machines can move between customers, so the answer depends on
// a time. A machine names its customer by a label, whose canonical form is the customer's code. A
// lasting job never finishes by itself, and a row is a job's state on one machine.

// hasLeftCustomer reports whether a member no longer belongs to the customer for whom the job lists
// it. A machine that runs no jobs has no signed customer to compare.
func (j *storedJob) hasLeftCustomer(m *machine) bool {
	return m.runsJobs && !job.Belongs(m.Customer, j.customers[m.ID])
}

// customerOf returns the customer for whom the job lists machine m, or else the customer that m had
// at the relevant time. For lasting jobs and earlier versions that is the time of the run e, and
// for other jobs the time of the signature.
func (q *query) customerOf(v *jobView, m *machine, e *results.Entry) string {
	if code := v.customers[m.ID]; code != "" {
		return code
	}

	at := v.signedFor(m)
	switch lasting := job.Lasting(v.Manifest); {
	case e != nil && (lasting || e.Version != v.GetVersion()):
		at = e.Time
	case lasting:
		at = q.now.UnixMilli()
	}
	return fleet.CustomerAt(q.mesh.roster.Machine(m.textID), at)
}

// customersOf returns the sorted codes of the customers that a job's scope names, or whose
// machines are among its targets. It leaves out the customers that the reader may not be shown.
func (q *query) customersOf(v *jobView, targets []*machine) []string {
	customerLabels := map[string]bool{}
	for _, label := range v.GetScope().GetCustomers() {
		customerLabels[label] = true
	}

	add := func(m *machine, e *results.Entry) {
		if (v.isOwner || q.reader.Has(m.textID)) && !q.isHidden(v, m, e) {
			customerLabels[q.customerOf(v, m, e)] = true
		}
	}
	hasRow := make(map[identity.NodeID]bool, len(v.rows))
	for _, one := range v.rows {
		hasRow[one.ID] = true
		add(one.machine, one.entry)
	}
	for _, m := range targets {
		if !hasRow[m.ID] { // as in a remediation that has not run there yet
			add(m, nil)
		}
	}

	var codes []string
	for label := range customerLabels {
		if label != "" && q.reader.HasCustomer(label) {
			codes = append(codes, identity.CustomerCode(label))
		}
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}

// isForCustomer reports whether a job has a machine of the customer with the given code, or a scope
// that names this customer. If the query is for one device, no other machine counts. The empty code
// matches every job, and a customer that the reader may not see matches none.
func (q *query) isForCustomer(v *jobView, code string) bool {
	if code == "" {
		return true
	}
	if q.device.IsZero() {
		return slices.Contains(v.GetProgress().GetCustomers(), identity.CustomerCode(code))
	}

	// The query is for one device: either the scope names the customer, or the device has a run for
	// them.
	named := slices.ContainsFunc(v.GetScope().GetCustomers(), func(label string) bool { return identity.SameCustomer(label, code) })
	return q.reader.HasCustomer(code) && (named || len(q.rowsForCustomer(v, q.deviceHistory(v), code)) > 0)
}

// rowsForCustomer returns the rows of the customer with the given code, or all rows if it is empty.
func (q *query) rowsForCustomer(v *jobView, rows []row, code string) []row {
	return slices.DeleteFunc(slices.Clone(rows), func(one row) bool {
		return !job.Belongs(q.customerOf(v, one.machine, one.entry), code)
	})
}
