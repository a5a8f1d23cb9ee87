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

// How many live views a device serves at once: in all, and to one machine.
const (
	maxViewers     = 16
	maxViewersEach = 8
)

// liveSource shows technicians what this machine does. It decides by its own plan,
// and asks no controller.
type liveSource struct {
	view *view.Cache
	plan func() plan.Plan

	mu      sync.Mutex
	viewers []identity.NodeID // once for each view
}

// newLiveSource serves the machine that has this View and this plan.
func newLiveSource(v *view.Cache, p func() plan.Plan) *liveSource {
	return &liveSource{view: v, plan: p}
}

// Watch implements LiveService for peers.
func (s *liveSource) Watch(ctx context.Context, req *fleetv1.LiveRequest, out fleetv1connect.LiveServiceWatchServerStream) error {
	p, err := caller.Peer(ctx)
	if err != nil {
		return err
	}
	return s.serve(ctx, p.ID, req, out.Send)
}

func (s *liveSource) serve(ctx context.Context, viewer identity.NodeID, req *fleetv1.LiveRequest, send func(*fleetv1.LiveFrame) error) error {
	if err := s.authorise(viewer, req.GetProof()); err != nil {
		return err
	}
	if !s.enter(viewer) {
		return fault.New(fault.Unavailable, "too many live views of this device are open").Try("close one, or again later").Says(fault.DeviceBusy)
	}
	defer s.leave(viewer)
	return metrics.Live(ctx, req.GetProcesses(), func(f *fleetv1.LiveFrame) error {
		if err := s.authorise(viewer, req.GetProof()); err != nil {
			return err
		}
		return send(f)
	})
}

// authorise lets in a technician who has any verb but ping here.
func (s *liveSource) authorise(viewer identity.NodeID, proof []byte) error {
	p := s.plan().Session
	here, _ := s.view.Now().Log.Device(p.Self)
	if err := hasLiveView(here); err != nil {
		return err
	}
	claim, options := liveClaim(viewer, p.Self)
	for _, t := range p.Technicians {
		reads := func(g session.Grant) bool {
			return g.Host == "" && t.Key.Equal(g.Technician) && g.Monitors()
		}
		if t.Node == viewer && slices.ContainsFunc(p.Grants, reads) && ed25519.VerifyWithOptions(t.Key, claim, proof, options) == nil {
			return nil
		}
	}
	return fault.New(fault.Denied, "the policy does not let you watch this device: that takes a verb other than ping").
		Try("warren policy show").Because("refused").Says(fault.NoGrant)
}

// liveClaim is what a technician signs to watch a device. The tunnel proves only
// the machine, and its other users can reach the peer port too. The context
// (Ed25519ctx, RFC 8032) keeps the signature from passing for any other.
func liveClaim(viewer, device identity.NodeID) ([]byte, *ed25519.Options) {
	return slices.Concat(viewer[:], device[:]), &ed25519.Options{Context: "warren live view"}
}

func hasLiveView(d trust.Device) error {
	if d.Ownership != warrenv1.Ownership_OWNERSHIP_BYOD {
		return nil
	}
	return fault.New(fault.Denied, "%q is a private device: it does not show what runs on it", d.Name).
		Try("warren device %s, for what its owner shares", d.Name).Because("private")
}

func (s *liveSource) enter(viewer identity.NodeID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := 0
	for _, v := range s.viewers {
		if v == viewer {
			own++
		}
	}
	if own == maxViewersEach || len(s.viewers) == maxViewers {
		return false
	}
	s.viewers = append(s.viewers, viewer)
	return true
}

func (s *liveSource) leave(viewer identity.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.viewers, viewer)
	s.viewers = slices.Delete(s.viewers, i, i+1)
}
