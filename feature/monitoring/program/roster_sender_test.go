package program

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// fakeProgram notes what it is sent.
type fakeProgram struct {
	calls []string
	fails bool
}

func (p *fakeProgram) Apply(context.Context, *fleetv1.Roster) (*fleetv1.ApplyRosterResponse, error) {
	p.calls = append(p.calls, "roster")
	return nil, nil
}

func (p *fakeProgram) ApplyChanges(context.Context, *fleetv1.RosterChanges) (*fleetv1.ApplyRosterResponse, error) {
	if p.fails {
		return nil, errors.New("no answer")
	}
	p.calls = append(p.calls, "changes")
	return nil, nil
}

func (p *fakeProgram) ApplyAgentless(context.Context, *fleetv1.AgentlessDevices) (*fleetv1.ApplyRosterResponse, error) {
	p.calls = append(p.calls, "sources")
	return nil, nil
}

func (p *fakeProgram) ApplyMany(_ context.Context, m *fleetv1.AgentlessChanges) (*fleetv1.ApplyRosterResponse, error) {
	if p.fails {
		return nil, errors.New("no answer")
	}
	p.calls = append(p.calls, fmt.Sprintf("+%d -%d %t", len(m.GetDevices()), len(m.GetRemoved()), m.GetClear()))
	return nil, nil
}

func (p *fakeProgram) ApplyRegister(context.Context, *fleetv1.RegisterDigest) (*fleetv1.ApplyRosterResponse, error) {
	p.calls = append(p.calls, "register")
	return nil, nil
}

func TestTheProgramIsToldOnlyWhatHasChanged(t *testing.T) {
	const source = "00000000000000aa"
	var rows []*fleetv1.Machine
	for i := range maxChangesPerMessage + 1 {
		rows = append(rows, &fleetv1.Machine{Id: fleet.DeviceID(source, strconv.Itoa(i))})
	}
	table := fleet.NewAgentless(&fleetv1.AgentlessDevices{Devices: []*fleetv1.Machine{{Id: fleet.DeviceID(source, ""), Polled: &fleetv1.PolledDevice{IsSource: true}}}})
	program := &fakeProgram{}
	to := &rosterSender{RosterServiceClient: program}
	var digest *fleetv1.RegisterDigest
	tell := func(changed []*fleetv1.Machine, removed []string, want ...string) {
		t.Helper()
		table, program.calls = table.WithChanges(changed, removed), nil
		if _, err := to.sendRoster(t.Context(), fleet.NewRoster(nil).WithAgentless(table), digest); (err != nil) != program.fails || !slices.Equal(program.calls, want) {
			t.Errorf("calls = %q, want %q; error: %v", program.calls, want, err)
		}
	}
	tell(rows, nil, "sources", "+2000 -0 false", "+1 -0 false", "roster")
	tell(nil, nil, "changes")
	digest = &fleetv1.RegisterDigest{}
	tell(nil, nil, "register", "changes")
	tell([]*fleetv1.Machine{{Id: rows[0].GetId(), Name: "other"}}, []string{rows[1].GetId()}, "+1 -1 false", "changes")
	program.fails = true
	tell(nil, []string{rows[2].GetId()})
	program.fails = false
	tell(nil, nil, "sources", "+1999 -0 true", "changes")
	program.fails = true
	tell(nil, nil)
	program.fails = false
	tell(nil, nil, "roster")
}
