package api

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"warren/consensus/command"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/node/fault"
	"warren/node/problem"
)

// Somebody who is no admin reaches a machine with the key of another only through a grant that names
// it (see policy.Keys). This file tells admins what that means for a grant and for their fleet.

// keyNotes says whose keys one grant hands over, and which machines it leaves out because of their
// keys. The grant is in policy syntax, and names its technician.
func (s shownPolicy) keyNotes(grant string) (notes []string) {
	alone, err := policy.Parse([]byte(`{"grants": [` + grant + `]}`))
	if err != nil { // applying the grant reports that
		return nil
	}

	for _, a := range policy.KeysHandedOver(nil, alone, s.members) {
		notes = append(notes, a.Warning())
	}
	if names := machineNames(alone.KeysWithheld(s.members)); len(names) > 0 {
		notes = append(notes, fmt.Sprintf("where another person's or a controller's key is, this grant gives at most monitoring and the screen with consent: %s", fault.FirstNames(names)))
	}
	return notes
}

// keysHandedByName returns who would reach the keys on a machine that waits for approval, because a
// grant already has the name that it is to get.
func (m *Member) keysHandedByName(log *trust.Log, p pendingClaim, name, person string) []policy.KeyAccess {
	newcomer := policy.Device{ID: p.claim.Node, Name: name, Customer: p.invite.Customer, Candidate: p.invite.Role == trust.RoleController}
	if person != "" {
		newcomer.Technicians = []string{person}
	}
	return m.View.Now().Policy.KeysReachedOn(newcomer, policy.KeyHolders(log, time.Now()))
}

func machineNames(list []policy.KeyAccess) (names []string) {
	for _, a := range list {
		names = append(names, a.Machine.Name)
	}
	return names
}

// unprotectedKeyProblems names the machines that hold keys, and whose version of warren lets any grant
// that selects them reach those. One that has reported no version is named only if there is such a
// grant. A store for backups counts too, since it decides who reads the backups of such machines. The
// problem is shown on technicians' machines and controllers.
func (m *Member) unprotectedKeyProblems() []problem.Problem {
	log := m.visibleLog()
	if t, ok := log.TechnicianOfNode(m.Self); (!ok || t.Revoked) && !log.IsController(m.Self) {
		return nil
	}
	older, unknown := m.View.Unready(command.NamedKeyHoldersSince, m.Self)
	if len(older)+len(unknown) == 0 {
		return nil
	}

	members := policy.KeyHolders(log, time.Now())
	exposed := machineNames(m.View.Now().Policy.KeysWithheld(members))
	var names []string
	severity := problem.Info
	for _, d := range members.Devices {
		isOlder := slices.Contains(older, d.Name)
		isExposed := slices.Contains(exposed, d.Name) && (isOlder || slices.Contains(unknown, d.Name))
		if isOlder || isExposed {
			names = append(names, d.Name)
		}
		if isExposed {
			severity = problem.Warning
		}
	}
	for _, name := range older {
		if d, ok := log.DeviceByName(name); ok && m.Devices.IsKnownStore(d.ID) && !slices.Contains(names, name) {
			names = append(names, name)
			if len(exposed) > 0 {
				severity = problem.Warning
			}
		}
	}
	if len(names) == 0 {
		return nil
	}

	return []problem.Problem{{
		Code: problem.UnprotectedKeys, Severity: severity, Args: []string{strings.Join(names, ", ")},
		Summary: "an older version of warren lets grants on *, tags, sites and customers reach the keys of people and controllers, and these machines have reported no newer one: " + fault.FirstNames(names),
		Hint:    "upgrade " + names[0],
	}}
}
