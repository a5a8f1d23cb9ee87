package dispatch_test

import (
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/internal/testing/faulttest"
	"warren/internal/testing/waittest"
)

func whenOnline() *jobv1.Terms { return &jobv1.Terms{Schedule: &jobv1.Schedule{WhenOnline: true}} }

func canary() *jobv1.Terms {
	return &jobv1.Terms{Rollout: &jobv1.Rollout{Canary: &jobv1.Amount{Count: 1}}}
}

func tagged() *jobv1.Scope { return &jobv1.Scope{Tags: []string{"shop"}} }

func (m *mesh) tag(one *machine, tags ...string) {
	one.tags = tags
	m.publishMembers()
}

func TestOfflineMachines(t *testing.T) {
	waittest.Long(t)
	play(t, 3, func(m *mesh) {
		m.machines[1].disconnect()
		m.machines[2].disconnect()
		now, later := m.create(nil, nil), m.create(whenOnline(), nil)
		m.wait(time.Minute)
		m.want(now, "FAILED map[done:1 offline:2]")
		m.want(later, "WAITING map[done:1 queued:2]")

		calls := m.calls.Load()
		m.wait(time.Hour)
		if n := m.calls.Load() - calls; n > 0 {
			t.Errorf("%d calls in an idle hour", n)
		}
		m.machines[1].connect()
		m.wait(24 * time.Hour)
		m.machines[2].connect()
		m.wait(time.Minute)
		m.want(later, "EXPIRED map[done:2 skipped:1]")
		m.wantStarts(now, 1, 0, 0)
		m.wantStarts(later, 1, 1, 0)
	})
}

func TestAtATime(t *testing.T) {
	play(t, 4, func(m *mesh) {
		m.machines[1].disconnect()
		m.machines[2].disconnect()
		j := m.create(&jobv1.Terms{Schedule: &jobv1.Schedule{At: "2000-01-01T03:00", Zone: "UTC"}}, nil)
		m.wait(time.Hour)
		m.want(j, "WAITING map[queued:2 scheduled:2]")
		m.machines[1].connect()
		m.machines[3].disconnect()
		m.wait(time.Hour)
		m.wantStarts(j, 0, 0, 0, 0)
		m.wait(2 * time.Hour)
		m.want(j, "FAILED map[done:2 offline:2]")
		m.machines[2].connect()
		m.machines[3].connect()
		m.wait(time.Minute)
		m.want(j, "FAILED map[done:3 offline:1]")
		m.wantStarts(j, 1, 1, 0, 1)
	})
}

func TestRingsOutlastTheirLeaders(t *testing.T) {
	play(t, 6, func(m *mesh) {
		terms := canary()
		terms.Rollout.Rings, terms.Rollout.PauseSeconds = []*jobv1.Amount{{Percent: 50}}, 600
		j := m.create(terms, nil)
		for i, want := range [][]int{{1, 0, 0, 0, 0, 0}, {1, 1, 1, 0, 0, 0}, {1, 1, 1, 1, 1, 1}} {
			m.wait(time.Minute)
			m.kill(m.controllers[i])
			m.must(os.Remove(m.file(m.controllers[i])))
			m.elect(m.controllers[(i+1)%3])
			m.wait(8 * time.Minute)
			m.wantStarts(j, want...)
			m.machines[0].disconnect() // only the other controllers know its result
			m.start(m.controllers[i])
			m.wait(time.Minute + 10*time.Second)
		}
		m.want(j, "DONE map[done:6]")
	})
}

func TestFailuresStopAJob(t *testing.T) {
	play(t, 100, func(m *mesh) {
		for i := 5; i < 100; i += 10 {
			m.machines[i].fails = true
		}
		j := m.create(&jobv1.Terms{Rollout: &jobv1.Rollout{Parallel: 10, StopAt: &jobv1.Amount{Count: 3}}}, nil)
		m.wait(time.Minute)
		m.elect(m.controllers[1])
		m.wait(time.Minute)
		p := m.get(j).GetJobs()[0].GetProgress()
		if c := p.GetCounts(); p.GetState() != jobv1.JobState_JOB_STATE_STOPPED || c["failed"] < 3 || c["failed"] > 4 || c["skipped"] < 60 || c["done"]+c["failed"]+c["skipped"] != 100 {
			t.Errorf("the job is %v", p)
		}
	})
}

func TestSilentCanaries(t *testing.T) {
	for name, story := range map[string]func(*mesh, *machine, *job.Job) (reason string){
		"does not come back": func(m *mesh, first *machine, _ *job.Job) string {
			m.wait(time.Minute)
			first.disconnect()
			m.wait(16 * time.Minute)
			return "was not back"
		},
		"overruns its timeout": func(m *mesh, _ *machine, _ *job.Job) string {
			m.wait(63 * time.Minute)
			return "within its timeout"
		},
		"vanishes before it answers": func(m *mesh, first *machine, j *job.Job) string {
			first.with(func() { first.lose = 1 })
			for first.starts(j.ID) == 0 {
				m.wait(5 * time.Millisecond)
			}
			first.disconnect()
			m.wait(16 * time.Minute)
			return "has not been heard from"
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, 3, func(m *mesh) {
				first := m.machines[0]
				first.takes = 2 * time.Hour
				j := m.create(canary(), nil)
				reason := story(m, first, j)
				m.want(j, "STOPPED map[failed:1 skipped:2]")
				if got := m.get(j).GetResults()[0].GetReason(); !strings.Contains(got, reason) {
					t.Errorf("the reason is %q", got)
				}
				first.connect()
				m.wait(2 * time.Hour)
				m.want(j, "STOPPED map[done:1 skipped:2]")
				m.wantStarts(j, 1, 0, 0)
			})
		})
	}
}

func TestContinuousJob(t *testing.T) {
	play(t, 3, func(m *mesh) {
		m.tag(m.machines[0], "shop")
		d := m.draft(nil, tagged())
		j := m.store(d, "ann")
		m.wait(time.Minute)
		m.machines[1].lag = 2
		m.tag(m.machines[1], "shop")
		m.tag(m.machines[0])
		m.wait(time.Minute)
		m.tag(m.machines[0], "shop")
		m.wait(time.Minute)
		m.want(j, "ACTIVE map[done:2]")
		m.wantStarts(j, 1, 1, 0)
		d.Manifest.Nonce, d.Manifest.Version = j.GetNonce(), 2
		m.store(d, "ann")
		m.wait(time.Minute)
		m.wantStarts(j, 2, 2, 0)
	})
}

func TestFilterNarrowsACheck(t *testing.T) {
	play(t, 2, func(m *mesh) {
		j := m.create(&jobv1.Terms{Name: "disk", Check: &jobv1.Check{EverySeconds: 60}}, &jobv1.Scope{All: true, Filter: "a search"})
		for _, names := range [][]string{{"m0"}, {"m1"}, {"m0", "m1"}} {
			m.with(func() { m.matching = names })
			m.wait(time.Minute)
			for _, one := range m.machines {
				if has := one.signatures(j.ID) > 0; has != slices.Contains(names, one.name) {
					t.Fatalf("%v match, and that %s has the check is %t", names, one.name, has)
				}
			}
		}
		calls := m.calls.Load()
		m.elect(m.controllers[1])
		m.wait(time.Hour)
		m.want(j, "ACTIVE map[scheduled:2]")
		if m.calls.Load() != calls+2 {
			t.Errorf("a new leader made %d calls, want one for each machine", m.calls.Load()-calls)
		}
	})
}

func TestStagedRecurringJob(t *testing.T) {
	play(t, 3, func(m *mesh) {
		terms := canary()
		terms.Schedule = &jobv1.Schedule{Every: "@hourly"}
		m.tag(m.machines[0], "shop")
		m.tag(m.machines[1], "shop")
		j := m.create(terms, tagged())
		m.wait(90 * time.Minute)
		m.tag(m.machines[2], "shop") // too late for this run
		m.wait(time.Minute)
		m.wantStarts(j, 1, 1, 0)
		m.machines[0].with(func() { m.machines[0].fails = true })
		m.wait(time.Hour)
		m.want(j, "ACTIVE map[failed:1 skipped:2]")
		m.machines[0].disconnect()
		m.wait(time.Hour)
		m.want(j, "ACTIVE map[done:2 offline:1]")
		m.wantStarts(j, 2, 2, 1)
	})
}

func TestCancellationReachesMachinesThatComeBack(t *testing.T) {
	play(t, 3, func(m *mesh) {
		m.machines[0].takes, m.machines[1].takes = 50*time.Minute, 50*time.Minute
		m.machines[2].disconnect()
		once, daily := m.create(whenOnline(), nil), m.create(&jobv1.Terms{Schedule: &jobv1.Schedule{Every: "@daily"}}, nil)
		m.wait(time.Minute)
		m.machines[1].disconnect()
		m.cancel(once)
		m.cancel(daily)
		m.wait(time.Minute)
		m.want(once, "CANCELLED map[cancelled:2 running:1]")
		m.want(daily, "CANCELLED map[cancelled:2 scheduled:1]")
		m.elect(m.controllers[1])
		m.wait(time.Minute)
		m.machines[1].connect()
		m.machines[2].connect()
		m.wait(time.Minute)
		m.want(once, "CANCELLED map[cancelled:3]")
		m.want(daily, "CANCELLED map[cancelled:3]")
		m.wantStarts(once, 1, 1, 0)
		if m.machines[1].signatures(daily.ID) > 0 {
			t.Error("the machine still has the recurring job")
		}
	})
}

func TestForgottenJobIsWithdrawn(t *testing.T) {
	play(t, 1, func(m *mesh) {
		j := m.create(&jobv1.Terms{Schedule: &jobv1.Schedule{Every: "@daily"}}, nil)
		m.wait(time.Minute)
		m.machines[0].disconnect()
		m.with(func() { clear(m.docs); m.sequence++ })
		m.elect(m.controllers[1])
		m.wait(time.Minute)
		m.machines[0].connect()
		m.wait(time.Minute)
		if m.machines[0].signatures(j.ID) > 0 {
			t.Error("the machine still has the job")
		}
	})
}

func TestSecondSigner(t *testing.T) {
	play(t, 11, func(m *mesh) {
		daily := m.create(&jobv1.Terms{Schedule: &jobv1.Schedule{Every: "@daily"}}, nil)
		m.wait(time.Minute)
		m.admins = append(m.admins, "bob")
		m.publishMembers()
		j := m.create(nil, nil)
		m.wait(time.Hour)
		m.want(j, "NEEDS_APPROVAL map[queued:11]")
		m.want(daily, "NEEDS_APPROVAL map[scheduled:11]")
		m.approve(j)
		m.approve(daily)
		m.wait(time.Minute)
		m.want(j, "DONE map[done:11]")
		m.want(daily, "ACTIVE map[scheduled:11]")
		if m.machines[0].signatures(daily.ID) != 2 {
			t.Error("the machine holds the recurring job without its approval")
		}
	})
}

func TestRefusals(t *testing.T) {
	play(t, 3, func(m *mesh) {
		m.machines[0].refusesCalls = true
		m.machines[1].lag = 1
		m.machines[2].lag = 1000
		once := m.create(nil, nil)
		standing, forbidden := m.create(nil, &jobv1.Scope{All: true}), m.store(m.draft(nil, nil), "bob")
		m.wait(time.Hour)
		m.want(once, "FAILED map[denied:2 done:1]")
		m.want(forbidden, "FAILED map[denied:3]")
		if n := m.calls.Load(); n > 40 { // two machines are asked again while they may lack the policy
			t.Errorf("%d calls", n)
		}
		for _, one := range m.machines {
			one.with(func() { one.refusesCalls, one.lag = false, 0 })
			one.connect()
		}
		m.wait(time.Minute)
		m.wantStarts(once, 0, 1, 0)
		m.wantStarts(standing, 1, 1, 1)
	})
}

func TestRemediation(t *testing.T) {
	play(t, 3, func(m *mesh) {
		m.tag(m.machines[0], "shop")
		m.tag(m.machines[1], "shop")
		j := m.create(&jobv1.Terms{Trigger: &jobv1.Trigger{Alert: "Down", Limit: 9, PeriodSeconds: 60}}, tagged())
		fire := func(since time.Time) {
			alert := func(id, rule string, on int) *fleetv1.Alert {
				return &fleetv1.Alert{Id: id, Name: rule, State: "firing", Node: m.machines[on].id.String(), Thing: id, Since: since.UnixMilli()}
			}
			all := []*fleetv1.Alert{alert("a", "Down", 0), alert("b", "Down", 0), alert("c", "Full", 1), alert("d", "Down", 2), alert("e", "Down", 1), alert("f", "Down", 1)}
			all[4].SilencedUntil, all[5].State = 1, "pending"
			m.with(func() { m.alerts = all })
			m.wait(time.Minute)
		}
		began := time.Now()
		fire(began)
		m.elect(m.controllers[1])
		fire(began.Add(3 * time.Second)) // as another controller sees it
		m.wantStarts(j, 2, 0, 0)
		fire(time.Now())
		m.wantStarts(j, 4, 0, 0)
		r, err := m.ask("bob").List(t.Context(), &jobv1.ListJobsRequest{Alert: "b"})
		m.must(err)
		if len(r.GetJobs()) != 1 || len(r.GetResults()) != 2 || r.GetResults()[0].GetState() != jobv1.State_STATE_DONE {
			t.Errorf("the alert has started %v", r.GetResults())
		}
	})
}

func TestWhoSeesWhat(t *testing.T) {
	play(t, 1, func(m *mesh) {
		stored := m.store(m.draft(nil, nil), "owner")
		d := m.draft(nil, nil)
		d.Manifest.Direct = true
		direct, err := d.Sign(keyOf("owner"))
		m.must(err)
		invented, err := d.Sign(keyOf("m0"))
		m.must(err)
		one := m.machines[0]
		for _, j := range []*job.Job{direct, invented} {
			one.with(func() {
				one.report(&run{Result: &jobv1.Result{Job: j.ID.String(), Version: 1, Manifest: j.Signed.GetManifest(), Summary: "uptime"}}, jobv1.State_STATE_DONE)
			})
		}
		m.wait(time.Minute)
		for who, want := range map[string]string{"owner": "output", "ann": "output", "bob": "state", "eve": "nothing", "": "nothing"} {
			for _, j := range []*job.Job{stored, direct} {
				r, err := m.ask(who).Get(t.Context(), &jobv1.GetJobRequest{Job: j.ID.Short(), Output: true})
				got := "nothing"
				if connect.CodeOf(err) != connect.CodeNotFound {
					m.must(err)
					got = "state"
					if len(r.GetResults()[0].GetStdout())+len(r.GetJobs()[0].GetSigned().GetWork()) > 0 {
						got = "output"
					}
				}
				list, err := m.ask(who).List(t.Context(), &jobv1.ListJobsRequest{Device: one.id.String()})
				m.must(err)
				if got != want || len(list.GetJobs()) != map[bool]int{true: 2}[want != "nothing"] {
					t.Errorf("%q sees %s of a job (direct: %t), and %d jobs", who, got, j.GetDirect(), len(list.GetJobs()))
				}
				for _, listed := range slices.Concat(r.GetJobs(), list.GetJobs()) {
					if summary := listed.GetProgress().GetSummary(); (summary != "") != (want == "output") {
						t.Errorf("%q sees the command %q", who, summary)
					}
				}
			}
		}
	})
}

func TestOnlyItsAuthorStoresAJob(t *testing.T) {
	play(t, 1, func(m *mesh) {
		j, err := m.draft(nil, nil).Sign(keyOf("owner"))
		m.must(err)
		body, err := proto.Marshal(j.Signed)
		m.must(err)
		m.with(func() {
			m.docs[j.ID.String()] = dispatch.Document{Name: j.ID.String(), Signer: publicOf("bob"), Job: dispatch.Part{Revision: 1, Author: "bob", Body: body}}
			m.sequence++
		})
		m.wait(time.Minute)
		m.wantStarts(j, 0)
	})
}

// Jobs are created while controllers and machines are killed, lose their answers and
// lose their disks. Each machine starts each job once, and each controller has its end.
func TestFaultR25Controllers(t *testing.T) {
	f := faulttest.Begin(t, "R-25")
	jobs := waittest.Rounds(200, 1000)
	rounds, faults := f.Pick(1, 10), 0
	for round := range uint64(rounds) {
		faults += killWhileDispatching(t, jobs, f.Rand(round))
	}
	f.Figure("jobs", rounds*jobs)
	f.Figure("faults", faults)
}

func killWhileDispatching(t *testing.T, jobs int, random *rand.Rand) (kills int) {
	play(t, 30, func(m *mesh) {
		var all []*job.Job
		for len(all) < jobs {
			for range 10 {
				terms, first := whenOnline(), random.IntN(len(m.machines)-2)
				if random.IntN(2) == 0 {
					terms.Rollout = &jobv1.Rollout{Parallel: 1}
				}
				all = append(all, m.create(terms, nil, m.machines[first:first+3]...))
			}
			m.wait(time.Duration(random.IntN(1500)) * time.Millisecond)
			one := m.machines[random.IntN(len(m.machines))]
			c := m.controllers[random.IntN(3)]
			switch random.IntN(8) {
			case 0, 1:
				one.crash()
				time.AfterFunc(time.Duration(random.IntN(20))*time.Second, one.connect)
			case 2:
				one.with(func() { one.lose = 2 })
			case 3:
				m.kill(c)
				if random.IntN(4) == 0 {
					_ = os.Remove(m.file(c))
				}
				m.start(c)
				m.elect(m.controllers[random.IntN(3)])
			default:
				continue
			}
			kills++
		}
		m.wait(5 * time.Minute)
		for _, c := range slices.Backward(m.controllers) {
			r, err := m.ask("owner").List(t.Context(), &jobv1.ListJobsRequest{Limit: 20_000})
			m.must(err)
			if len(r.GetJobs()) != jobs {
				t.Fatalf("%d jobs are listed", len(r.GetJobs()))
			}
			for _, j := range r.GetJobs() {
				if p := j.GetProgress(); !dispatch.Ended(p.GetState()) || p.GetCounts()["done"]+p.GetCounts()["failed"] != 3 {
					t.Fatalf("a job is left as %v", p)
				}
			}
			m.kill(c)
		}
		for _, j := range all {
			for _, id := range j.Targets {
				if n := m.byID[id].starts(j.ID); n != 1 {
					t.Fatalf("%s started job %s %d times", m.byID[id].name, j.ID.Short(), n)
				}
			}
		}
	})
	return kills
}

func TestARemediationGoesOnAfterAClockWasAhead(t *testing.T) {
	play(t, 1, func(m *mesh) {
		m.tag(m.machines[0], "shop")
		j := m.create(&jobv1.Terms{Trigger: &jobv1.Trigger{Alert: "Down", Limit: 9, PeriodSeconds: 60}}, tagged())
		for _, yearsAhead := range []int{5, 0} {
			since := time.Now().AddDate(yearsAhead, 0, 0).UnixMilli()
			m.with(func() {
				m.alerts = []*fleetv1.Alert{{Id: "a", Name: "Down", State: "firing", Node: m.machines[0].id.String(), Since: since}}
			})
			m.wait(10 * time.Minute)
		}

		m.elect(m.controllers[1])
		m.wait(time.Minute)
		m.wantStarts(j, 2)
	})
}
