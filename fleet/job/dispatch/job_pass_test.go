package dispatch_test

import (
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

func daily() *jobv1.Terms { return &jobv1.Terms{Schedule: &jobv1.Schedule{Every: "@daily"}} }

func TestLostJobIsHandedOverAgain(t *testing.T) {
	play(t, 1, func(m *mesh) {
		j, one := m.create(daily(), nil), m.machines[0]
		m.wait(time.Minute)
		for name, event := range map[string]func(){"reconnecting": one.connect, "an election": func() { m.elect(m.controllers[1]) }} {
			calls := m.calls.Load()
			one.with(func() { clear(one.standing) })
			event()
			m.wait(time.Hour)
			if one.signatures(j.ID) == 0 || m.calls.Load() != calls+1 {
				t.Errorf("after %s and %d calls, that the machine has the job is %t", name, m.calls.Load()-calls, one.signatures(j.ID) > 0)
			}
		}
	})
}

func TestCancellationReachesIdleMachines(t *testing.T) {
	play(t, 1, func(m *mesh) {
		one, terms := m.machines[0], canary()
		terms.Schedule = &jobv1.Schedule{Every: "@hourly"}
		jobs := map[string]*job.Job{
			"staged job":                      m.create(terms, nil),
			"remediation":                     m.create(&jobv1.Terms{Trigger: &jobv1.Trigger{Alert: "Down", Limit: 9, PeriodSeconds: 60}}, nil),
			"job that it has but refuses now": m.create(daily(), nil),
		}
		m.with(func() {
			m.alerts = []*fleetv1.Alert{{Id: "a", Name: "Down", State: "firing", Node: one.id.String(), Since: time.Now().UnixMilli()}}
		})
		m.wait(90 * time.Minute)
		one.with(func() { one.lag = 1000 })
		one.connect()
		m.wait(time.Minute)
		one.disconnect()
		for _, j := range jobs {
			m.cancel(j)
		}
		m.wait(time.Minute)
		one.connect()
		m.wait(time.Minute)
		for name, j := range jobs {
			one.with(func() {
				if one.cancelled[j.ID] == 0 {
					t.Errorf("the machine was not told of the %s", name)
				}
			})
		}
		calls := m.calls.Load()
		m.wait(time.Hour)
		if m.calls.Load() != calls {
			t.Errorf("%d calls in an idle hour", m.calls.Load()-calls)
		}
	})
}

func TestEarlierVersionIsWithdrawn(t *testing.T) {
	play(t, 1, func(m *mesh) {
		one, d := m.machines[0], m.draft(daily(), tagged())
		m.tag(one, "shop")
		j := m.store(d, "ann")
		m.wait(time.Minute)
		one.disconnect()
		d.Manifest.Nonce, d.Manifest.Version = j.GetNonce(), 2
		m.store(d, "ann")
		m.tag(one)
		m.wait(time.Minute)
		calls := m.calls.Load()
		one.connect()
		m.wait(time.Hour)
		if one.signatures(j.ID) > 0 || m.calls.Load() != calls+1 {
			t.Errorf("after %d calls, that the machine has version 1 is %t", m.calls.Load()-calls, one.signatures(j.ID) > 0)
		}
		m.tag(one, "shop")
		m.wait(time.Minute)
		m.want(j, "ACTIVE map[scheduled:1]")
	})
}

func TestGatewaysAndControllersGoLast(t *testing.T) {
	play(t, 4, func(m *mesh) {
		for i, role := range []string{"controller", "gateway", "device", "technician"} {
			one := m.machines[i]
			one.with(func() { one.role, one.takes = role, 10*time.Minute })
		}
		m.publishRoster()
		j := m.create(&jobv1.Terms{Rollout: &jobv1.Rollout{InfrastructureLast: true}}, nil)
		m.wait(5 * time.Minute)
		for _, want := range [][]int{{0, 0, 1, 1}, {0, 1, 1, 1}, {1, 1, 1, 1}} {
			m.wantStarts(j, want...)
			m.wait(10 * time.Minute)
		}
		m.want(j, "DONE map[done:4]")
	})
}
