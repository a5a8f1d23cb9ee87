package dispatch_test

import (
	"fmt"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/internal/testing/waittest"
)

// broker is the ID of the source that ann may read.
const broker = "00000000000000b0"

func sensors(n int, poller *machine) (out []*jobv1.Polled) {
	for i := range n {
		key := fmt.Sprintf("s%05d", i)
		out = append(out, &jobv1.Polled{Device: fleet.DeviceID(broker, key), Name: key + ".plant", Poller: poller.id[:]})
	}
	return out
}

// update is ann's job for these sensors, and without any a standing one.
func (m *mesh) update(terms *jobv1.Terms, listed ...*jobv1.Polled) *job.Job {
	var scope *jobv1.Scope
	if len(listed) == 0 {
		scope = &jobv1.Scope{Agentless: true, All: true}
	}
	terms.TimeoutSeconds = 26 * 3600
	d := m.draft(terms, scope)
	d.Work = &jobv1.Work{What: &jobv1.Work_Action{Action: &jobv1.Action{Name: job.SensorUpdate, Args: []string{"2"}}}}
	d.Targets = nil
	d.Polled = listed
	return m.store(d, "ann")
}

func TestThousandsOfSensorsTakeFewCalls(t *testing.T) {
	play(t, 1, func(m *mesh) {
		n := waittest.Rounds(2500, 10_000)
		j := m.update(&jobv1.Terms{}, sensors(n, m.machines[0])...)
		m.wait(10 * time.Second)
		m.want(j, fmt.Sprintf("DONE map[done:%d]", n))
		if calls := m.calls.Load(); calls > int64(n/job.MaxRuns+2) {
			t.Errorf("%d calls", calls)
		}
		got, err := m.ask("ann").Get(t.Context(), &jobv1.GetJobRequest{Job: j.ID.String(), Limit: 5})
		m.must(err)
		if len(got.GetResults()) != 5 || int(got.GetMore()) != n-5 || len(got.GetJobs()[0].GetSigned().GetPacked()) > 0 {
			t.Errorf("with a limit: %d results and %d more", len(got.GetResults()), got.GetMore())
		}
	})
}

func TestAListFollowsALargeJobThatHasEnded(t *testing.T) {
	play(t, 1, func(m *mesh) {
		listed := func(want string) {
			t.Helper()
			all, err := m.ask("ann").List(t.Context(), &jobv1.ListJobsRequest{})
			m.must(err)
			if fmt.Sprint(all.GetJobs()[0].GetProgress().GetCounts()) != want {
				t.Fatalf("%v, want %s", all.GetJobs()[0].GetProgress(), want)
			}
		}
		m.machines[0].takes = time.Minute
		m.update(&jobv1.Terms{}, sensors(1000, m.machines[0])...)
		m.wait(time.Second)
		m.machines[0].disconnect()
		m.wait(20 * time.Minute)
		listed("map[failed:1000]")
		m.machines[0].connect()
		m.wait(time.Minute)
		listed("map[done:1000]")
	})
}

func TestSleepersHoldUpNeitherCanaryNorRing(t *testing.T) {
	play(t, 1, func(m *mesh) {
		night := time.Now().Add(8 * time.Hour)
		m.machines[0].device = func(name string) (asleep, fails bool) {
			return (name == "s00000.plant" || name == "s00004.plant") && time.Now().Before(night), false
		}
		j := m.update(&jobv1.Terms{Rollout: &jobv1.Rollout{Canary: &jobv1.Amount{Count: 1}, Rings: []*jobv1.Amount{{Count: 10}}}}, sensors(20, m.machines[0])...)
		m.wait(time.Minute)
		m.want(j, "WAITING map[done:18 running:2]")
		m.wait(9 * time.Hour)
		m.want(j, "DONE map[done:20]")
	})
}

func TestAStoppedRollOutTakesItsSleepersBack(t *testing.T) {
	play(t, 1, func(m *mesh) {
		m.machines[0].device = func(name string) (asleep, fails bool) { return name < "s00002", true }
		j := m.update(&jobv1.Terms{Rollout: &jobv1.Rollout{Canary: &jobv1.Amount{Count: 1}}}, sensors(20, m.machines[0])...)
		m.wait(time.Minute)
		m.want(j, "STOPPED map[failed:1 skipped:19]")
		m.wantStarts(j, 1)
	})
}

func TestAStandingJobReachesEachSensorOnceWhoeverPolls(t *testing.T) {
	play(t, 2, func(m *mesh) {
		foreign := &jobv1.Polled{Device: fleet.DeviceID("00000000000000ff", "x"), Name: "x.other", Poller: m.machines[0].id[:]}
		m.with(func() { m.sensors = append(sensors(3, m.machines[0]), foreign) })
		j := m.update(&jobv1.Terms{})
		m.wait(time.Minute)
		m.want(j, "ACTIVE map[done:3]")

		// The first poller takes a fourth sensor, and is gone before anybody has heard of that.
		m.machines[0].with(func() { m.machines[0].lose = 1 })
		m.with(func() { m.sensors = sensors(4, m.machines[0]) })
		for m.machines[0].starts(j.ID) < 4 {
			m.wait(5 * time.Millisecond)
		}
		m.machines[0].disconnect()
		m.with(func() { m.sensors = sensors(6, m.machines[1]) })
		m.wait(time.Minute)
		m.wantStarts(j, 4, 2)
		m.machines[0].connect()
		m.wait(time.Minute)
		m.elect(m.controllers[1])
		m.wait(time.Hour)
		m.want(j, "ACTIVE map[done:6]")
		m.wantStarts(j, 4, 2)

		one, err := m.ask("ann").List(t.Context(), &jobv1.ListJobsRequest{Device: m.sensors[0].GetDevice()})
		m.must(err)
		if len(one.GetResults()) != 1 {
			t.Errorf("the jobs of a sensor: %v", one)
		}
	})
}

func TestAStandingJobForSensorsNeedsTheSecondSignature(t *testing.T) {
	play(t, 1, func(m *mesh) {
		m.admins = []string{"owner", "ann"}
		m.publishMembers()
		m.with(func() { m.sensors = sensors(2, m.machines[0]) })
		j := m.update(&jobv1.Terms{})
		m.wait(time.Minute)
		m.want(j, "NEEDS_APPROVAL map[queued:2]")
		m.approve(j)
		m.wait(time.Minute)
		m.want(j, "ACTIVE map[done:2]")
	})
}

func TestARemediationGoesToTheSensorOfTheAlert(t *testing.T) {
	play(t, 2, func(m *mesh) {
		m.with(func() { m.sensors = sensors(3, m.machines[0]) })
		j := m.update(&jobv1.Terms{Trigger: &jobv1.Trigger{Alert: "SensorDrift", Limit: 1, PeriodSeconds: 60}})
		fire := func() {
			m.with(func() {
				m.alerts = []*fleetv1.Alert{{Id: "a1", Name: "SensorDrift", State: "firing", Node: m.sensors[1].GetDevice(), Since: time.Now().UnixMilli()}}
			})
			m.wait(time.Hour)
		}
		fire()
		m.wantStarts(j, 1, 0)
		m.with(func() { m.sensors = sensors(3, m.machines[1]) })
		m.wait(time.Minute)
		fire()
		m.wantStarts(j, 1, 1)
		m.want(j, "ACTIVE map[done:1]")
	})
}

func TestOneCallCancelsAllSensorsOfAPoller(t *testing.T) {
	play(t, 1, func(m *mesh) {
		m.machines[0].takes = time.Hour
		j := m.update(&jobv1.Terms{}, sensors(50, m.machines[0])...)
		m.wait(time.Minute)
		m.cancel(j)
		m.wait(time.Minute)
		m.want(j, "CANCELLED map[cancelled:50]")
		if calls := m.calls.Load(); calls != 2 {
			t.Errorf("%d calls", calls)
		}
	})
}
