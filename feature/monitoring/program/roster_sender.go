package program

import (
	"context"
	"net/http"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/node/controller"
)

// maxChangesPerMessage bounds the changed devices in one message.
const maxChangesPerMessage = 2000

// rosterSender sends rosters to one run of the program. It remembers the data that the program
// already has, so that it can send only the changes.
type rosterSender struct {
	fleetv1connect.RosterServiceClient
	sentRoster    *fleet.Roster
	sentAgentless *fleet.Agentless
	// needsReset is true after a failure, when the program may have applied only some of the
	// changes to the device sets.
	needsReset bool
	sentDigest *fleetv1.RegisterDigest
}

func newRosterSender(transport http.RoundTripper) *rosterSender {
	return &rosterSender{RosterServiceClient: fleetv1connect.NewRosterServiceClient(rpc.Client(&http.Client{Transport: transport}, controller.URL))}
}

// sendRoster sends the changes of a roster and of its devices without an agent, and the register's
// digest if that is new. It returns the problems that the program reports.
func (s *rosterSender) sendRoster(ctx context.Context, r *fleet.Roster, digest *fleetv1.RegisterDigest) (problems []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	if digest != s.sentDigest {
		if _, err := s.ApplyRegister(ctx, digest); err == nil {
			s.sentDigest = digest
		} else { // the machines' alerts work without the digest
			problems = []string{"the telemetry program does not take the register, so its alerts are out of date"}
		}
	}

	if err := s.sendAgentless(ctx, r.Agentless); err != nil {
		s.sentAgentless = nil
		s.needsReset = true
		return nil, err
	}
	s.sentAgentless = r.Agentless
	s.needsReset = false

	var res *fleetv1.ApplyRosterResponse
	if s.sentRoster == nil {
		res, err = s.Apply(ctx, r.Roster)
	} else {
		res, err = s.ApplyChanges(ctx, r.Diff(s.sentRoster))
	}
	s.sentRoster = r
	// The program may or may not have applied the changes, so send the whole roster next time.
	if err != nil {
		s.sentRoster = nil
	}
	return append(problems, res.GetProblems()...), err
}

// sendAgentless sends the changes of the source list, and then those of the device sets in pages.
func (s *rosterSender) sendAgentless(ctx context.Context, table *fleet.Agentless) error {
	if table.SourceList() != s.sentAgentless.SourceList() {
		if _, err := s.ApplyAgentless(ctx, table.Diff(s.sentAgentless)); err != nil {
			return err
		}
	}

	page := &fleetv1.AgentlessChanges{Clear: s.needsReset}
	flushPage := func() (err error) {
		if page.GetClear() || len(page.GetDevices())+len(page.GetRemoved()) > 0 {
			_, err = s.ApplyMany(ctx, page)
		}
		page = &fleetv1.AgentlessChanges{}
		return err
	}

	for oldRow, newRow := range table.Changes(s.sentAgentless) {
		if newRow == nil {
			page.Removed = append(page.Removed, oldRow.GetId())
		} else {
			page.Devices = append(page.Devices, newRow)
		}
		if len(page.GetDevices())+len(page.GetRemoved()) == maxChangesPerMessage {
			if err := flushPage(); err != nil {
				return err
			}
		}
	}
	return flushPage()
}
