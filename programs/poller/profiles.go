package main

import (
	"context"

	"connectrpc.com/connect/v2"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/internal/rpc"
	"warren/programs/poller/snmp"
)

// CheckProfile validates an SNMP profile and returns it with its summary.
func (s *service) CheckProfile(_ context.Context, p *agentlessv1.Profile) (*agentlessv1.Profile, error) {
	summary, err := snmp.CheckProfile(p.GetText())
	if err != nil {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "warren sources profiles show synology", "the profile cannot be used: %w", err)
	}
	return &agentlessv1.Profile{Name: p.GetName(), Text: p.GetText(), Summary: summary}, nil
}

// BuiltInProfiles returns the SNMP profiles that are compiled into the program.
func (s *service) BuiltInProfiles(context.Context, *agentlessv1.BuiltInProfilesRequest) (*agentlessv1.BuiltInProfilesResponse, error) {
	return &agentlessv1.BuiltInProfilesResponse{Profiles: snmp.BuiltInProfiles()}, nil
}
