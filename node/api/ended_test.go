package api

import (
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/mesh/identity"
	"warren/node/fault"
)

// Whatever its own clock says, and although it is not revoked.
func TestAnEndedMachineIsNotAnsweredAndHoldsNoFormatUp(t *testing.T) {
	w := newWorld(t)
	until := func(d time.Duration) func(*warrenv1.DeviceRecord) {
		return func(r *warrenv1.DeviceRecord) {
			r.Final = true
			r.NotBefore = time.Now().Add(-2 * time.Hour).Unix()
			r.NotAfter = time.Now().Add(d).Unix()
		}
	}
	gone, staying := w.Device("gone", "gone", until(-time.Hour)), w.Device("staying", "staying", until(time.Hour))
	if err := mustBeMember(w.Log(), gone.ID); fault.KindOf(err) != fault.Denied || fault.Of(err).Reason != "ended" {
		t.Errorf("after its end: %v", err)
	}
	if err := mustBeMember(w.Log(), staying.ID); err != nil {
		t.Errorf("before its end: %v", err)
	}
	w.View.Heard(w.Self, command.Newest+1, time.Now())
	if older, silent := w.View.Unready(command.Newest+1, identity.NodeID{}); len(older) != 0 || len(silent) != 1 || silent[0] != "staying" {
		t.Errorf("the next format waits for %v and %v", older, silent)
	}
}
