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
	// raises alerts. Its saved reports may be outdated, because backups continued while it was
	// down. Members try to reach it every minute.
	settleTime = 3 * time.Minute
	// maxMissedVerifications is how many of a plan's verification intervals may pass without a
	// verified restore before that raises an alert.
	maxMissedVerifications = 3
)

// activeRow is a row that a plan still continues, with the extra facts that its alerts need.
type activeRow struct {
	*snapshotv1.Row
	// upToDate is false while the row may be based on a report from before this controller started.
	upToDate bool
	// verifyBy is when the lack of a verified restore becomes an alert, in Unix milliseconds.
	verifyBy int64
}

// activeRows yields the rows that can raise alerts, based on the reports that the controller has
// now.
func (c *Controller) activeRows(now time.Time) iter.Seq[activeRow] {
	set, _ := c.documents()
	if len(set.Plans) == 0 {
		return func(func(activeRow) bool) {}
	}

	offline := c.offlineStores(set)
	c.mu.Lock()
	defer c.mu.Unlock()
	return listActiveRows(set, c.member.Trust(), maps.Clone(c.reports), offline, c.startedAt, now)
}

// listActiveRows yields the rows of List that are not retired. startedAt is when the controller
// started.
func listActiveRows(set *signed.Set, log *trust.Log, reports Reports, offline map[identity.NodeID]bool, startedAt, now time.Time) iter.Seq[activeRow] {
	return func(yield func(activeRow) bool) {
		for _, row := range List(set, log, reports, offline, now).GetRows() {
			if row.GetRetired() {
				continue
			}

			plan, _ := set.Plan(row.GetPlan())
			store, _ := set.Store(row.GetStore())
			id, _ := identity.ParseNodeID(row.GetNode()) // List has formatted the ID, so it parses
			machine, _ := log.Device(id)
			// The wait for a verified restore runs from the last one, or else from when the plan
			// began to cover the machine.
			verifiedOrCovered := cmp.Or(row.GetLastVerified(), coveredSince(plan, machine))
			upToDate := now.Sub(startedAt) >= settleTime || reports[store.Member].GetMade() > startedAt.UnixNano()
			verifyBy := verifiedOrCovered + maxMissedVerifications*1000*plan.GetVerifySeconds()
			if !yield(activeRow{Row: row, upToDate: upToDate, verifyBy: verifyBy}) {
				return
			}
		}
	}
}

// alerts returns the row's alerts that are firing, unknown or accepted. A row shows only its worst
// state. An alert that a worse state may hide is therefore reported as unknown, so that it does not
// count as resolved.
func (row activeRow) alerts(now time.Time) (alerts []report.BackupAlert) {
	// An alert without a rule stands for all alerts of the row.
	if !row.upToDate {
		return []report.BackupAlert{{Node: row.GetNode(), Plan: row.GetPlan(), Unknown: true}}
	}

	state := row.GetState()
	failed := state == member.Failed
	overdue := state == member.Overdue
	noBackup := row.GetLastBackup() == 0
	late := now.UnixMilli() > row.GetDue()
	verificationLate := now.UnixMilli() > row.verifyBy || row.GetUnreadable()
	// A row without a backup is overdue or unverified only if its store has not reported its
	// holdings.
	storeUnreported := noBackup && (overdue || state == member.Unverified)

	rules := []struct {
		name string
		// unknown matters only if firing is false. withReason adds the row's reason to a firing
		// alert.
		firing, unknown, withReason bool
	}{
		{name: report.BackupFailed, firing: failed, unknown: storeUnreported, withReason: true},
		// The state Failed hides Overdue, so a failed row is also overdue once its next backup is
		// late.
		{name: report.BackupOverdue, firing: overdue || (failed && late && !noBackup), unknown: storeUnreported, withReason: storeUnreported},
		// The first backup is late. Until it is, a row without a backup leaves this alert unknown.
		{name: report.BackupNever, firing: noBackup && late && !storeUnreported, unknown: noBackup, withReason: !failed},
		{name: report.BackupPartial, firing: state == member.Partial, unknown: failed || overdue || storeUnreported, withReason: true},
		{name: report.BackupShrunk, firing: row.GetShrunkFrom() > 0, unknown: storeUnreported},
		// No restore has been verified in time. The state Shrunk hides Unverified, so it counts
		// too. In the other bad states, the alert is unknown if verification is late or has never
		// happened.
		{
			name: report.BackupUnverified, firing: (state == member.Unverified || state == member.Shrunk) && verificationLate,
			unknown: state != member.OK && (verificationLate || row.GetLastVerified() == 0), withReason: true,
		},
	}

	for _, rule := range rules {
		if !rule.firing && !rule.unknown {
			continue
		}
		alert := report.BackupAlert{Node: row.GetNode(), Plan: row.GetPlan(), Rule: rule.name, Unknown: !rule.firing}
		if rule.firing && rule.withReason {
			alert.Reason = row.GetReason()
		}
		alerts = append(alerts, alert)
	}

	if row.GetSizeAccepted() {
		alerts = append(alerts, report.BackupAlert{Node: row.GetNode(), Plan: row.GetPlan(), Rule: report.BackupShrunk, Accepted: true})
	}
	return alerts
}

// Alerts lists all backup alerts that are firing, unknown or accepted. An alert that is not listed
// is resolved.
func (c *Controller) Alerts(now time.Time) (alerts []report.BackupAlert) {
	for row := range c.activeRows(now) {
		alerts = append(alerts, row.alerts(now)...)
	}
	return alerts
}

// Conditions returns the state of each machine's backups in the form that the monthly report
// stores, by NodeID.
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
