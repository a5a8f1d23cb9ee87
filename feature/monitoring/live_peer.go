package monitoring

import (
	"context"
	"crypto/ed25519"
	"slices"
	"sync"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/fleet/metrics"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/plan"
	"warren/node/view"
	"warren/session"
)

// How many live views a device serves at once: in total, and to any one machine.
const (
	maxViews           = 16
	maxViewsPerMachine = 8
)

// liveSource serves this machine's live view to technicians. It authorises them by this machine's
// own plan, without asking a controller.
type liveSource struct {
	view *view.Cache
	plan func() plan.Plan

	mu      sync.Mutex
	viewers []identity.NodeID // one entry for each open view
}

func newLiveSource(v *view.Cache, p func() plan.Plan) *liveSource {
	return &liveSource{view: v, plan: p}
}

// Watch implements LiveService for peers.
func (s *liveSource) Watch(ctx context.Context, req *fleetv1.LiveRequest, out fleetv1connect.LiveServiceWatchServerStream) error {
	p, err := caller.Peer(ctx)
	if err != nil {
		return err
	}
	return s.streamFrames(ctx, p.ID, req, out.Send)
}

// streamFrames sends frames until ctx ends. It authorises the viewer again before each frame.
func (s *liveSource) streamFrames(ctx context.Context, viewer identity.NodeID, req *fleetv1.LiveRequest, send func(*fleetv1.LiveFrame) error) error {
	if err := s.authoriseViewer(viewer, req.GetProof()); err != nil {
		return err
	}

	if !s.addViewer(viewer) {
		return fault.New(fault.Unavailable, "too many live views of this device are open").Try("close one, or again later").Says(fault.DeviceBusy)
	}
	defer s.removeViewer(viewer)

	return metrics.Live(ctx, req.GetProcesses(), func(f *fleetv1.LiveFrame) error {
		if err := s.authoriseViewer(viewer, req.GetProof()); err != nil {
			return err
		}
		return send(f)
	})
}

// authoriseViewer returns an error unless the viewer is a technician's machine, proof is that
// technician's signature of liveClaim, and a grant lets the technician monitor this machine. Any
// verb other than ping is enough for that.
func (s *liveSource) authoriseViewer(viewer identity.NodeID, proof []byte) error {
	p := s.plan().Session
	self, _ := s.view.Now().Log.Device(p.Self)
	if err := checkHasLiveView(self); err != nil {
		return err
	}

	claim, options := liveClaim(viewer, p.Self)
	for _, t := range p.Technicians {
		// A grant with a Host is for another host that is reached through this machine, and so does
		// not count.
		allowsWatching := func(g session.Grant) bool {
			return g.Host == "" && t.Key.Equal(g.Technician) && g.Monitors()
		}
		if t.Node == viewer && slices.ContainsFunc(p.Grants, allowsWatching) && ed25519.VerifyWithOptions(t.Key, claim, proof, options) == nil {
			return nil
		}
	}

	return fault.New(fault.Denied, "the policy does not let you watch this device: that takes a verb other than ping").
		Try("warren policy show").Because("refused").Says(fault.NoGrant)
}

// liveClaim returns the message that a technician signs to watch a device, with the options for the
// signature. The signature is needed because the tunnel identifies only the machine, whose other
// users can reach the peer port too. The signing context (Ed25519ctx, RFC 8032) keeps the signature
// from being valid for any other purpose.
func liveClaim(viewer, device identity.NodeID) ([]byte, *ed25519.Options) {
	return slices.Concat(viewer[:], device[:]), &ed25519.Options{Context: "warren live view"}
}

// checkHasLiveView returns an error for a private device, which offers no live view.
func checkHasLiveView(d trust.Device) error {
	if d.Ownership != warrenv1.Ownership_OWNERSHIP_BYOD {
		return nil
	}
	return fault.New(fault.Denied, "%q is a private device: it does not show what runs on it", d.Name).
		Try("warren device %s, for what its owner shares", d.Name).Because("private")
}

// addViewer counts a new view, and reports whether the limits allowed it.
func (s *liveSource) addViewer(viewer identity.NodeID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	viewCount := 0
	for _, v := range s.viewers {
		if v == viewer {
			viewCount++
		}
	}
	if viewCount == maxViewsPerMachine || len(s.viewers) == maxViews {
		return false
	}

	s.viewers = append(s.viewers, viewer)
	return true
}

func (s *liveSource) removeViewer(viewer identity.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.viewers, viewer)
	s.viewers = slices.Delete(s.viewers, i, i+1)
}
