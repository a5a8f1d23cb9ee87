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

func errCannotPoll(pollerName, reason string) error {
	return fault.New(fault.Unavailable, "%s cannot poll: %s", pollerName, reason).Try("another poller, with --poller").Says(fault.PollerFailed, pollerName, reason)
}

// relayService runs on a controller, and forwards a technician's request for a single poll to the
// poller that the request names.
type relayService struct{ *Poller }

// PollOnce implements RelayService.
func (s relayService) PollOnce(ctx context.Context, req *agentlessv1.PollOnceRequest) (*agentlessv1.Poll, error) {
	log := s.machine.Trust()
	request, _, err := signed.OpenRequest(req.GetRequest(), log, time.Now())
	if err != nil {
		return nil, err
	}

	// A malformed ID becomes the zero ID, which no device has.
	id, _ := identity.ParseNodeID(request.GetPoller())
	poller, ok := log.Device(id)
	switch {
	case !ok || !records.CanPoll(poller):
		return nil, fault.New(fault.Invalid, "the poller has to be a managed member").Try("warren devices")
	case id == s.machine.ID:
		// This controller is the poller itself, so it calls its own service and names itself as the
		// caller.
		return onceService(s).PollOnce(peertls.WithPeer(ctx, peertls.Peer{ID: id}), req)
	}

	if _, err := s.peers.ReachOnline(ctx, poller); err != nil {
		return nil, err
	}
	remote, hangUp := client.PeerService(s.peerDialer(id), agentlessv1connect.NewRelayServiceClient)
	defer hangUp()
	return remote.PollOnce(ctx, req)
}

// nudgeMember asks a member to fetch its sources from the controllers. It returns why the member
// cannot poll, or "" if it can or has not answered.
func (p *Poller) nudgeMember(ctx context.Context, id identity.NodeID) string {
	// The context names this controller as the caller, for the case that it nudges itself.
	ctx, cancel := context.WithTimeout(peertls.WithPeer(ctx, peertls.Peer{ID: p.machine.ID}), peerTimeout)
	defer cancel()

	var member agentlessv1connect.NudgeServiceClient = nudgeService{p}
	if id != p.machine.ID {
		remote, hangUp := client.PeerService(p.peerDialer(id), agentlessv1connect.NewNudgeServiceClient)
		defer hangUp()
		member = remote
	}

	res, _ := member.Nudge(ctx, &agentlessv1.NudgeRequest{}) // an error leaves the reason empty
	reason := res.GetUnable()
	if reason == "" {
		return ""
	}

	if !identity.ValidText(reason, 200) {
		reason = "it gives no readable reason"
	}
	d, _ := p.machine.Trust().Device(id)
	return fmt.Sprintf("%s cannot poll: %s", d.Name, reason)
}

// UnableReasonOf returns why the poller with the given NodeID cannot poll at all, such as "gw
// cannot poll: it does not run Linux". It returns "" if the poller can poll or has given no reason,
// and if this machine is not a controller.
func (p *Poller) UnableReasonOf(node string) string {
	id, err := identity.ParseNodeID(node)
	if err != nil || p.dispatcher == nil {
		return ""
	}
	return p.dispatcher.unableReasonOf(id)
}

// profileService answers requests about SNMP profiles on a controller. It forwards them to the
// poller program, since only that program can parse profiles.
type profileService struct {
	agentlessv1connect.UnimplementedProgramServiceHandler
	runner *runner
}

// CheckProfile implements ProgramService.
func (s profileService) CheckProfile(ctx context.Context, req *agentlessv1.Profile) (*agentlessv1.Profile, error) {
	return withProgram(ctx, s.runner, func(c programClient) (*agentlessv1.Profile, error) { return c.CheckProfile(ctx, req) })
}

// BuiltInProfiles implements ProgramService.
func (s profileService) BuiltInProfiles(ctx context.Context, req *agentlessv1.BuiltInProfilesRequest) (*agentlessv1.BuiltInProfilesResponse, error) {
	return withProgram(ctx, s.runner, func(c programClient) (*agentlessv1.BuiltInProfilesResponse, error) {
		return c.BuiltInProfiles(ctx, req)
	})
}
