package dispatch_test

import (
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// backUp returns what restores the controllers to the present jobs, without any results.
func (m *mesh) backUp() (restore func()) {
	docs := maps.Clone(m.docs)
	return func() {
		for _, c := range m.controllers {
			m.kill(c)
			m.must(os.RemoveAll(m.file(c)))
		}
		m.with(func() {
			m.docs = docs
			m.sequence++
		})

		for _, c := range m.controllers {
			m.start(c)
		}
		m.elect(m.controllers[0])
	}
}

// wantWarning compares the end of the warning in somebody's list. Empty stands for no warning.
func (m *mesh) wantWarning(who, want string) {
	m.t.Helper()
	list, err := m.ask(who).List(m.t.Context(), &jobv1.ListJobsRequest{})
	m.must(err)
	if got := list.GetWarning(); !strings.HasSuffix(got, want) || want == "" && got != "" {
		m.t.Errorf("%s is warned %q, want %q", who, got, want)
	}
}

func TestRestoreWithdrawsLaterJobs(t *testing.T) {
	play(t, 2, func(m *mesh) {
		unsurveyed := m.machines[1]
		unsurveyed.with(func() { unsurveyed.cannotList = true })
		kept := m.create(daily(), nil)
		restore := m.backUp()
		terms := daily()
		terms.Name = "tidy"
		lost := m.create(terms, nil)
		m.wait(time.Minute)
		unsurveyed.runByItself(lost)

		restore()
		m.wantGone(lost)
		m.want(kept, "ACTIVE map[scheduled:2]")
		m.wantWarning("owner", ": "+lost.ID.Short()+` "tidy" (from m0, m1)`)
		m.wantWarning("bob", "")

		// A warning would refuse the job that is created again.
		if list, err := m.ask("owner").List(t.Context(), &jobv1.ListJobsRequest{NamesakesOf: "tidy"}); err != nil || list.GetWarning() != "" {
			t.Errorf("the search for namesakes gives %q, %v", list.GetWarning(), err)
		}
	})
}

func TestListIsIncompleteUntilTheLogIsReplayed(t *testing.T) {
	play(t, 1, func(m *mesh) {
		m.isReplaying.Store(true)
		m.wantWarning("bob", "still catching up on the jobs, so the newest may be missing")
		if _, err := m.ask("bob").Get(t.Context(), &jobv1.GetJobRequest{Job: "tidy"}); err == nil || !strings.Contains(err.Error(), "still catching up") {
			t.Errorf("a job that may be in the log gives %v", err)
		}
		m.isReplaying.Store(false)
		m.wantWarning("bob", "")
	})
}

func TestRestoreWithdrawsAPollersOrders(t *testing.T) {
	play(t, 1, func(m *mesh) {
		poller := m.machines[0]
		poller.with(func() { poller.device = func(string) (asleep, fails bool) { return true, false } })
		restore := m.backUp()
		j := m.update(&jobv1.Terms{}, sensors(5, poller)...)
		m.wait(time.Minute)
		m.wantStarts(j, 5)
		poller.with(func() { poller.polled = nil })

		restore()
		m.wantGone(j)
		m.wantStarts(j, 0)
		m.wantWarning("owner", "s00002.plant and 2 more)")
	})
}

func TestRestoreRevivesNoEndedJob(t *testing.T) {
	for name, end := range map[string]func(*mesh, *job.Job){
		"cancelled": (*mesh).cancel,
		"replaced": func(m *mesh, j *job.Job) {
			next := m.draft(daily(), tagged())
			next.Manifest.Nonce = j.GetNonce()
			next.Manifest.Version = 2
			m.store(next, "ann")
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, 3, func(m *mesh) {
				away, newcomer := m.machines[1], m.machines[2]
				m.tag(m.machines[0], "shop")
				m.tag(away, "shop")
				j := m.create(daily(), tagged())
				m.wait(time.Minute)
				restore := m.backUp()
				away.disconnect()
				end(m, j)
				m.wait(time.Minute)

				restore()
				away.connect()
				m.tag(newcomer, "shop")
				m.wantGone(j)
				m.want(j, "STOPPED map[skipped:1]")
			})
		})
	}
}

func TestRestoreShowsWhatUnsurveyedMachinesHaveCancelled(t *testing.T) {
	play(t, 1, func(m *mesh) {
		unsurveyed := m.machines[0]
		unsurveyed.with(func() { unsurveyed.cannotList = true })
		j := m.create(daily(), nil)
		m.wait(time.Minute)
		unsurveyed.runByItself(j)
		restore := m.backUp()
		m.cancel(j)
		m.wait(time.Minute)

		restore()
		m.wantGone(j)
		m.want(j, "STOPPED map[cancelled:1]")
	})
}

func TestOnlyItsAuthorOrAnAdminProvesAJobsEnd(t *testing.T) {
	for signer, want := range map[string]string{"bob": "ACTIVE map[scheduled:2]", "owner": "STOPPED map[skipped:2]"} {
		play(t, 2, func(m *mesh) {
			j, one := m.create(daily(), nil), m.machines[0]
			m.wait(time.Minute)
			proof, err := j.Cancel(keyOf(signer))
			m.must(err)

			one.with(func() { one.endedBy[j.ID] = proof })
			one.connect()
			m.wait(time.Minute)
			m.want(j, want)
		})
	}
}

func TestDeposedLeaderWithdrawsNothing(t *testing.T) {
	play(t, 1, func(m *mesh) {
		fallBehind := m.backUp()
		j := m.create(daily(), nil)
		m.wait(time.Minute)

		fallBehind()
		m.wait(5 * time.Second)
		m.leader.up.Load().resign()
		m.wait(time.Minute)
		if m.machines[0].signatures(j.ID) == 0 {
			t.Error("the job was withdrawn")
		}
	})
}
