package dispatch_test

import (
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// rollBack gives the machine a self-timed job back that it has had.
func (m *machine) rollBack(j *job.Job) {
	m.with(func() {
		m.standing[j.ID] = 1
		clear(m.cancelled)
		clear(m.endedBy)
	})
}

// runByItself reports a run of a self-timed job.
func (m *machine) runByItself(j *job.Job) {
	r := &run{Result: &jobv1.Result{Job: j.ID.String(), Version: j.GetVersion(), Run: job.Minute(time.Now())}}
	m.with(func() { m.report(r, jobv1.State_STATE_DONE) })
}

// wantGone checks that no machine that is online has the job, and that the leader then rests.
func (m *mesh) wantGone(j *job.Job) {
	m.t.Helper()
	m.wait(time.Minute)
	for _, one := range m.machines {
		if one.listed().GetPresence() == fleetv1.Presence_PRESENCE_ONLINE && one.signatures(j.ID) > 0 {
			m.t.Errorf("%s still has the job", one.name)
		}
	}

	calls := m.calls.Load()
	m.wait(time.Hour)
	if n := m.calls.Load() - calls; n > 0 {
		m.t.Errorf("%d calls in an idle hour", n)
	}
}

func TestRolledBackMachineLosesACancelledJob(t *testing.T) {
	events := map[string]func(*mesh, *machine, *job.Job){
		"reconnect":    func(_ *mesh, one *machine, _ *job.Job) { one.connect() },
		"election":     func(m *mesh, _ *machine, _ *job.Job) { m.elect(m.controllers[1]) },
		"run":          func(_ *mesh, one *machine, j *job.Job) { one.runByItself(j) },
		"cancel again": func(m *mesh, _ *machine, j *job.Job) { m.cancel(j) },
		"restart": func(m *mesh, one *machine, _ *job.Job) {
			m.leader.up.Load().NoticeRestart(&fleetv1.Batch{Node: one.id.String(), Entries: []*fleetv1.Entry{{Body: []byte(job.RestartNotice)}}})
		},
		"unknown signer": func(_ *mesh, one *machine, _ *job.Job) {
			one.with(func() { one.refusesCancellations = true })
			one.connect()
		},
		"unreached at first": func(m *mesh, one *machine, _ *job.Job) {
			one.connect()
			one.with(func() { one.offline = true })
			m.wait(10 * time.Second)
			one.with(func() { one.offline = false })
		},
	}
	for name, event := range events {
		t.Run(name, func(t *testing.T) {
			play(t, 2, func(m *mesh) {
				one := m.machines[0]
				j := m.create(daily(), nil)
				m.wait(time.Minute)
				m.machines[1].disconnect() // so the leader remembers whom it has told
				m.cancel(j)
				m.wait(time.Minute)

				one.rollBack(j)
				event(m, one, j)
				m.wantGone(j)
			})
		})
	}
}

func TestRolledBackMachineLosesAWithdrawnJob(t *testing.T) {
	play(t, 1, func(m *mesh) {
		one := m.machines[0]
		m.tag(one, "shop")
		j := m.create(daily(), tagged())
		m.wait(time.Minute)
		m.tag(one)
		m.wait(time.Minute)

		one.rollBack(j)
		one.connect()
		m.wantGone(j)
	})
}

func TestSurveysAreOnePerConnection(t *testing.T) {
	play(t, 2, func(m *mesh) {
		m.create(daily(), nil)
		m.machines[1].connect()
		m.wait(time.Hour)

		for i, one := range m.machines {
			one.with(func() {
				if one.surveys != i+1 {
					t.Errorf("%s was asked %d times, want %d", one.name, one.surveys, i+1)
				}
			})
		}
	})
}

func TestMachinesThatDoNotAnswerAreSurveyedSlowly(t *testing.T) {
	play(t, 40, func(m *mesh) {
		m.wait(time.Minute)
		countSurveys := func() (total int) {
			for _, one := range m.machines {
				one.with(func() { total += one.surveys })
			}
			return total
		}

		before := countSurveys()
		for _, one := range m.machines {
			one.connect()
		}
		for _, one := range m.machines { // the roster still lists them as online
			one.with(func() { one.offline = true })
		}
		m.wait(25 * time.Second)
		if attempts := countSurveys() - before; attempts < 16 || attempts > 3*16 {
			t.Errorf("%d attempts in 25 s, want at most 16 in each 10 s", attempts)
		}
	})
}
