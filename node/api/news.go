package api

import (
	"context"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/gossip"
	"warren/node/caller"
	"warren/node/catchup"
	"warren/node/fault"
	"warren/node/view"
)

// Limits on peers' requests for updates. They can be low, because a peer that follows the gossip
// asks once per change, and a peer that was away for long gets everything in one response.
const (
	newerPerSecond   = 1
	newerBurst       = 8
	newerConcurrency = 4
	newerWait        = 0 // the caller can ask another peer
)

// NewsService lets peers inside the overlay get updates ("news") from this machine, so that these
// spread even without a controller. Updates are the trust log (the signed history of membership),
// the policy, revocations, and peers' addresses and presence.
type NewsService struct {
	// Facts returns the signed keys and endpoints to pass on to a peer.
	Facts func() []*warrenv1.Statement
	// Visited merges the updates that a Visit call brings, and returns the response.
	Visited func(news *warrenv1.View) (*warrenv1.VisitResponse, error)

	view   *view.Cache              // this machine's copy of the mesh's state
	absent func() []gossip.Absentee // lists the offline machines
	rates  *Rates
	slots  chan struct{} // limits concurrent calls of Newer
}

// NewNewsService serves the state in v, and the last gossip metadata of the absent machines.
func NewNewsService(v *view.Cache, absent func() []gossip.Absentee) NewsService {
	return NewsService{Facts: v.Facts().All, view: v, absent: absent, rates: newRates(time.Second/newerPerSecond, newerBurst, newerWait), slots: make(chan struct{}, newerConcurrency)}
}

// Newer returns the state that is newer than the caller's position. It implements NewsService.
func (s NewsService) Newer(ctx context.Context, req *warrenv1.NewerRequest) (*warrenv1.View, error) {
	p, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.rates.Allow(ctx, p.ID); err != nil {
		return nil, err
	}

	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
	default:
		return nil, fault.New(fault.Unavailable, "too many requests at once").Try("another peer")
	}

	if mesh := s.view.Now().Log.Mesh(); string(req.GetMesh()) != string(mesh[:]) {
		return nil, fault.New(fault.Invalid, "this machine is in another mesh")
	}
	v := s.view.Answer(req)
	v.Facts = s.Facts()
	if log := s.view.Now().Log; log.IsController(p.ID) { // a restored one takes this for the whole answer
		v.Kept = catchup.KeptReports(log)
	}
	return v, nil
}

// Absent returns offline machines' last gossip metadata, which says whether they are merely asleep.
// The caller names the machines, each with the counter of the metadata that it has, and gets only
// newer metadata. Controllers may ask about all machines, and technicians' machines about the
// customers that they may see. It implements NewsService.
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

	callerCounters := make(map[string]uint64, len(req.GetMachines()))
	for _, m := range req.GetMachines() {
		callerCounters[string(m.GetNode())] = m.GetCounter()
	}

	out := &warrenv1.AbsentResponse{}
	for _, a := range s.absent() {
		if counter, asked := callerCounters[string(a.ID[:])]; !asked || a.Counter <= counter {
			continue
		}
		if _, shown := visible.Device(a.ID); shown {
			out.Metadata = append(out.Metadata, a.Metadata)
		}
	}
	return out, nil
}

// Visit exchanges updates and presence with a technician's machine. A large mesh gossips in
// separate groups, which such machines link by calling one member of each. It implements
// NewsService.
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
