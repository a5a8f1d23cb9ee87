package alert

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/report"
)

func (c *controller) backups(all ...report.BackupAlert) {
	var judged []fleet.ComputedAlert
	for _, a := range all {
		judged = append(judged, a.ComputedAlerts(fleet.NewRoster(c.roster).Machine(a.Node).GetName())...)
	}
	c.judge(fleet.BackupAlerts, judged...)
}

func backupAlert(device, rule string) report.BackupAlert {
	return report.BackupAlert{Node: idOf(device), Plan: "files", Rule: rule}
}

func TestABackupAlertOutlastsItsMachineAndARestart(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.rules(`{alert: Own, expr: "vector(0) > 1"}`)
		c.down("web")
		c.backups(backupAlert("web", report.BackupOverdue))
		c.pass(time.Minute, "firing: The backup files of web is overdue")
		first := c.only()

		c.stop()
		c.start()
		c.pass(time.Minute)
		for _, rule := range []string{"", report.BackupOverdue} {
			c.backups(report.BackupAlert{Node: idOf("web"), Plan: "files", Rule: rule, Unknown: true})
			c.pass(time.Minute)
			if !c.only().Stale {
				t.Errorf("while it is unknown: %v", c.only())
			}
		}
		c.backups(backupAlert("web", report.BackupOverdue))
		c.pass(time.Minute)
		if !proto.Equal(c.only(), first) {
			t.Errorf("it was %v, and is %v", first, c.only())
		}
		c.backups()
		c.pass(5*time.Second, "resolved: The backup files of web is overdue")
	})
}

func TestABackupAlertReachesOnlyTheReadersOfItsMachine(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		failed := backupAlert("db", report.BackupFailed)
		failed.Reason = "no\r\nspace\x1b\u202e left"
		c.backups(failed, backupAlert("revoked", report.BackupNever))
		c.pass(time.Minute, "firing: The backup files of db has failed: no space left")
		c.backups(failed, backupAlert("web", report.BackupShrunk))
		c.pass(time.Minute, "firing: The backup files of web is suddenly less than half its size")
		if ann, bob := c.listed("ann"), c.listed("bob"); ann.Firing != 2 || bob.Firing != 1 || len(bob.Alerts) != 1 || bob.Alerts[0].Device != "web" {
			t.Errorf("ann is shown %v, and bob %v", ann, bob)
		}
		c.roster.Documents = append(c.roster.Documents, &fleetv1.Document{Kind: fleet.ThresholdsDocument, Body: must(proto.Marshal(&fleetv1.Adjustments{
			Adjustments: []*fleetv1.Adjustment{{Rule: report.BackupFailed, On: fleet.OnDevice + idOf("db"), Off: true}},
		}))})
		c.pass(time.Minute, "resolved: The backup files of db has failed: no space left (switched off)")
	})
}

func TestAnUnverifiedBackupAlertsAfterAnHour(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.rules(`{alert: Own, expr: "vector(0) > 1"}`)
		c.backups(backupAlert("web", report.BackupUnverified))
		c.pass(report.UnverifiedWait - time.Minute)
		c.pass(2*time.Minute, "firing: The backup files of web has not been verified for too long")
	})
}
