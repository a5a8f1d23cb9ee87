package sources

import (
	"cmp"
	"context"
	"slices"

	"connectrpc.com/connect/v2"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/node/controller"
	"warren/node/fault"
)

// program is the poller program of a controller, since this machine may have none.
func (s *Sources) program() agentlessv1connect.ProgramServiceClient {
	return controller.Client(s.controllers, agentlessv1connect.NewProgramServiceClient)
}

// explain turns the answer of a controller that knows no sources into an error for people.
func (s *Sources) explain(err error) error {
	if connect.CodeOf(err) != connect.CodeUnimplemented {
		return err
	}
	kind, _ := document.KindOf(document.Source)
	return s.documents.HeldBack(document.Source, kind.Since)
}

func (s *Sources) profiles(ctx context.Context) ([]*agentlessv1.ListedProfile, error) {
	if err := s.caller.Reader(ctx); err != nil {
		return nil, err
	}
	builtIn, err := s.program().BuiltInProfiles(ctx, &agentlessv1.BuiltInProfilesRequest{})
	if err != nil {
		return nil, s.explain(err)
	}
	own, err := s.documents.List(ctx, document.Profile)
	if err != nil {
		return nil, err
	}
	var out []*agentlessv1.ListedProfile
	for _, v := range own {
		p := listedProfile(v)
		checked, err := s.program().CheckProfile(ctx, p.GetProfile())
		p.Profile.Summary = checked.GetSummary()
		if err != nil {
			p.Profile.Summary = "it cannot be read: " + fault.Of(err).Message
		}
		out = append(out, p)
	}
	for _, p := range builtIn.GetProfiles() {
		if !slices.ContainsFunc(own, func(v *fleetv1.DocumentVersion) bool { return v.GetName() == p.GetName() }) {
			out = append(out, &agentlessv1.ListedProfile{Profile: p})
		}
	}
	slices.SortFunc(out, func(a, b *agentlessv1.ListedProfile) int {
		return cmp.Compare(a.GetProfile().GetName(), b.GetProfile().GetName())
	})
	return out, nil
}

func (s *Sources) saveProfile(ctx context.Context, p *agentlessv1.Profile) (*agentlessv1.ListedProfile, error) {
	w, err := s.documents.NewWriter(ctx, document.Draft{Kind: document.Profile, Name: p.GetName(), Body: p.GetText()})
	if err != nil {
		return nil, err
	}
	checked, err := s.program().CheckProfile(ctx, p)
	if err != nil {
		return nil, s.explain(err)
	}
	v, err := w.Write(ctx)
	out := listedProfile(v)
	out.Profile.Summary = checked.GetSummary()
	return out, err
}

func (s *Sources) removeProfile(ctx context.Context, name string, dryRun bool) (*agentlessv1.ListedProfile, error) {
	w, err := s.documents.NewWriter(ctx, document.Draft{Kind: document.Profile, Name: name, Deleted: true})
	if err != nil {
		return nil, err
	}
	v, err := s.documents.Get(ctx, document.Profile, name)
	switch {
	case fault.KindOf(err) == fault.NotFound:
		err = fault.Of(err).Try("warren sources profiles; a built-in profile can be replaced, but not removed")
	case err == nil && !dryRun:
		_, err = w.Write(ctx)
	}
	return listedProfile(v), err
}

func listedProfile(v *fleetv1.DocumentVersion) *agentlessv1.ListedProfile {
	return &agentlessv1.ListedProfile{Profile: &agentlessv1.Profile{Name: v.GetName(), Text: v.GetBody()}, Author: v.GetAuthor(), Time: v.GetTime()}
}
