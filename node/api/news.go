package api

import (
	"context"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/gossip"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/view"
)

// What peers may ask of each other's View: who follows the gossip asks once a
// change, and whoever was away for long gets all in one answer.
const (
	newerPerSecond = 1
	newerAtOnce    = 8
	newerTogether  = 4
	newerWait      = 0 // the caller can ask another peer
)

// NewsService answers members inside the overlay that hold less of the log,
// the policy or the revocations than this machine.
type NewsService struct {
	// Facts are those that a peer is given, and Visited answers a technician's machine.
	Facts   func() []*warrenv1.Statement
	Visited func(news *warrenv1.View) (*warrenv1.VisitResponse, error)

	view   *view.Cache
	absent func() []gossip.Absentee
	rates  *Rates
	busy   chan struct{}
}

// NewNewsService serves what v holds, and what absent machines have last said.
func NewNewsService(v *view.Cache, absent func() []gossip.Absentee) NewsService {
	return NewsService{Facts: v.Facts().All, view: v, absent: absent, rates: newRates(newerPerSecond, newerAtOnce, newerWait), busy: make(chan struct{}, newerTogether)}
}

// Newer implements NewsService.
func (s NewsService) Newer(ctx context.Context, req *warrenv1.NewerRequest) (*warrenv1.View, error) {
	p, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.rates.Allow(ctx, p.ID); err != nil {
		return nil, err
	}
	select {
	case s.busy <- struct{}{}:
		defer func() { <-s.busy }()
	default:
		return nil, fault.New(fault.Unavailable, "too many requests at once").Try("another peer")
	}
	if mesh := s.view.Now().Log.Mesh(); string(req.GetMesh()) != string(mesh[:]) {
		return nil, fault.New(fault.Invalid, "this machine is in another mesh")
	}
	v := s.view.Answer(req)
	v.Facts = s.Facts()
	return v, nil
}

// Absent implements NewsService. It answers controllers, and technicians' machines about the
// customers that their technician may see.
func (s NewsService) Absent(ctx context.Context, req *warrenv1.AbsentRequest) (*warrenv1.AbsentResponse, error) {
	p, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.rates.Allow(ctx, p.ID); err != nil {
		return nil, err
	}
	log := s.view.Now().Log
	visible := log.Unfiltered()
	if !log.IsController(p.ID) {
		t, ok := log.TechnicianOfNode(p.ID)
		if !ok || t.Revoked {
			return nil, fault.New(fault.Denied, "no technician works from node %s", p.ID.Short()).Because("no-technician")
		}
		visible = log.Only(s.view.Visible(p.ID, t.Name))
	}
	held := make(map[string]uint64, len(req.GetMachines()))
	for _, m := range req.GetMachines() {
		held[string(m.GetNode())] = m.GetCounter()
	}
	out := &warrenv1.AbsentResponse{}
	for _, a := range s.absent() {
		if counter, asked := held[string(a.ID[:])]; !asked || a.Counter <= counter {
			continue
		}
		if _, shown := visible.Device(a.ID); shown {
			out.Metadata = append(out.Metadata, a.Metadata)
		}
	}
	return out, nil
}

// Visit implements NewsService.
func (s NewsService) Visit(ctx context.Context, req *warrenv1.VisitRequest) (*warrenv1.VisitResponse, error) {
	p, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	if t, ok := s.view.Now().Log.TechnicianOfNode(p.ID); !ok || t.Revoked {
		return nil, fault.New(fault.Denied, "no technician works from node %s", p.ID.Short()).Because("no-technician")
	}
	if err := s.rates.Allow(ctx, p.ID); err != nil {
		return nil, err
	}
	return s.Visited(req.GetNews())
}
