package dispatch_test

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
)

// reboot is ann's job for so many servers that the first machine polls, and for machines.
func (m *mesh) reboot(servers int, terms *jobv1.Terms, machines ...*machine) *job.Job {
	d := m.draft(terms, nil, machines...)
	d.Work, d.Targets = &jobv1.Work{What: &jobv1.Work_Action{Action: &jobv1.Action{Name: "power.reboot"}}}, d.Targets[:len(machines)]
	for i := range servers {
		d.Polled = append(d.Polled, &jobv1.Polled{Device: fleet.DeviceID(fmt.Sprintf("%016x", i), ""), Name: fmt.Sprint("srv", i), Poller: m.machines[0].id[:]})
	}
	return m.store(d, "ann")
}

func TestAPollerGoesAfterItsDevices(t *testing.T) {
	play(t, 2, func(m *mesh) {
		m.machines[0].takes = time.Minute
		j := m.reboot(2, nil, m.machines...)
		m.wait(30 * time.Second)
		m.want(j, "RUNNING map[done:1 queued:1 running:2]")
		m.wait(3 * time.Minute)
		m.want(j, "DONE map[done:4]")
		m.wantStarts(j, 3, 1)

		device := j.Polled[j.Targets[1]].GetDevice()
		listed, err := m.ask("owner").List(t.Context(), &jobv1.ListJobsRequest{Device: device})
		m.must(err)
		if r := listed.GetResults(); len(r) != 1 || r[0].GetNode() != device || r[0].GetDevice() != "srv1" {
			t.Errorf("the jobs of srv1: %v", r)
		}
		// bob reads every machine, and no source.
		got, err := m.ask("bob").Get(t.Context(), &jobv1.GetJobRequest{Job: j.ID.String()})
		m.must(err)
		if len(got.GetResults()) != 2 {
			t.Errorf("bob sees %v", got.GetResults())
		}
	})
}

func TestDevicesNeedApprovalAndGoInRings(t *testing.T) {
	play(t, 2, func(m *mesh) {
		m.admins, m.machines[0].fails = []string{"owner", "ann"}, true
		m.publishMembers()
		j := m.reboot(11, &jobv1.Terms{Rollout: &jobv1.Rollout{Canary: &jobv1.Amount{Count: 1}}})
		m.wait(time.Minute)
		m.want(j, "NEEDS_APPROVAL map[queued:11]")
		m.approve(j)
		m.wait(time.Minute)
		m.want(j, "STOPPED map[failed:1 skipped:10]")
		m.wantStarts(j, 1, 0)
	})
}

func TestOnlyTheNamedPollerActsAndReports(t *testing.T) {
	play(t, 2, func(m *mesh) {
		m.machines[0].disconnect()
		j := m.reboot(1, &jobv1.Terms{Schedule: &jobv1.Schedule{WhenOnline: true}})
		claim, err := proto.Marshal(&jobv1.Result{Job: j.ID.String(), Version: 1, State: jobv1.State_STATE_DONE, Polled: j.Polled[j.Targets[0]]})
		m.must(err)
		other := m.machines[1]
		other.with(func() { other.outbox = append(other.outbox, &fleetv1.Entry{Sequence: 1, Body: claim}) })
		other.poke()
		m.wait(time.Hour)
		m.want(j, "WAITING map[queued:1]")
		m.machines[0].connect()
		m.wait(time.Minute)
		m.want(j, "DONE map[done:1]")
		m.wantStarts(j, 1, 0)
	})
}
