package status

import (
	"cmp"
	"iter"
	"maps"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/trust"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/signed"
	"warren/fleet/report"
	"warren/mesh/identity"
)

const (
	// settleTime is how long after its start a controller waits for the stores' reports before it
	// raises alerts. Backups went on while it was down, and members try to reach it every minute.
	settleTime = 3 * time.Minute
	// verifyIntervals is how many of a plan's verification intervals may pass without a verified restore.
	verifyIntervals = 3
)

// activeRow is a row that is not retired, with the further facts that its alerts need.
type activeRow struct {
	*snapshotv1.Row
	// upToDate is false while the row may rest on a report from before this controller's start.
	upToDate bool
	// verifyBy is when the lack of a verified restore becomes an alert, in Unix milliseconds.
	verifyBy int64
}

func (c *Controller) activeRows(now time.Time) iter.Seq[activeRow] {
	set, _ := c.documents()
	if len(set.Plans) == 0 {
		return func(func(activeRow) bool) {}
	}
	offline := c.offlineStores(set)
	c.mu.Lock()
	defer c.mu.Unlock()
	return activeRows(set, c.member.Trust(), maps.Clone(c.reports), offline, c.started, now)
}

// activeRows yields the rows of List that are not retired. started is when the controller started.
func activeRows(set *signed.Set, log *trust.Log, reports Reports, offline map[identity.NodeID]bool, started, now time.Time) iter.Seq[activeRow] {
	return func(yield func(activeRow) bool) {
		for _, row := range List(set, log, reports, offline, now).GetRows() {
			if row.GetRetired() {
				continue
			}
			plan, _ := set.Plan(row.GetPlan())
			store, _ := set.Store(row.GetStore())
			id, _ := identity.ParseNodeID(row.GetNode()) // List has written it
			machine, _ := log.Device(id)
			verifiedOrCovered := cmp.Or(row.GetLastVerified(), coveredSince(plan, machine))
			upToDate := now.Sub(started) >= settleTime || reports[store.Member].GetMade() > started.UnixNano()
			verifyBy := verifiedOrCovered + verifyIntervals*1000*plan.GetVerifySeconds()
			if !yield(activeRow{Row: row, upToDate: upToDate, verifyBy: verifyBy}) {
				return
			}
		}
	}
}

// alerts returns the row's alerts that hold or are unknown. A row has only its worst state, so an
// alert that a worse state hides is unknown, and not over.
func (row activeRow) alerts(now time.Time) (alerts []report.BackupAlert) {
	if !row.upToDate {
		return []report.BackupAlert{{Node: row.GetNode(), Plan: row.GetPlan(), Unknown: true}}
	}
	state := row.GetState()
	failed := state == member.Failed
	overdue := state == member.Overdue
	noBackup := row.GetLastBackup() == 0
	late := now.UnixMilli() > row.GetDue()
	verificationLate := now.UnixMilli() > row.verifyBy || row.GetUnreadable()
	// A row without a backup has these states only if its store has not reported what it holds.
	storeSilent := noBackup && (overdue || state == member.Unverified)
	rules := []struct {
		name string
		// unknown counts only if holds is false. withReason adds the row's reason to an alert that holds.
		holds, unknown, withReason bool
	}{
		{name: report.BackupFailed, holds: failed, unknown: storeSilent, withReason: true},
		{name: report.BackupOverdue, holds: overdue || (failed && late && !noBackup), unknown: storeSilent, withReason: storeSilent},
		{name: report.BackupNever, holds: noBackup && late && !storeSilent, unknown: noBackup, withReason: !failed},
		{name: report.BackupPartial, holds: state == member.Partial, unknown: failed || overdue || storeSilent, withReason: true},
		{name: report.BackupShrunk, holds: row.GetShrunkFrom() > 0, unknown: storeSilent},
		{
			name: report.BackupUnverified, holds: (state == member.Unverified || state == member.Shrunk) && verificationLate,
			unknown: state != member.OK && (verificationLate || row.GetLastVerified() == 0), withReason: true,
		},
	}
	for _, rule := range rules {
		if !rule.holds && !rule.unknown {
			continue
		}
		alert := report.BackupAlert{Node: row.GetNode(), Plan: row.GetPlan(), Rule: rule.name, Unknown: !rule.holds}
		if rule.holds && rule.withReason {
			alert.Reason = row.GetReason()
		}
		alerts = append(alerts, alert)
	}
	if row.GetSizeAccepted() {
		alerts = append(alerts, report.BackupAlert{Node: row.GetNode(), Plan: row.GetPlan(), Rule: report.BackupShrunk, Accepted: true})
	}
	return alerts
}

// Alerts lists all alerts about backups that hold, are unknown or were accepted. One that is not listed is over.
func (c *Controller) Alerts(now time.Time) (alerts []report.BackupAlert) {
	for row := range c.activeRows(now) {
		alerts = append(alerts, row.alerts(now)...)
	}
	return alerts
}

// Conditions returns the state of each machine's backups as the monthly report keeps it, by NodeID.
func (c *Controller) Conditions(now time.Time) map[string][]report.Backup {
	byNode := map[string][]report.Backup{}
	for row := range c.activeRows(now) {
		backup := report.Backup{Plan: row.GetPlan(), Last: row.GetLastBackup() / 1000, Verified: row.GetLastVerified() / 1000}
		if row.upToDate {
			backup.State = row.GetState()
		}
		for _, alert := range row.alerts(now) {
			if !alert.Unknown && !alert.Accepted {
				backup.Alerts = append(backup.Alerts, alert.Rule)
			}
		}
		byNode[row.GetNode()] = append(byNode[row.GetNode()], backup)
	}
	return byNode
}
