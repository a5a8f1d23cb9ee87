package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/holder"
	"warren/feature/snapshots/member"
	"warren/mesh/identity"
	"warren/node/problem"
)

// maxCopyAge is the age beyond which the newest backup of the controllers is reported as a problem.
// It allows an extra day for a holder that is switched off.
const maxCopyAge = 2 * copyInterval

// isCurrent reports whether a controller's backup is as recent as the daily schedule requires.
func isCurrent(backup *snapshotv1.ControllerCopy, now time.Time) bool {
	return now.Sub(time.UnixMilli(backup.GetTime())).Abs() <= copyInterval+maxCopyPause
}

// Copies implements StatusService. It returns a list that says only where the backups of the
// controllers are.
func (c *Controller) Copies(context.Context, *snapshotv1.Nothing) (*snapshotv1.ListResponse, error) {
	list := &snapshotv1.ListResponse{}
	c.fillCopies(list, time.Now())
	return list, nil
}

// fillCopies sets the fields of a list that say where the backups of the controllers are.
func (c *Controller) fillCopies(list *snapshotv1.ListResponse, now time.Time) {
	set, _ := c.documents()
	log := c.member.Trust()
	roster := c.host.Roster()
	c.mu.Lock()
	defer c.mu.Unlock()

	// List the newest backup in each store.
	list.ControllerCopies = nil
	for _, store := range set.Stores {
		if newest := newestCopy(store, c.reports[store.Member].GetStores()[store.GetName()], log, now); newest != nil {
			list.ControllerCopies = append(list.ControllerCopies, newest)
		}
	}

	// List the holders' backups, except on machines that may no longer hold one, or under an old
	// recovery key.
	for _, held := range c.heldCopies.GetCopies() {
		backup := held.GetCopy()
		id, _ := identity.ParseNodeID(backup.GetStoreNode()) // no member has the zero ID
		if machine, known := log.Device(id); known && holder.Eligible(machine) && usesCurrentKey(held, log) {
			list.MemberCopies = append(list.MemberCopies, &snapshotv1.ControllerCopy{
				File: backup.GetFile(), Time: min(backup.GetTime(), now.UnixMilli()), Bytes: backup.GetBytes(),
				StoreNode: backup.GetStoreNode(), StoreDevice: machine.Name, Location: backup.GetLocation(),
			})
		}
	}
	list.CopyObstacles = c.copyObstacles

	for _, backup := range slices.Concat(list.GetControllerCopies(), list.GetMemberCopies()) {
		backup.Offline = roster.Machine(backup.GetStoreNode()).GetPresence() != fleetv1.Presence_PRESENCE_ONLINE
	}
}

// AssessCopies evaluates the response of Copies. summary is a sentence about the backups that would
// survive the loss of a controller, or "" if there are none. A problem is returned if there is no
// such backup, or if the newest is too old.
func AssessCopies(list *snapshotv1.ListResponse, now time.Time) (summary string, _ []problem.Problem) {
	var places []string
	var newest int64
	for _, backup := range slices.Concat(list.GetControllerCopies(), list.GetMemberCopies()) {
		// A backup on the only controller would be lost together with that controller.
		if backup.GetOnOnlyController() {
			continue
		}
		newest = max(newest, backup.GetTime())
		place := backup.GetStoreDevice()
		if backup.GetStore() != "" {
			place += " in store " + backup.GetStore()
		}
		remark := time.UnixMilli(backup.GetTime()).UTC().Format("2006-01-02 15:04 UTC")
		if backup.GetOffline() {
			remark += ", not online now"
		}
		places = append(places, fmt.Sprintf("%s (%s)", place, remark))
	}

	reasons := strings.Join(list.GetCopyObstacles(), "; ")
	const hint = "bring an up-to-date machine of your own online, or add a store on one: warren snapshots stores add"
	if len(places) == 0 {
		p := problem.Problem{
			Code: problem.NoControllerBackup, Severity: problem.Warning, Args: []string{reasons}, Hint: hint,
			Summary: "no other machine has a backup of the controller, so the mesh would be lost with it: " + reasons,
		}
		if reasons == "" { // the mesh is new, or its members are about to connect
			p.Severity = problem.Info
			p.Summary = "no other machine has a backup of the controller yet; it leaves one with the first members that are online"
			p.Hint = "warren invite"
		}
		return "", []problem.Problem{p}
	}

	summary = "the controller's backup is on " + strings.Join(places, ", ")
	if now.Sub(time.UnixMilli(newest)) <= maxCopyAge {
		return summary, nil
	}
	day := time.UnixMilli(newest).UTC().Format(time.DateOnly)
	return summary, []problem.Problem{{
		Code: problem.OldControllerBackup, Severity: problem.Warning, Args: []string{day, reasons}, Hint: hint,
		Summary: "the newest backup of the controller on another machine is of " + day + ": " + cmp.Or(reasons, "no member has taken a newer one yet"),
	}}
}

// AssessHeldCopy returns a problem if the backup with the given file name is too old. It is for a
// holder that knows only its own backup, and cannot learn about others.
func AssessHeldCopy(file string, now time.Time) []problem.Problem {
	_, problems := AssessCopies(&snapshotv1.ListResponse{
		MemberCopies:  []*snapshotv1.ControllerCopy{{Time: member.CopyTime(file).UnixMilli()}},
		CopyObstacles: []string{"this machine holds it, and knows of no newer one"},
	}, now)
	return problems
}
