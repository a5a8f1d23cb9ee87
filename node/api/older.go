package api

import (
	"slices"
	"strings"

	"warren/consensus/command"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/problem"
)

// outdatedVersionProblems names the machines whose old version of warren blocks a feature. Each
// member reports the newest format of the mesh's state that it can read, and each feature needs
// some format. It returns only the first problem found, and only on technicians' machines and
// controllers.
func (m *Member) outdatedVersionProblems() []problem.Problem {
	log := m.visibleLog()
	if t, ok := log.TechnicianOfNode(m.Self); (!ok || t.Revoked) && !log.IsController(m.Self) {
		return nil
	}

	if names := m.lockedOut(); len(names) > 0 {
		return []problem.Problem{{
			Code: problem.LockedOut, Severity: problem.Critical, Args: []string{strings.Join(names, ", ")},
			Summary: "an older version of warren cannot read this mesh's policy or records, and allows nothing: " + fault.RunOlder(names),
			Hint:    "install the current version on " + names[0] + " without warren's help",
		}}
	}

	const controllersOnly = true
	if names := m.View.Older(controllersOnly); len(names) > 0 { // too old for edits of records
		return []problem.Problem{{
			Code: problem.OlderControllers, Severity: problem.Info, Args: []string{strings.Join(names, ", ")},
			Summary: "names, tags and sites of machines can be changed once every controller has this version of warren, but " + fault.RunOlder(names),
			Hint:    "upgrade " + names[0],
		}}
	}

	// Members that are too old to be sent edits of records matter only once there are any.
	hidden := func(name string) bool {
		_, shown := log.DeviceByName(name)
		return !shown
	}
	fullLog := m.View.Now().Log
	hasEdits := fullLog.Changed() > 0
	if names := slices.DeleteFunc(m.View.Behind(), hidden); len(names) > 0 && hasEdits {
		routes := ""
		if fullLog.HasSiteChanges() {
			routes = ", nor any routes, hosts or WireGuard clients"
		}
		return []problem.Problem{{
			Code: problem.OlderMembers, Severity: problem.Warning, Args: []string{strings.Join(names, ", ")},
			Summary: "machines with an older version of warren do not know the changed names, tags and sites" + routes + ": " + fault.RunOlder(names),
			Hint:    "upgrade " + names[0],
		}}
	}

	if names := m.View.ControllersBefore(command.DocumentChanged.Format()); len(names) > 0 {
		return []problem.Problem{{
			Code: problem.OlderMonitoring, Severity: problem.Info, Args: []string{strings.Join(names, ", ")},
			Summary: documents.NeedsDocuments + ", but " + fault.RunOlder(names),
			Hint:    "upgrade " + names[0],
		}}
	}

	if names := m.View.ControllersBefore(command.JobsSince); len(names) > 0 {
		return []problem.Problem{{
			Code: problem.OlderJobs, Severity: problem.Info, Args: []string{strings.Join(names, ", ")},
			Summary: documents.NeedsJobs + ", but " + fault.RunOlder(names),
			Hint:    "upgrade " + names[0],
		}}
	}
	return nil
}

// lockedOut returns the machines that were downgraded to a version that cannot read the mesh's
// state.
func (m *Member) lockedOut() []string {
	neededFormat := m.View.Now().Needs()
	if neededFormat == 0 { // any format will do
		return nil
	}

	older, _ := m.View.Unready(neededFormat, m.Self)
	return slices.DeleteFunc(older, func(name string) bool {
		_, shown := m.visibleLog().DeviceByName(name)
		return !shown
	})
}

// checkStorageSupported refuses to make a remote storage for metrics primary while an older
// controller could not read that setting, and so would send no samples while it leads. settings is
// the text as a controller formats it.
func (m *Member) checkStorageSupported(settings string) error {
	older := m.View.ControllersBefore(command.NoticeSince) // the setting came with the same format as notices
	if len(older) > 0 && strings.Contains(settings, "\nrecordings: ") {
		return fault.New(fault.Unavailable, "recordings can have a retention once every controller has this version of warren, but %s", fault.RunOlder(older)).
			Because("early").Try("upgrade %s", older[0])
	}

	older = m.View.ControllersBefore(command.PoolsSince) // the setting came with the same format as pools
	if len(older) == 0 || !strings.Contains(settings, "\n  primary: true\n") {
		return nil
	}
	return fault.New(fault.Unavailable, "a remote storage can be primary once every controller has this version of warren, but %s", fault.RunOlder(older)).
		Because("early").Try("upgrade %s", older[0])
}
