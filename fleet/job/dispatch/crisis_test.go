package dispatch_test

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	crisisv1 "warren/api/warren/crisis/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
)

// declare makes a crisis of that length the only one, and lets a minute pass.
func (m *mesh) declare(customer string, length time.Duration, essential ...*job.Job) {
	d := &crisisv1.Declaration{Until: time.Now().Add(length).UnixMilli(), Essential: map[string]int64{}}
	for _, j := range essential {
		d.Essential[j.ID.String()] = d.GetUntil()
	}
	body, err := proto.Marshal(d)
	m.must(err)
	m.with(func() { m.crises = []*fleetv1.Document{{Kind: fleet.CrisisDocument, Customer: customer, Body: body}} })
	m.publishRoster()
	m.wait(time.Minute)
}

func (m *mesh) endCrisis() {
	m.with(func() { m.crises = nil })
	m.publishRoster()
	m.wait(time.Minute)
}

func (m *mesh) wantReason(j *job.Job, want string) {
	m.t.Helper()
	if got := m.get(j).GetJobs()[0].GetProgress().GetReason(); got != want {
		m.t.Fatalf("the reason is %q, want %q", got, want)
	}
}

const notEssential = "a crisis holds it back, because it is not essential"

func TestACrisisHoldsBackWhatIsNotEssential(t *testing.T) {
	play(t, 2, func(m *mesh) {
		m.declare("*", 2*time.Hour)
		usual, urgent := m.create(canary(), nil), m.create(nil, nil)
		check := m.create(&jobv1.Terms{Name: "disk", Check: &jobv1.Check{EverySeconds: 60}}, nil)
		m.wait(20 * time.Minute)
		m.want(usual, "WAITING map[queued:2]")
		m.wantReason(usual, notEssential)
		m.wantStarts(urgent, 0, 0)
		m.want(check, "ACTIVE map[scheduled:2]")

		m.declare("*", time.Hour, urgent)
		m.want(urgent, "DONE map[done:2]")
		m.elect(m.controllers[1])
		m.wait(20 * time.Minute)
		m.wantStarts(usual, 0, 0)
		m.endCrisis()
		m.want(usual, "DONE map[done:2]")
	})
}

func TestACustomersCrisisHoldsBackTheirMachinesAlone(t *testing.T) {
	play(t, 3, func(m *mesh) {
		m.machines[0].with(func() { m.machines[0].customer = "Acme" })
		m.machines[1].with(func() { m.machines[1].customer = "globex" })
		m.declare("acme", 2*time.Hour)
		j, forbidden := m.create(canary(), nil), m.store(m.draft(nil, nil), "bob")
		m.wait(20 * time.Minute)
		m.wantStarts(j, 0, 1, 1)
		m.want(j, "WAITING map[done:2 queued:1]")
		m.want(forbidden, "FAILED map[denied:3]")
		m.endCrisis()
		m.want(j, "DONE map[done:3]")
	})
}

func TestACrisisLetsARunFinishAndStartsNoFurther(t *testing.T) {
	play(t, 2, func(m *mesh) {
		m.machines[0].with(func() { m.machines[0].takes = 10 * time.Minute })
		j := m.create(canary(), nil)
		m.wait(time.Minute)
		m.declare("*", 2*time.Hour)
		m.wait(20 * time.Minute)
		m.want(j, "WAITING map[done:1 queued:1]")
	})
}

func TestACrisisTakesBackWhatMachinesWouldStartByThemselves(t *testing.T) {
	play(t, 1, func(m *mesh) {
		j, one := m.create(daily(), nil), m.machines[0]
		m.wait(time.Minute)
		m.declare("*", 2*time.Hour)
		calls := m.calls.Load()
		m.wait(20 * time.Minute)
		if one.signatures(j.ID) > 0 || m.calls.Load() != calls {
			t.Errorf("after %d more calls, that the machine has the job is %t", m.calls.Load()-calls, one.signatures(j.ID) > 0)
		}
		m.want(j, "WAITING map[queued:1]")
		m.endCrisis()
		m.want(j, "ACTIVE map[scheduled:1]")
	})
}

func TestAHeldJobSaysThatItWillExpireAndDoes(t *testing.T) {
	play(t, 1, func(m *mesh) {
		m.declare("*", 48*time.Hour)
		d := m.draft(nil, nil)
		d.Manifest.Expires = time.Now().Add(10 * time.Minute).UnixMilli()
		j := m.store(d, "ann")
		m.wait(time.Minute)
		m.wantReason(j, notEssential+"; it expires before the crisis ends")
		m.wait(10 * time.Minute)
		m.endCrisis()
		m.want(j, "EXPIRED map[skipped:1]")
		m.wantStarts(j, 0)
	})
}

func TestAProbationIsNotTakenForSilence(t *testing.T) {
	play(t, 1, func(m *mesh) {
		m.machines[0].with(func() { m.machines[0].takes = 9 * time.Minute })
		d := m.draft(&jobv1.Terms{TimeoutSeconds: 10, Rollout: &jobv1.Rollout{StopAt: &jobv1.Amount{Count: 1}}}, nil)
		d.Work.Undo = &jobv1.Undo{Script: &jobv1.Script{Text: []byte("true")}, AfterSeconds: 600}
		j := m.store(d, "ann")
		m.wait(8 * time.Minute)
		m.want(j, "RUNNING map[running:1]")
	})
}
