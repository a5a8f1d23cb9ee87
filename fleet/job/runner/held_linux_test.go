package runner

import (
	"testing"

	"connectrpc.com/connect/v2"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/fleet/job"
)

// listHeld returns the number of runs and the proof that the machine lists for each job.
func (m *machine) listHeld() (map[string]int, map[string]*warrenv1.Statement) {
	runs := map[string]int{}
	proofs := map[string]*warrenv1.Statement{}
	must(0, m.sendHeld(from(m.t.Context(), controller), func(part *jobv1.HeldJobs) error {
		for _, run := range part.GetRuns() {
			runs[run.GetJob()]++
		}
		for _, ended := range part.GetEnded() {
			proofs[ended.GetJob()] = ended.GetProof()
		}
		return nil
	}))
	return runs, proofs
}

func TestAMachineListsItsStoredJobs(t *testing.T) {
	m := newMachine(t)
	m.at(day(1, 12, 0))
	nightly := when(&jobv1.Schedule{Every: "0 3 * * *"})
	waiting := m.sign(counts, when(&jobv1.Schedule{Window: "01:00-02:00"}))
	regretted := m.sign(counts, nightly)
	first := m.sign(counts, nightly)
	second := m.sign(counts, nightly, versionOf(first, 2))
	for _, j := range []*job.Job{waiting, regretted, first, second, m.sign("sleep 600")} {
		m.hand(j, 0)
	}
	must(0, m.cancelAs(anna, regretted))
	m.restart()

	runs, proofs := m.listHeld()
	if diff := cmp.Diff(map[string]int{waiting.ID.String(): 1, second.ID.String(): 1}, runs); diff != "" {
		t.Error(diff)
	}
	if !proto.Equal(proofs[regretted.ID.String()], must(regretted.Cancel(anna))) || !proto.Equal(proofs[first.ID.String()], second.Signed.GetManifest()) {
		t.Errorf("the proofs are %v", proofs)
	}
	if err := m.sendHeld(from(t.Context(), annasNode), nil); connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("asked by a technician: %v", err)
	}

	m.stop()
	if !m.restarted.Load() {
		t.Error("the restart was not reported")
	}
}

func TestAPollerListsItsOrders(t *testing.T) {
	b := newBroker(t)
	b.set(func() { b.asleep = true })
	j := b.sign("", sensors(heldPerMessage+1), stored)
	b.handAll(j)

	if runs, _ := b.listHeld(); runs[j.ID.String()] != heldPerMessage+1 {
		t.Errorf("it lists %v", runs)
	}
}
