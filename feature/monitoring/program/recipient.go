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

// changesAtOnce bounds the devices in one message.
const changesAtOnce = 2000

// recipient is one run of the program, with the roster and the devices without an agent that it has been told.
type recipient struct {
	fleetv1connect.RosterServiceClient
	roster *fleet.Roster
	told   *fleet.Agentless
	// inDoubt tells that it may have taken a part of later changes.
	inDoubt bool
	digest  *fleetv1.RegisterDigest
}

func recipientAt(way http.RoundTripper) *recipient {
	return &recipient{RosterServiceClient: fleetv1connect.NewRosterServiceClient(rpc.Client(&http.Client{Transport: way}, controller.URL))}
}

// tell sends what has changed of a roster and its devices without an agent, and a digest if it is new.
func (to *recipient) tell(ctx context.Context, r *fleet.Roster, digest *fleetv1.RegisterDigest) (problems []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if digest != to.digest {
		if _, err := to.ApplyRegister(ctx, digest); err == nil {
			to.digest = digest
		} else { // the alerts of machines go on without it
			problems = []string{"the telemetry program does not take the register, so its alerts are out of date"}
		}
	}
	if err := to.tellChanges(ctx, r.Agentless); err != nil {
		to.told = nil
		to.inDoubt = true
		return nil, err
	}
	to.told = r.Agentless
	to.inDoubt = false
	var res *fleetv1.ApplyRosterResponse
	if to.roster == nil {
		res, err = to.Apply(ctx, r.Roster)
	} else {
		res, err = to.ApplyChanges(ctx, r.Diff(to.roster))
	}
	to.roster = r
	if err != nil { // it may or may not have taken the changes
		to.roster = nil
	}
	return append(problems, res.GetProblems()...), err
}

func (to *recipient) tellChanges(ctx context.Context, table *fleet.Agentless) error {
	if table.Wire() != to.told.Wire() {
		if _, err := to.ApplyAgentless(ctx, table.Diff(to.told)); err != nil {
			return err
		}
	}
	page := &fleetv1.AgentlessChanges{Clear: to.inDoubt}
	send := func() (err error) {
		if page.GetClear() || len(page.GetDevices())+len(page.GetRemoved()) > 0 {
			_, err = to.ApplyMany(ctx, page)
		}
		page = &fleetv1.AgentlessChanges{}
		return err
	}
	for was, is := range table.Changes(to.told) {
		if is == nil {
			page.Removed = append(page.Removed, was.GetId())
		} else {
			page.Devices = append(page.Devices, is)
		}
		if len(page.GetDevices())+len(page.GetRemoved()) == changesAtOnce {
			if err := send(); err != nil {
				return err
			}
		}
	}
	return send()
}
