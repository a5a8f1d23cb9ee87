package sources

import (
	"context"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/source"
	"warren/node/directory"
	"warren/node/fault"
)

// service implements SourceService in the local API.
type service struct{ sources *Sources }

func (service) Kinds(context.Context, *agentlessv1.KindsRequest) (*agentlessv1.KindsResponse, error) {
	return &agentlessv1.KindsResponse{Kinds: source.Kinds()}, nil
}

func (s service) List(ctx context.Context, req *agentlessv1.ListRequest) (*agentlessv1.ListResponse, error) {
	all, err := s.sources.List(ctx, req.GetName())
	if err != nil {
		return nil, err
	}

	log := s.sources.view.Shown(s.sources.caller.Self)
	if req.GetHost() != "" {
		adopted, err := directory.FindHost(log, req.GetHost())
		if err == nil && adopted == nil {
			err = fault.New(fault.NotFound, "there is no adopted host %.80q", req.GetHost()).Try("warren gateway hosts")
		}
		if err != nil {
			return nil, err
		}
		all = filterByHost(all, adopted, log)
	}

	out := &agentlessv1.ListResponse{}
	for _, listed := range all {
		out.Sources = append(out.Sources, listed.SourceStatus)
	}
	return out, nil
}

func (s service) Save(ctx context.Context, req *agentlessv1.SaveRequest) (*agentlessv1.SourceStatus, error) {
	return s.sources.Save(ctx, req)
}

func (s service) Remove(ctx context.Context, req *agentlessv1.RemoveRequest) (*agentlessv1.SourceStatus, error) {
	return s.sources.Remove(ctx, req.GetName(), req.GetDryRun())
}

func (s service) Try(ctx context.Context, req *agentlessv1.TryRequest) (*agentlessv1.TryResponse, error) {
	if req.GetDraft() != nil {
		return s.sources.tryDraft(ctx, req.GetDraft())
	}
	return s.sources.PollStored(ctx, req.GetName())
}

func (s service) Profiles(ctx context.Context, _ *agentlessv1.ProfilesRequest) (*agentlessv1.ProfilesResponse, error) {
	all, err := s.sources.listProfiles(ctx)
	return &agentlessv1.ProfilesResponse{Profiles: all}, err
}

func (s service) SaveProfile(ctx context.Context, p *agentlessv1.Profile) (*agentlessv1.ListedProfile, error) {
	return s.sources.saveProfile(ctx, p)
}

func (s service) RemoveProfile(ctx context.Context, req *agentlessv1.RemoveRequest) (*agentlessv1.ListedProfile, error) {
	return s.sources.removeProfile(ctx, req.GetName(), req.GetDryRun())
}
