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

// rosterService takes the roster, the controller's list of machines and documents, from the node
// and passes it to every part of the program, in order.
type rosterService struct {
	mu     sync.Mutex
	parts  []part
	roster *fleet.Roster
	// agentless holds the devices without an agent, which are added to each roster.
	agentless     *fleet.Agentless
	applyRegister func(*fleetv1.RegisterDigest)
}

// ApplyRegister passes a new digest of the register on.
func (s *rosterService) ApplyRegister(_ context.Context, d *fleetv1.RegisterDigest) (*fleetv1.ApplyRosterResponse, error) {
	s.applyRegister(d)
	return &fleetv1.ApplyRosterResponse{}, nil
}

// ApplyAgentless replaces the rows of the polled sources. The parts see the change with the next
// roster.
func (s *rosterService) ApplyAgentless(_ context.Context, m *fleetv1.AgentlessDevices) (*fleetv1.ApplyRosterResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.agentless = s.agentless.Patch(m)
	return &fleetv1.ApplyRosterResponse{}, nil
}

// ApplyMany adds, changes and removes devices of device sets: the sensors or virtual machines
// behind one source. The parts see the change with the next roster.
func (s *rosterService) ApplyMany(_ context.Context, changes *fleetv1.AgentlessChanges) (*fleetv1.ApplyRosterResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if changes.GetClear() {
		s.agentless = fleet.NewAgentless(s.agentless.SourceList())
	}
	for _, d := range changes.GetDevices() {
		shareEqualFields(d, s.agentless.Source(d.GetId()))
	}

	s.agentless = s.agentless.WithChanges(changes.GetDevices(), changes.GetRemoved())
	return &fleetv1.ApplyRosterResponse{}, nil
}

// shareEqualFields saves memory: where a string or list of device equals that of its source, the
// device drops its own copy and uses the source's.
func shareEqualFields(device, source *fleetv1.Machine) {
	deviceRecord := device.GetPolled().GetRecord()
	sourceRecord := source.GetPolled().GetRecord()
	if deviceRecord == nil || sourceRecord == nil {
		return
	}

	for _, pair := range [][2]*string{
		{&device.Role, &source.Role},
		{&device.Site, &source.Site},
		{&device.Customer, &source.Customer},
		{&deviceRecord.Source, &sourceRecord.Source},
		{&deviceRecord.Kind, &sourceRecord.Kind},
		{&deviceRecord.Target, &sourceRecord.Target},
		{&deviceRecord.Poller, &sourceRecord.Poller},
	} {
		if *pair[0] == *pair[1] {
			*pair[0] = *pair[1]
		}
	}

	for _, pair := range [][2]*[]string{{&device.Tags, &source.Tags}, {&device.Polled.Pollers, &source.Polled.Pollers}, {&deviceRecord.Actions, &sourceRecord.Actions}} {
		if slices.Equal(*pair[0], *pair[1]) {
			*pair[0] = *pair[1]
		}
	}
}

// Apply replaces the whole roster.
func (s *rosterService) Apply(_ context.Context, r *fleetv1.Roster) (*fleetv1.ApplyRosterResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.applyToParts(fleet.NewRoster(r)), nil
}

// ApplyChanges patches the roster that was applied last.
func (s *rosterService) ApplyChanges(_ context.Context, c *fleetv1.RosterChanges) (*fleetv1.ApplyRosterResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.roster == nil {
		return nil, rpc.Refuse(connect.CodeFailedPrecondition, "sending a whole roster first", "there is no roster to change")
	}
	return s.applyToParts(s.roster.Patch(c)), nil
}

// applyToParts adds the devices without an agent to r, gives the result to every part, and returns
// the parts' problems. The caller holds s.mu.
func (s *rosterService) applyToParts(r *fleet.Roster) *fleetv1.ApplyRosterResponse {
	s.roster = r.WithAgentless(s.agentless)
	out := &fleetv1.ApplyRosterResponse{}
	for _, p := range s.parts {
		p.Apply(s.roster)
		out.Problems = append(out.Problems, p.Problems()...)
	}
	return out
}
