package main

import (
	"context"
	"slices"
	"sync"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/internal/rpc"
)

// rosterService gives each roster to all parts, in their order.
type rosterService struct {
	mu        sync.Mutex
	parts     []part
	roster    *fleet.Roster
	agentless *fleet.Agentless
	register  func(*fleetv1.RegisterDigest)
}

func (s *rosterService) ApplyRegister(_ context.Context, d *fleetv1.RegisterDigest) (*fleetv1.ApplyRosterResponse, error) {
	s.register(d)
	return &fleetv1.ApplyRosterResponse{}, nil
}

func (s *rosterService) ApplyAgentless(_ context.Context, m *fleetv1.AgentlessDevices) (*fleetv1.ApplyRosterResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.agentless = s.agentless.Patch(m)
	return &fleetv1.ApplyRosterResponse{}, nil
}

func (s *rosterService) ApplyMany(_ context.Context, m *fleetv1.AgentlessChanges) (*fleetv1.ApplyRosterResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.GetClear() {
		s.agentless = fleet.NewAgentless(s.agentless.Wire())
	}
	for _, d := range m.GetDevices() {
		share(d, s.agentless.Source(d.GetId()))
	}
	s.agentless = s.agentless.With(m.GetDevices(), m.GetRemoved())
	return &fleetv1.ApplyRosterResponse{}, nil
}

// share makes a device use its source's memory for what both have alike.
func share(device, source *fleetv1.Machine) {
	ours := device.GetPolled().GetRecord()
	theirs := source.GetPolled().GetRecord()
	if ours == nil || theirs == nil {
		return
	}
	for _, text := range [][2]*string{
		{&device.Role, &source.Role},
		{&device.Site, &source.Site},
		{&device.Customer, &source.Customer},
		{&ours.Source, &theirs.Source},
		{&ours.Kind, &theirs.Kind},
		{&ours.Target, &theirs.Target},
		{&ours.Poller, &theirs.Poller},
	} {
		if *text[0] == *text[1] {
			*text[0] = *text[1]
		}
	}
	for _, list := range [][2]*[]string{{&device.Tags, &source.Tags}, {&device.Polled.Pollers, &source.Polled.Pollers}, {&ours.Actions, &theirs.Actions}} {
		if slices.Equal(*list[0], *list[1]) {
			*list[0] = *list[1]
		}
	}
}

func (s *rosterService) Apply(_ context.Context, r *fleetv1.Roster) (*fleetv1.ApplyRosterResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.apply(fleet.NewRoster(r)), nil
}

func (s *rosterService) ApplyChanges(_ context.Context, c *fleetv1.RosterChanges) (*fleetv1.ApplyRosterResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.roster == nil {
		return nil, rpc.Refuse(connect.CodeFailedPrecondition, "sending a whole roster first", "there is no roster to change")
	}
	return s.apply(s.roster.Patch(c)), nil
}

func (s *rosterService) apply(r *fleet.Roster) *fleetv1.ApplyRosterResponse {
	s.roster = r.With(s.agentless)
	out := &fleetv1.ApplyRosterResponse{}
	for _, p := range s.parts {
		p.Apply(s.roster)
		out.Problems = append(out.Problems, p.Problems()...)
	}
	return out
}
