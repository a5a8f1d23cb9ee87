package monitoring

import (
	"context"
	"crypto/ed25519"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/host/hosttest"
	"warren/node/peertls"
	"warren/session"
)

// watched is d's live view, where the owner has verbs, and their request for it.
func watched(t *testing.T, w *hosttest.World, d trust.Device, verbs ...string) (*liveSource, identity.NodeID, *fleetv1.LiveRequest) {
	key, _ := w.Owner.Public().(ed25519.PublicKey)
	w.Plan.Session = session.Plan{
		Self: d.ID, Technicians: []session.Technician{{Key: key, Node: w.Self}},
		Grants: []session.Grant{{Technician: key, Verbs: verbs}, {Technician: make([]byte, 32), Verbs: []string{"shell"}}},
	}
	claim, options := liveClaim(w.Self, d.ID)
	proof, err := w.Owner.Sign(nil, claim, options)
	if err != nil {
		t.Fatal(err)
	}
	return newLiveSource(w.View, w.Host.Machine.Plan), w.Self, &fleetv1.LiveRequest{Proof: proof}
}

func TestLiveViewIsTheDevicesDecision(t *testing.T) {
	w := hosttest.New(t)
	web := w.Device("web", "web")
	laptop := w.Device("laptop", "laptop", func(r *warrenv1.DeviceRecord) { r.Ownership = warrenv1.Ownership_OWNERSHIP_BYOD })
	refuses := func(what string, s *liveSource, viewer identity.NodeID, req *fleetv1.LiveRequest) {
		if err := s.streamFrames(t.Context(), viewer, req, func(*fleetv1.LiveFrame) error { return io.EOF }); fault.KindOf(err) != fault.Denied {
			t.Errorf("%s: %v", what, err)
		}
	}
	s, viewer, forLaptop := watched(t, w, laptop, "view")
	refuses("a private machine", s, viewer, forLaptop)
	s, _, req := watched(t, w, web, "ping")
	refuses("only ping", s, viewer, req)
	s, _, _ = watched(t, w, web, "view")
	w.Plan.Session.Grants[0].Host = "nas"
	refuses("a grant on a host behind it", s, viewer, req)
	s, _, _ = watched(t, w, web, "ping", "view")
	refuses("without the technician's key", s, viewer, &fleetv1.LiveRequest{})
	refuses("signed for another device", s, viewer, forLaptop)
	refuses("from another machine", s, laptop.ID, req)

	synctest.Test(t, func(t *testing.T) {
		frames := 0
		err := s.streamFrames(t.Context(), viewer, req, func(*fleetv1.LiveFrame) error {
			if frames++; frames > 1 {
				return io.EOF
			}
			w.Plan.Session.Grants = nil
			return nil
		})
		if frames != 1 || fault.KindOf(err) != fault.Denied || len(s.viewers) > 0 {
			t.Errorf("the right went after one frame: %d frames, %d viewers left, %v", frames, len(s.viewers), err)
		}
	})
}

func TestLiveViewersAreBounded(t *testing.T) {
	var s liveSource
	for machine, want := range []int{maxViewsPerMachine, maxViews - maxViewsPerMachine, 0} {
		got := 0
		for got <= maxViews && s.addViewer(identity.NodeID{byte(machine)}) {
			got++
		}
		if got != want {
			t.Errorf("machine %d got %d views, want %d", machine, got, want)
		}
	}
}

func TestLiveViewSaysWhyItEnded(t *testing.T) {
	w := hosttest.New(t)
	s, viewer, req := watched(t, w, w.Device("web", "web"), "ping")
	_, live := rpc.Service(fleetv1connect.RegisterLiveServiceHandler).Handler(s, host.PeerOptions(host.MaxPeerMessage)...)
	for want, config := range map[fault.Code]*http.Server{
		fault.NoGrant: peertls.Server(live, func(ctx context.Context, _ net.Conn) context.Context {
			return peertls.WithPeer(ctx, peertls.Peer{ID: viewer})
		}),
		fault.ConnectionLost: peertls.Server(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }), nil),
	} {
		server := httptest.NewUnstartedServer(nil)
		server.Config = config
		server.Start()
		dial := func(context.Context) (net.Conn, error) { return net.Dial("tcp", server.Listener.Addr().String()) }
		if err := relayLive(t.Context(), dial, "web", req, nil); fault.Of(err).Said.Code != want {
			t.Errorf("want %s: %v", want, err)
		}
		server.Close()
	}
	synctest.Test(t, func(t *testing.T) {
		silent := func(context.Context) (net.Conn, error) { <-t.Context().Done(); return nil, io.EOF }
		if err := relayLive(t.Context(), silent, "web", req, nil); fault.Of(err).Said.Code != fault.DeviceSilent {
			t.Errorf("a silent device: %v", err)
		}
	})
}
