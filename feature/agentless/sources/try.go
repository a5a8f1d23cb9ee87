package sources

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/consensus/trust"
	"warren/feature/agentless/signed"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/records"
)

// PollOnce makes a poller poll a draft (a source that has not been saved) once. The caller must be
// an admin or a manager.
func (s *Sources) PollOnce(ctx context.Context, draft *agentlessv1.Source, secret []byte) (*agentlessv1.TryResponse, error) {
	return s.tryDraft(ctx, &agentlessv1.SaveRequest{Source: draft, Secret: secret})
}

func (s *Sources) tryDraft(ctx context.Context, req *agentlessv1.SaveRequest) (*agentlessv1.TryResponse, error) {
	req = proto.CloneOf(req)
	req.Source = cmp.Or(req.GetSource(), &agentlessv1.Source{})
	req.Source.Name = cmp.Or(req.GetSource().GetName(), "test")

	req, err := s.withUniqueName(ctx, req)
	if err != nil {
		return nil, err
	}
	draft, err := s.buildSource(ctx, req)
	if err != nil {
		return nil, err
	}

	holdsSecret := func(d trust.Device) bool { return draft.GetSecret().GetSealed()[d.ID.String()] != nil }
	return s.askPollersInTurn(ctx, draft, holdsSecret, &agentlessv1.Request{What: &agentlessv1.Request_Draft{Draft: draft}})
}

// PollStored makes a poller poll a stored source once. The source's current poller is asked first.
func (s *Sources) PollStored(ctx context.Context, name string) (*agentlessv1.TryResponse, error) {
	stored, err := s.getByName(ctx, name)
	if err != nil {
		return nil, err
	}
	isCurrentPoller := func(d trust.Device) bool { return d.Name == stored.GetPoller() }
	return s.askPollersInTurn(ctx, stored.Signed.Source, isCurrentPoller, &agentlessv1.Request{What: &agentlessv1.Request_Name{Name: name}})
}

// askPollersInTurn signs a request for each poller of a source in turn, the preferred pollers
// first. It returns the first poll that finds the device online or offline. Failing that, it
// returns the first poll with the state unknown, or else the first error.
func (s *Sources) askPollersInTurn(ctx context.Context, source *agentlessv1.Source, isPreferred func(trust.Device) bool, unsigned *agentlessv1.Request) (*agentlessv1.TryResponse, error) {
	_, key, err := s.caller.Person(ctx)
	if err != nil {
		return nil, err
	}

	log := s.view.Now().Log
	pollers := records.Pollers(source, log)
	preferred := slices.DeleteFunc(slices.Clone(pollers), func(d trust.Device) bool { return !isPreferred(d) })
	rest := slices.DeleteFunc(pollers, isPreferred)

	var firstUnknown *agentlessv1.TryResponse
	var firstErr error
	for _, d := range slices.Concat(preferred, rest) {
		request, err := signed.SignRequest(unsigned, log, d.ID, key, time.Now())
		if err != nil {
			return nil, err
		}

		poll, err := controller.Client(s.controllers, agentlessv1connect.NewRelayServiceClient).PollOnce(ctx, &agentlessv1.PollOnceRequest{Request: request})
		res := &agentlessv1.TryResponse{Poller: d.Name, Poll: poll}
		switch {
		case err != nil:
			firstErr = cmp.Or(firstErr, err)
		case poll.GetState() == agentlessv1.PollState_POLL_STATE_UNKNOWN:
			firstUnknown = cmp.Or(firstUnknown, res)
		default:
			return res, nil
		}
	}

	switch {
	case firstUnknown != nil:
		return firstUnknown, nil
	case firstErr == nil:
		return nil, fault.New(fault.Unavailable, "the source %s has no poller left", source.GetName()).Try("warren sources set %s --poller NODE", source.GetName()).
			Says(fault.NoPoller)
	}
	return nil, firstErr
}
