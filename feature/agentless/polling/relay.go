package polling

import (
	"context"
	"fmt"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/feature/agentless/signed"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/peertls"
	"warren/node/records"
)

func cannotPoll(name, why string) error {
	return fault.New(fault.Unavailable, "%s cannot poll: %s", name, why).Try("another poller, with --poller")
}

// relayService passes technicians' requests on to pollers, on a controller.
type relayService struct{ *Poller }

// PollOnce implements RelayService.
func (s relayService) PollOnce(ctx context.Context, req *agentlessv1.PollOnceRequest) (*agentlessv1.Poll, error) {
	log := s.machine.Trust()
	r, _, err := signed.OpenRequest(req.GetRequest(), log, time.Now())
	if err != nil {
		return nil, err
	}
	id, _ := identity.ParseNodeID(r.GetPoller()) // no device has the zero ID
	poller, ok := log.Device(id)
	switch {
	case !ok || !records.CanPoll(poller):
		return nil, fault.New(fault.Invalid, "the poller has to be a managed member").Try("warren devices")
	case id == s.machine.ID:
		return onceService(s).PollOnce(peertls.WithPeer(ctx, peertls.Peer{ID: id}), req)
	}
	if _, err := s.peers.ReachOnline(ctx, poller); err != nil {
		return nil, err
	}
	remote, hangUp := client.PeerService(s.peerPort(id), agentlessv1connect.NewRelayServiceClient)
	defer hangUp()
	return remote.PollOnce(ctx, req)
}

// nudge asks a member to follow the controllers. It returns why the member cannot poll, or "" if it
// can or has not answered.
func (p *Poller) nudge(ctx context.Context, id identity.NodeID) string {
	ctx, cancel := context.WithTimeout(peertls.WithPeer(ctx, peertls.Peer{ID: p.machine.ID}), peerTimeout)
	defer cancel()
	var member agentlessv1connect.NudgeServiceClient = nudgeService{p}
	if id != p.machine.ID {
		remote, hangUp := client.PeerService(p.peerPort(id), agentlessv1connect.NewNudgeServiceClient)
		defer hangUp()
		member = remote
	}
	res, _ := member.Nudge(ctx, &agentlessv1.NudgeRequest{}) // after an error, there is no reason
	why := res.GetUnable()
	if why == "" {
		return ""
	}
	if !identity.ValidText(why, 200) {
		why = "it gives no readable reason"
	}
	d, _ := p.machine.Trust().Device(id)
	return fmt.Sprintf("%s cannot poll: %s", d.Name, why)
}

// CannotPoll returns, on a controller, why the poller with a NodeID cannot poll at all, such as "gw
// cannot poll: it does not run Linux". It returns "" if the poller can, or has not said.
func (p *Poller) CannotPoll(node string) string {
	id, err := identity.ParseNodeID(node)
	if err != nil || p.dispatcher == nil {
		return ""
	}
	return p.dispatcher.cannotPoll(id)
}

// profileService answers requests about SNMP profiles on a controller, by asking the poller
// program, which alone can read them.
type profileService struct {
	agentlessv1connect.UnimplementedProgramServiceHandler
	runner *runner
}

// CheckProfile implements ProgramService.
func (s profileService) CheckProfile(ctx context.Context, req *agentlessv1.Profile) (*agentlessv1.Profile, error) {
	return withProgram(ctx, s.runner, func(c program) (*agentlessv1.Profile, error) { return c.CheckProfile(ctx, req) })
}

// BuiltInProfiles implements ProgramService.
func (s profileService) BuiltInProfiles(ctx context.Context, req *agentlessv1.BuiltInProfilesRequest) (*agentlessv1.BuiltInProfilesResponse, error) {
	return withProgram(ctx, s.runner, func(c program) (*agentlessv1.BuiltInProfilesResponse, error) { return c.BuiltInProfiles(ctx, req) })
}
