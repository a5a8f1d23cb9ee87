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
	// settleTime is how long after its start a controller waits for the stores. Backups went on
	// while it was down, and members try to reach it every minute.
	settleTime = 3 * time.Minute
	// verifyIntervals is how many of a plan's intervals may pass without a verified restore.
	verifyIntervals = 3
)

// standing is a row that is not retired, with what its alerts need besides.
type standing struct {
	*snapshotv1.Row
	// current is false while the row may be from before this controller's start.
	current bool
	// verifyBy is when a restore should long have been verified.
	verifyBy int64
}

func (c *Controller) standings(now time.Time) iter.Seq[standing] {
	set, _ := c.documents()
	if len(set.Plans) == 0 {
		return func(func(standing) bool) {}
	}
	offline := c.offlineStores(set)
	c.mu.Lock()
	defer c.mu.Unlock()
	return standings(set, c.member.Trust(), maps.Clone(c.reports), offline, c.started, now)
}

func standings(set *signed.Set, log *trust.Log, reports Reports, offline map[identity.NodeID]bool, started, now time.Time) iter.Seq[standing] {
	return func(yield func(standing) bool) {
		for _, row := range List(set, log, reports, offline, now).GetRows() {
			if row.GetRetired() {
				continue
			}
			p, _ := set.Plan(row.GetPlan())
			st, _ := set.Store(row.GetStore())
			id, _ := identity.ParseNodeID(row.GetNode()) // List has written it
			d, _ := log.Device(id)
			from := cmp.Or(row.GetLastVerified(), max(p.Version.Time.UnixMilli(), d.NotBefore.UnixMilli()))
			current := now.Sub(started) >= settleTime || reports[st.Member].GetMade() > started.UnixNano()
			if !yield(standing{row, current, from + verifyIntervals*1000*p.GetVerifySeconds()}) {
				return
			}
		}
	}
}

// alerts are those that hold or are unknown. A row has only its worst state, so an alert that a
// worse state hides is unknown, not over.
func (s standing) alerts(now time.Time) (out []report.BackupAlert) {
	if !s.current {
		return []report.BackupAlert{{Node: s.GetNode(), Plan: s.GetPlan(), Unknown: true}}
	}
	add := func(rule string, holds, unknown, withReason bool) {
		a := report.BackupAlert{Node: s.GetNode(), Plan: s.GetPlan(), Rule: rule, Unknown: !holds}
		if holds && withReason {
			a.Reason = s.GetReason()
		}
		if holds || unknown {
			out = append(out, a)
		}
	}
	state := s.GetState()
	none := s.GetLastBackup() == 0
	late := now.UnixMilli() > s.GetDue()
	failed := state == member.Failed
	overdue := state == member.Overdue
	unverified := now.UnixMilli() > s.verifyBy
	unreported := none && (overdue || state == member.Unverified) // the store has not said what it holds
	add(report.BackupFailed, failed, unreported, true)
	add(report.BackupOverdue, overdue || failed && late && !none, unreported, unreported)
	add(report.BackupNever, none && late && !unreported, none, !failed)
	add(report.BackupPartial, state == member.Partial, failed || overdue || unreported, true)
	add(report.BackupShrunk, s.GetShrunkFrom() > 0, unreported, false)
	add(report.BackupUnverified, state == member.Unverified && unverified, state != member.OK && (unverified || s.GetLastVerified() == 0), true)
	return out
}

// Alerts lists all alerts about backups. One that is not listed is over.
func (c *Controller) Alerts(now time.Time) (out []report.BackupAlert) {
	for s := range c.standings(now) {
		out = append(out, s.alerts(now)...)
	}
	return out
}

// Conditions gives what the monthly report keeps of each machine's backups, by NodeID.
func (c *Controller) Conditions(now time.Time) map[string][]report.Backup {
	out := map[string][]report.Backup{}
	for s := range c.standings(now) {
		b := report.Backup{Plan: s.GetPlan(), Last: s.GetLastBackup() / 1000, Verified: s.GetLastVerified() / 1000}
		if s.current {
			b.State = s.GetState()
		}
		for _, a := range s.alerts(now) {
			if !a.Unknown {
				b.Alerts = append(b.Alerts, a.Rule)
			}
		}
		out[s.GetNode()] = append(out[s.GetNode()], b)
	}
	return out
}
