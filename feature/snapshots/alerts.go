package snapshots

import (
	"time"

	"warren/fleet/report"
)

// Alerts lists, on a controller, all alerts about backups.
func (s *Snapshots) Alerts(now time.Time) []report.BackupAlert { return s.status.Alerts(now) }

// Conditions gives, on a controller, each machine's backups for the monthly report.
func (s *Snapshots) Conditions(now time.Time) map[string][]report.Backup {
	return s.status.Conditions(now)
}
