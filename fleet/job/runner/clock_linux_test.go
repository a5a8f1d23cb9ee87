package runner

import (
	"sync/atomic"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// machineWithLog starts at noon of the first day, when its trust log was last signed too.
func machineWithLog(t *testing.T) (*machine, *atomic.Pointer[time.Time]) {
	var signed atomic.Pointer[time.Time]
	signed.Store(new(day(1, 12, 0)))
	m := newMachine(t, func(r *Runner) {
		plan := r.cfg.Plan
		r.cfg.Plan = func() job.Plan {
			p := plan()
			p.Signed = *signed.Load()
			return p
		}
	})
	m.at(day(1, 12, 0))
	return m, &signed
}

// jumpTo sets the clock, and returns once the runner has looked at its jobs by it.
func (m *machine) jumpTo(t time.Time) {
	m.at(t)
	probe := m.sign("true", stored)
	m.hand(probe, 0)
	m.want(m.end(probe, 1), done, "")
}

func nightly() option { return when(&jobv1.Schedule{Every: "0 3 * * *"}) }

func TestAScheduleGoesOnAfterAClockWasAhead(t *testing.T) {
	for name, ahead := range map[string]time.Time{"years": day(2000, 3, 0), "hours": day(2, 9, 0)} {
		t.Run(name, func(t *testing.T) {
			m, _ := machineWithLog(t)
			j := m.sign(counts, nightly(), standing)
			m.hand(j, 0)
			m.at(ahead)
			m.end(j, 1)

			m.jumpTo(day(1, 13, 0))
			m.due(m.hand(j, 0), day(2, 3, 0))
			m.at(day(2, 3, 0))
			m.want(m.end(j, 2), done, "")
		})
	}
}

func TestAClockThatWasBehindRepeatsNoRun(t *testing.T) {
	m, _ := machineWithLog(t)
	j := m.sign(counts, nightly(), standing)
	m.hand(j, 0)
	m.at(day(15, 3, 0))
	m.end(j, 1)

	m.jumpTo(day(-3000, 0, 0))
	m.due(m.hand(j, 0), day(16, 3, 0))

	m.jumpTo(day(2, 0, 0))
	for i := range keptRuns + 2 {
		m.at(day(2+i, 3, 0))
		m.end(j, 2+i)
	}
	before := m.file("count")
	m.jumpTo(day(15, 3, 1))
	m.due(m.hand(j, 0), day(16, 3, 0))
	m.jumpTo(day(15, 3, 2))
	m.equal(m.file("count"), before)
}

func TestAStagedJobGoesOnAfterAClockWasAhead(t *testing.T) {
	m, _ := machineWithLog(t)
	j := m.sign(counts, nightly(), standing, func(d *job.Draft) { d.Manifest.Terms.Rollout = &jobv1.Rollout{Parallel: 1} })
	m.want(m.hand(j, job.Minute(day(2000, 3, 0))), denied, "clock")

	for i, now := range []time.Time{day(2000, 3, 0), day(9, 3, 0)} {
		m.at(now)
		m.hand(j, job.Minute(now))
		m.want(m.end(j, i+1), done, "")
	}
	m.want(m.hand(j, job.Minute(day(8, 3, 0))), skipped, "past this run")
}

func TestOnlyASignedTimeEndsAJobForGood(t *testing.T) {
	m, signed := machineWithLog(t)
	recurring := m.sign(counts, nightly())
	once := m.sign(counts, when(&jobv1.Schedule{At: "2030-01-02T03:00"}))
	late := m.sign(counts, when(&jobv1.Schedule{At: "2030-01-19T03:00", WhenOnline: true}))
	unseen := m.sign(counts, stored)
	for _, j := range []*job.Job{recurring, once, late} {
		m.hand(j, 0)
	}
	m.jumpTo(day(2000, 3, 0))
	m.at(day(2, 3, 0))
	m.want(m.end(recurring, 1), done, "")
	m.want(m.end(once, 1), done, "")

	signed.Store(new(day(21, 0, 0)))
	m.jumpTo(day(19, 3, 0))
	m.at(day(-3000, 0, 0))
	m.want(m.hand(unseen, 0), skipped, "expired")
	m.at(day(21, 0, 0))
	m.want(m.end(late, 1), skipped, "expired")
	m.equal(m.file("count"), "ran\nran\n")
}

func TestJobsFromTheFutureLeaveNoWatermark(t *testing.T) {
	m, _ := machineWithLog(t)
	for _, n := range []int{2000, 2010, 2020, 2030, 2} {
		m.jumpTo(day(n, 12, 0))
	}
}
