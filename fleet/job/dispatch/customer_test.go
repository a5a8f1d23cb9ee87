package dispatch_test

import (
	"fmt"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/mesh/identity"
)

// confine lets a reader see only the customer with a code.
func (m *mesh) confine(reader *fleetv1.Reader, code string) {
	reader.All = false
	reader.Confined = true
	reader.Customers = []string{code}
	for _, one := range m.machines {
		if identity.SameCustomer(one.customer, code) {
			reader.Machines = append(reader.Machines, one.id.String())
		}
	}
}

func TestListNamesCustomersAndIsLimitedToOne(t *testing.T) {
	play(t, 3, func(m *mesh) {
		acme, globex := m.machines[0], m.machines[1]
		acme.with(func() { acme.customer = "ACME" })
		globex.with(func() { globex.customer = "globex" })
		m.with(func() { m.bobsCustomer = "acme" })
		m.publishRoster()
		create := func(terms *jobv1.Terms, scope *jobv1.Scope, targets ...*machine) {
			m.create(terms, scope, targets...)
			m.wait(time.Minute)
		}
		// No alert starts this remediation, so it has no results.
		create(&jobv1.Terms{Trigger: &jobv1.Trigger{Alert: "DiskFull", Limit: 1, PeriodSeconds: 3600}}, nil, acme)
		create(&jobv1.Terms{}, nil, m.machines...)
		create(&jobv1.Terms{}, &jobv1.Scope{Customers: []string{"Initech"}})
		create(&jobv1.Terms{}, nil, globex)
		create(&jobv1.Terms{}, nil, m.machines[2])

		for _, c := range []struct {
			reader, customer string
			limit            uint32
			want             string
		}{
			{"owner", "", 0, "[[] [globex] [initech] [acme globex] [acme]]"},
			{"owner", "acme", 0, "[[acme globex] [acme]]"},
			{"owner", "acme", 1, "[[acme globex]]"},
			{"owner", "initech", 0, "[[initech]]"},
			{"bob", "", 0, "[[acme] [acme]]"},
			{"bob", "globex", 0, "[]"},
		} {
			list, err := m.ask(c.reader).List(t.Context(), &jobv1.ListJobsRequest{Customer: c.customer, Limit: c.limit})
			m.must(err)
			var got [][]string
			for _, j := range list.GetJobs() {
				got = append(got, j.GetProgress().GetCustomers())
			}
			if fmt.Sprint(got) != c.want || !list.GetWithCustomers() {
				t.Errorf("%s asks for %q with the limit %d, and gets %v, want %s", c.reader, c.customer, c.limit, got, c.want)
			}
		}
	})
}
