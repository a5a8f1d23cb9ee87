package audit_test

import (
	"crypto/ed25519"
	"slices"
	"testing"
	"time"

	"warren/consensus/audit"
	"warren/consensus/state/statetest"
)

// A member asks for a proof, and learns of the restore before the answer arrives.
func TestAProofThatARestoreHasOvertakenContradictsNothing(t *testing.T) {
	w := newWorld(t)
	records := w.records()
	lost := logOf(records[:8])
	restored := logOf(slices.Concat(records[:7], records[8:10]))
	wit := w.witness()
	for _, c := range []audit.Checkpoint{w.sign(lost, 0, 1), w.sign(restored, 0, 3)} {
		if _, err := wit.Hear(c.Statement); err != nil {
			t.Fatal(err)
		}
	}
	question := wit.Due()[0]

	_, admin, _ := ed25519.GenerateKey(nil)
	resumed, _ := audit.SignResumption(w.state.Log().Mesh(), w.Machine(0).Public(), 7, statetest.Epoch.Add(2*time.Minute), admin)
	if _, err := wit.Resume(resumed, func(ed25519.PublicKey) bool { return true }); err != nil {
		t.Fatal(err)
	}

	if err := wit.Settle(question, prove(t, restored, question), question.Told.Node); err != nil || len(wit.Contradictions()) > 0 {
		t.Errorf("%v, and the contradictions are %v", err, wit.Contradictions())
	}
}
