package sources

import (
	"cmp"
	"context"
	"slices"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/internal/textfile"
	"warren/node/controller"
	"warren/node/fault"
)

// controllerProgram returns a client for the poller program on a controller. Only that program can
// parse SNMP profiles, and this machine may not have it.
func (s *Sources) controllerProgram() agentlessv1connect.ProgramServiceClient {
	return controller.Client(s.controllers, agentlessv1connect.NewProgramServiceClient)
}

// listProfiles returns the stored and the built-in SNMP profiles, sorted by name. A stored profile
// hides a built-in profile of the same name.
func (s *Sources) listProfiles(ctx context.Context) ([]*agentlessv1.ListedProfile, error) {
	if err := s.caller.Reader(ctx); err != nil {
		return nil, err
	}

	builtIn, err := s.controllerProgram().BuiltInProfiles(ctx, &agentlessv1.BuiltInProfilesRequest{})
	if err != nil {
		return nil, err
	}
	stored, err := s.documents.List(ctx, document.Profile)
	if err != nil {
		return nil, err
	}

	var out []*agentlessv1.ListedProfile
	for _, v := range stored {
		p := listedProfile(v)
		checked, err := s.controllerProgram().CheckProfile(ctx, p.GetProfile())
		p.Profile.Summary = checked.GetSummary()
		if err != nil {
			p.Profile.Summary = "it cannot be read: " + fault.Of(err).Message
		}
		out = append(out, p)
	}

	for _, p := range builtIn.GetProfiles() {
		if !slices.ContainsFunc(stored, func(v *fleetv1.DocumentVersion) bool { return v.GetName() == p.GetName() }) {
			out = append(out, &agentlessv1.ListedProfile{Profile: p})
		}
	}

	slices.SortFunc(out, func(a, b *agentlessv1.ListedProfile) int {
		return cmp.Compare(a.GetProfile().GetName(), b.GetProfile().GetName())
	})
	return out, nil
}

// saveProfile signs and stores a profile, once a controller's poller program has accepted it.
func (s *Sources) saveProfile(ctx context.Context, p *agentlessv1.Profile) (*agentlessv1.ListedProfile, error) {
	text, err := textfile.Decode(p.GetText())
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}
	w, err := s.documents.NewWriter(ctx, document.Draft{Kind: document.Profile, Name: p.GetName(), Body: text})
	if err != nil {
		return nil, err
	}

	checked, err := s.controllerProgram().CheckProfile(ctx, &agentlessv1.Profile{Name: p.GetName(), Text: text})
	if err != nil {
		return nil, err
	}

	w.IfRevision = p.IfRevision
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
	return &agentlessv1.ListedProfile{
		Profile: &agentlessv1.Profile{Name: v.GetName(), Text: v.GetBody()}, Author: v.GetAuthor(), Time: v.GetTime(), Revision: v.GetUniqueRevision(),
	}
}
