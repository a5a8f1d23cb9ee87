package dispatch

import (
	"slices"

	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/mesh/identity"
)

// hasLeft tells that a member no longer belongs to the customer for whom the job lists it.
func (h *held) hasLeft(m *machine) bool {
	return m.runsJobs && !job.Belongs(m.Customer, h.customers[m.ID])
}

// customerOf returns the customer that the job has named, or else the machine's customer at the
// time. Lasting jobs and earlier versions go by the time of the run e, and others by the signature's.
func (r *reading) customerOf(v *seen, m *machine, e *results.Entry) string {
	if code := v.customers[m.ID]; code != "" {
		return code
	}
	at := v.GetCreated()
	switch lasting := job.Lasting(v.Manifest); {
	case e != nil && (lasting || e.Version != v.GetVersion()):
		at = e.Time
	case lasting:
		at = r.now.UnixMilli()
	}
	return fleet.CustomerAt(r.world.roster.Machine(m.hex), at)
}

// customersOf returns the sorted codes of the customers that a job's scope names, or whose
// machines are among its targets. It leaves out the customers that the reader may not be shown.
func (r *reading) customersOf(v *seen, targets []*machine) []string {
	labels := map[string]bool{}
	for _, label := range v.GetScope().GetCustomers() {
		labels[label] = true
	}
	add := func(m *machine, e *results.Entry) {
		if (v.own || r.scope.Has(m.hex)) && !r.hides(v, m, e) {
			labels[r.customerOf(v, m, e)] = true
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
	for label := range labels {
		if label != "" && r.scope.HasCustomer(label) {
			codes = append(codes, identity.CustomerCode(label))
		}
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}

// isFor tells whether a job has a machine of a customer, or a scope that names them. Where one
// device is asked for, no other machine counts. Every job is for the empty code, and none for a
// customer that the reader may not be shown.
func (r *reading) isFor(v *seen, code string) bool {
	if code == "" {
		return true
	}
	if r.device.IsZero() {
		return slices.Contains(v.GetProgress().GetCustomers(), identity.CustomerCode(code))
	}
	named := slices.ContainsFunc(v.GetScope().GetCustomers(), func(label string) bool { return identity.SameCustomer(label, code) })
	return r.scope.HasCustomer(code) && (named || len(r.rowsFor(v, r.history(v), code)) > 0)
}

// rowsFor keeps the rows that are about the customer with a code, or all for the empty code.
func (r *reading) rowsFor(v *seen, rows []row, code string) []row {
	return slices.DeleteFunc(slices.Clone(rows), func(one row) bool {
		return !job.Belongs(r.customerOf(v, one.machine, one.entry), code)
	})
}
