package dispatch_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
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

// shareOut gives the first machines to the customers with the codes, and lets bob see only acme.
func (m *mesh) shareOut(codes ...string) {
	for i, code := range codes {
		m.machines[i].with(func() { m.machines[i].customer = code })
	}
	m.with(func() { m.bobsCustomer = "acme" })
	m.publishRoster()
}

func TestAHiddenNamesakeIsKnownOnlyByTheReadersMachines(t *testing.T) {
	play(t, 3, func(m *mesh) {
		m.shareOut("acme", "acme", "bolt")
		create := func(name string, targets ...*machine) *job.Job {
			return m.create(&jobv1.Terms{Name: name, Trigger: &jobv1.Trigger{Alert: "DiskFull", Limit: 1, PeriodSeconds: 3600}}, nil, targets...)
		}
		create("shared", m.machines[0], m.machines[2])
		create("theirs", m.machines[2])
		create("shown", m.machines[0])
		m.cancel(create("ended", m.machines...))
		m.wait(time.Minute)

		for name, want := range map[string][]string{"shared": {m.machines[0].id.String()}, "theirs": nil, "shown": nil, "ended": nil} {
			list, err := m.ask("bob").List(t.Context(), &jobv1.ListJobsRequest{NamesakesOf: name})
			m.must(err)
			if got := list.GetHiddenNamesakeOn(); !slices.Equal(got, want) {
				t.Errorf("a hidden job named %s is on %v, want %v", name, got, want)
			}
		}
	})
}

func TestADirectJobIsNotDoneWhileAMachineHasNotReported(t *testing.T) {
	play(t, 2, func(m *mesh) {
		m.shareOut("acme", "acme")
		d := m.draft(nil, nil)
		d.Manifest.Direct = true
		j, err := d.Sign(keyOf("owner"))
		m.must(err)
		one := m.machines[0]
		one.with(func() {
			one.report(&run{Result: &jobv1.Result{Job: j.ID.String(), Version: 1, Manifest: j.Signed.GetManifest()}}, jobv1.State_STATE_DONE)
		})
		m.wait(time.Minute)

		for _, who := range []string{"ann", "bob"} {
			got, err := m.ask(who).Get(t.Context(), &jobv1.GetJobRequest{Job: j.ID.String()})
			m.must(err)
			if p := got.GetJobs()[0].GetProgress(); p.GetState() != jobv1.JobState_JOB_STATE_FAILED || !strings.Contains(p.GetReason(), "not all of its machines have reported") {
				t.Errorf("%s sees %v", who, p)
			}
		}
	})
}
