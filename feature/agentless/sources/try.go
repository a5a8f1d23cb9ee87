package sources

import (
	"cmp"
	"context"
	"slices"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/consensus/trust"
	"warren/feature/agentless/signed"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/records"
)

// PollOnce has a source that is not stored polled. It is for admins.
func (s *Sources) PollOnce(ctx context.Context, draft *agentlessv1.Source, secret []byte) (*agentlessv1.TryResponse, error) {
	return s.tryDraft(ctx, &agentlessv1.SaveRequest{Source: draft, Secret: secret})
}

func (s *Sources) tryDraft(ctx context.Context, req *agentlessv1.SaveRequest) (*agentlessv1.TryResponse, error) {
	draft, err := s.complete(ctx, req)
	if err != nil {
		return nil, err
	}
	draft.Name = cmp.Or(draft.GetName(), "test")
	holdsSecret := func(d trust.Device) bool { return draft.GetSecret().GetSealed()[d.ID.String()] != nil }
	return s.ask(ctx, draft, holdsSecret, &agentlessv1.Request{What: &agentlessv1.Request_Draft{Draft: draft}})
}

// PollStored has a stored source polled once.
func (s *Sources) PollStored(ctx context.Context, name string) (*agentlessv1.TryResponse, error) {
	stored, err := s.one(ctx, name)
	if err != nil {
		return nil, err
	}
	polls := func(d trust.Device) bool { return d.Name == stored.GetPoller() }
	return s.ask(ctx, stored.Signed.Source, polls, &agentlessv1.Request{What: &agentlessv1.Request_Name{Name: name}})
}

// ask gives the answer of the first poller that can poll, beginning with the preferred ones.
func (s *Sources) ask(ctx context.Context, source *agentlessv1.Source, preferred func(trust.Device) bool, what *agentlessv1.Request) (*agentlessv1.TryResponse, error) {
	_, key, err := s.caller.Person(ctx)
	if err != nil {
		return nil, err
	}
	log := s.view.Now().Log
	pollers := records.Pollers(source, log)
	first := slices.DeleteFunc(slices.Clone(pollers), func(d trust.Device) bool { return !preferred(d) })
	var unable *agentlessv1.TryResponse
	var failure error
	for _, d := range append(first, slices.DeleteFunc(pollers, preferred)...) {
		request, err := signed.SignRequest(what, log, d.ID, key, time.Now())
		if err != nil {
			return nil, err
		}
		poll, err := controller.Client(s.controllers, agentlessv1connect.NewRelayServiceClient).PollOnce(ctx, &agentlessv1.PollOnceRequest{Request: request})
		res := &agentlessv1.TryResponse{Poller: d.Name, Poll: poll}
		switch {
		case err != nil:
			failure = cmp.Or(failure, err)
		case poll.GetState() == agentlessv1.PollState_POLL_STATE_UNKNOWN:
			unable = cmp.Or(unable, res)
		default:
			return res, nil
		}
	}
	switch {
	case unable != nil:
		return unable, nil
	case failure == nil:
		return nil, fault.New(fault.Unavailable, "the source %s has no poller left", source.GetName()).Try("warren sources set %s --poller NODE", source.GetName())
	}
	return nil, s.explain(failure)
}
