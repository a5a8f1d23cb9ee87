package presence_test

import (
	"strings"
	"testing"
	"time"

	"warren/internal/testing/waittest"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/host/hosttest"
)

func TestWhatASessionStandsOn(t *testing.T) {
	t.Parallel()
	w := hosttest.New(t)
	cam := w.Device("cam", "cam")
	r, ctx := w.Host.Peers, caller.As(t.Context(), 0)
	w.Meets(cam)
	if err := r.Stands(ctx, cam); err != nil {
		t.Fatal(err)
	}
	w.Meets()
	if err := r.Stands(ctx, cam); fault.KindOf(err) != fault.Denied || !strings.Contains(err.Error(), "policy") {
		t.Errorf("without a peer: %v", err)
	}
	hub, _ := w.Log().Device(w.Self)
	if err := r.Stands(ctx, hub); err != nil {
		t.Errorf("this machine itself needs no tunnel: %v", err)
	}
	w.Plan.Silent = append(w.Plan.Silent, cam.ID)
	if err := r.Stands(ctx, cam); err != nil {
		t.Errorf("a machine that has yet to state its keys anew: %v", err)
	}

	ended := make(chan error, 1)
	go func() { ended <- r.Lapse(ctx, cam) }()
	w.RevokeNode(cam)
	select {
	case err := <-ended:
		if want := `device "cam" was revoked`; err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	case <-time.After(waittest.Patience):
		t.Error("a revocation ends no session")
	}
}
