package sessions

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/host/hosttest"
	"warren/node/presence"
	"warren/session"
)

func TestEndReportsASurvivingTerminal(t *testing.T) {
	w := hosttest.New(t)
	ss := new(Sessions)
	id := session.NewID()
	device := "unknown"
	own := &openedSession{info: &warrenv1.Session{Id: id.String(), Verb: "shell"}, end: func(error) {}}
	ss.Feature(nil, nil).Open(w.Host)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = ss.forwards.Run(t.Context()) })
	ss.opened = &openedSessions{byID: map[session.ID]*openedSession{id: own}}
	service, req := sessionService{ss}, &warrenv1.EndSessionRequest{Id: id.String()}
	if _, err := service.End(caller.As(t.Context(), 0), req); err != nil {
		t.Errorf("a command: %v", err)
	}
	own.heldOn.Store(&device)
	if _, err := service.End(caller.As(t.Context(), 0), req); err == nil || !strings.Contains(err.Error(), "may still be running") {
		t.Errorf("a terminal that cannot be hung up: %v", err)
	}
	// Once the connection is lost, only the devices know where the terminal is.
	delete(ss.opened.byID, id)
	kiosk := w.Device("kiosk", "kiosk")
	w.Plan.Silent = append(w.Plan.Silent, kiosk.ID)
	ss.terminalHosts.add(kiosk.ID)
	hurried, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if _, err := service.End(caller.As(hurried, 0), req); err == nil || !strings.Contains(err.Error(), "may still be running: kiosk did not answer") {
		t.Errorf("a terminal whose connection is lost: %v", err)
	}
}

// fakeDistantEngine answers each ping after a round trip.
type fakeDistantEngine struct {
	presence.Engine
	roundTrip time.Duration
}

func (e fakeDistantEngine) Ping(ctx context.Context, _ identity.NodeID) (mesh.Pong, error) {
	if !retry.Pause(ctx, e.roundTrip) {
		return mesh.Pong{}, ctx.Err()
	}
	return mesh.Pong{Kind: mesh.PathLAN, RTT: e.roundTrip}, nil
}

func TestALongRoundTripIsNoLostPath(t *testing.T) {
	w := hosttest.New(t)
	device := w.Device("ship", "ship")
	w.Plan.Mesh.Peers = []mesh.Peer{{ID: device.ID}}

	for roundTrip, want := range map[time.Duration]string{1600 * time.Millisecond: "lan", time.Minute: "none"} {
		synctest.Test(t, func(t *testing.T) {
			peers := presence.New(presence.Config{View: w.View, Engine: fakeDistantEngine{roundTrip: roundTrip}, Plan: w.Host.Machine.Plan})
			sessions := &Sessions{machine: &w.Host.Machine, peers: peers}
			if path, _ := sessions.probePath(t.Context(), device); path.GetKind() != want {
				t.Errorf("at a round trip of %s the path is %q, want %q", roundTrip, path.GetKind(), want)
			}
		})
	}
}
