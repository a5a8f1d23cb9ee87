package sources

import (
	"context"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/source"
	"warren/node/directory"
	"warren/node/fault"
)

// service implements SourceService.
type service struct{ sources *Sources }

func (service) Kinds(context.Context, *agentlessv1.KindsRequest) (*agentlessv1.KindsResponse, error) {
	return &agentlessv1.KindsResponse{Kinds: source.Kinds()}, nil
}

func (x service) List(ctx context.Context, req *agentlessv1.ListRequest) (*agentlessv1.ListResponse, error) {
	all, err := x.sources.List(ctx, req.GetName())
	if err != nil {
		return nil, err
	}
	log := x.sources.view.Shown(x.sources.caller.Self)
	if req.GetHost() != "" {
		h, err := directory.FindHost(log, req.GetHost())
		if err == nil && h == nil {
			err = fault.New(fault.NotFound, "there is no adopted host %.80q", req.GetHost()).Try("warren gateway hosts")
		}
		if err != nil {
			return nil, err
		}
		all = filterByHost(all, h, log)
	}
	out := &agentlessv1.ListResponse{}
	for _, l := range all {
		out.Sources = append(out.Sources, l.SourceStatus)
	}
	return out, nil
}

func (x service) Save(ctx context.Context, req *agentlessv1.SaveRequest) (*agentlessv1.SourceStatus, error) {
	return x.sources.Save(ctx, req)
}

func (x service) Remove(ctx context.Context, req *agentlessv1.RemoveRequest) (*agentlessv1.SourceStatus, error) {
	return x.sources.Remove(ctx, req.GetName(), req.GetDryRun())
}

func (x service) Try(ctx context.Context, req *agentlessv1.TryRequest) (*agentlessv1.TryResponse, error) {
	if req.GetDraft() != nil {
		return x.sources.tryDraft(ctx, req.GetDraft())
	}
	return x.sources.PollStored(ctx, req.GetName())
}

func (x service) Profiles(ctx context.Context, _ *agentlessv1.ProfilesRequest) (*agentlessv1.ProfilesResponse, error) {
	all, err := x.sources.profiles(ctx)
	return &agentlessv1.ProfilesResponse{Profiles: all}, err
}

func (x service) SaveProfile(ctx context.Context, p *agentlessv1.Profile) (*agentlessv1.ListedProfile, error) {
	return x.sources.saveProfile(ctx, p)
}

func (x service) RemoveProfile(ctx context.Context, req *agentlessv1.RemoveRequest) (*agentlessv1.ListedProfile, error) {
	return x.sources.removeProfile(ctx, req.GetName(), req.GetDryRun())
}
