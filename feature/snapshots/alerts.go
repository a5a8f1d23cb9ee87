package snapshots

import (
	"time"

	"warren/fleet/report"
)

// Alerts lists all alerts about backups. It may be called only on a controller.
func (s *Snapshots) Alerts(now time.Time) []report.BackupAlert { return s.status.Alerts(now) }

// Conditions returns the state of each machine's backups for the monthly report, by NodeID. It may be
// called only on a controller.
func (s *Snapshots) Conditions(now time.Time) map[string][]report.Backup {
	return s.status.Conditions(now)
}

// Unplanned returns the NodeIDs of the servers that no plan covers. It may be called only on a controller.
func (s *Snapshots) Unplanned(now time.Time) map[string]bool { return s.status.Unplanned(now) }
