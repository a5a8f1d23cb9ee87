package dispatch_test

import (
	"strings"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// wantFirstRow compares the reason that is shown for a job's first machine.
func (m *mesh) wantFirstRow(j *job.Job, want string) {
	m.t.Helper()
	if got := m.get(j).GetResults()[0].GetReason(); got != want {
		m.t.Fatalf("the machine's reason is %q, want %q", got, want)
	}
}

func TestACancellationEndsADeliveryThatIsStillConnecting(t *testing.T) {
	for name, terms := range map[string]*jobv1.Terms{
		"once":      whenOnline(),
		"recurring": {Schedule: &jobv1.Schedule{Every: "@daily"}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, 1, func(m *mesh) {
				m.wait(time.Minute)
				machine := m.machines[0]
				machine.with(func() { machine.connects = 5 * time.Second })
				j := m.create(terms, nil)
				m.wait(time.Second)
				m.cancel(j)

				m.wait(4500 * time.Millisecond)
				if machine.signatures(j.ID) > 0 {
					t.Error("the machine was handed the job after its cancellation")
				}
				m.wait(time.Minute)
				m.wantStarts(j, 0)
				m.want(j, "CANCELLED map[cancelled:1]")
			})
		})
	}
}

func TestADeliveryWithoutAResponseIsInDoubtUntilTheMachineConfirms(t *testing.T) {
	for name, cancelAfter := range map[string]time.Duration{
		"cancelled during the call": time.Second,
		"cancelled after the call":  40 * time.Second,
	} {
		t.Run(name, func(t *testing.T) {
			play(t, 1, func(m *mesh) {
				m.wait(time.Minute)
				machine := m.machines[0]
				machine.with(func() { machine.hangs = true })
				j := m.create(whenOnline(), nil)
				m.wait(cancelAfter / 2)
				machine.disconnect()
				m.wait(cancelAfter / 2)
				m.cancel(j)
				m.wait(time.Second)
				m.wantFirstRow(j, "it may have got the job, and has not confirmed the cancellation yet")

				m.elect(m.controllers[1])
				machine.with(func() { machine.hangs = false })
				machine.connect()
				m.wait(time.Minute)
				m.want(j, "CANCELLED map[cancelled:1]")
				m.wantStarts(j, 0)
			})
		})
	}
}

func TestAJobThatRanDespiteItsCancellationIsNotDone(t *testing.T) {
	play(t, 1, func(m *mesh) {
		m.wait(time.Minute)
		machine := m.machines[0]
		machine.with(func() { machine.takes = time.Minute })
		j := m.create(whenOnline(), nil)
		m.wait(time.Second)
		machine.disconnect()
		m.cancel(j)
		m.wait(2 * time.Minute)
		machine.connect()
		m.wait(time.Minute)

		m.want(j, "CANCELLED map[done:1]")
		m.wantFirstRow(j, "it ran to its end although the job was cancelled")
		if reason := m.get(j).GetJobs()[0].GetProgress().GetReason(); !strings.Contains(reason, "ran to its end on 1 of its machines") {
			t.Errorf("the job's reason is %q", reason)
		}
	})
}
