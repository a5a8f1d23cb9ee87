package summary

import (
	"slices"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/report"
	"warren/programs/telemetry/history"
)

// backUp records November with one plan on the machine web.
func (f *fakeMesh) backUp(b report.Backup) {
	f.each = func(name string, _ time.Time, r *history.Row) {
		r.Condition.BackedUpElsewhere = false
		if name == "web" {
			r.Condition.Backups = []report.Backup{b}
		}
	}
	f.fill(at(0, 0, 0), at(32, 0, 0))
}

func TestTheVerdictIsGoodOnlyWhereBackupsAre(t *testing.T) {
	for _, c := range []struct {
		state      string
		alerts     []string
		tone, says string
	}{
		{"ok", nil, toneGood, "In order"},
		{"ok", []string{report.BackupShrunk}, toneRemarks, "Backup suddenly much smaller"},
		{"shrunk", []string{report.BackupShrunk}, toneRemarks, "Backup suddenly much smaller"},
		{"slow", nil, toneRemarks, "Slow to restore"},
		{"unverified", nil, toneRemarks, "Not verified"},
		{"partial", []string{report.BackupPartial}, toneRemarks, "Backup incomplete"},
		{"never", nil, toneRemarks, "First backup not yet due"},
		{"never", []string{report.BackupNever}, toneBad, "No backup yet"},
		{"overdue", []string{report.BackupOverdue}, toneBad, "Backup overdue"},
		{"failed", []string{report.BackupFailed}, toneBad, "Backup failed"},
		{"", nil, toneUnknown, "The state of the backups of 1 machine is unknown"},
	} {
		f := newMesh(t)
		f.add("web", "acme")
		f.backUp(report.Backup{Plan: "files", State: c.state, Alerts: c.alerts})
		contains(t, f.november(), `class="verdict `+c.tone, c.says)
	}
}

func TestTheSectionOnBackups(t *testing.T) {
	f := newMesh(t)
	f.add("web", "acme")
	f.add("till", "acme")
	f.add("other", "globex")
	f.incident("web", at(9, 3, 0), time.Hour, history.Incident{Rule: report.BackupPartial, Thing: "files", Severity: "warning"})
	f.incident("web", at(10, 3, 0), time.Hour, history.Incident{Rule: "DiskFull", Severity: "warning"})
	f.incident("other", at(9, 3, 0), time.Hour, history.Incident{Rule: report.BackupFailed, Severity: "warning"})
	f.backUp(report.Backup{Plan: "files", State: "ok", Last: at(30, 2, 0).Unix(), Verified: at(27, 4, 30).Unix()})
	contains(t, f.november(), "<h2>Backups</h2>", "30\u00a0Nov,\u00a002:00", "27\u00a0Nov,\u00a004:30", "No backup plan covers: till.",
		"Alerts about backups in this period: 1.", "Backup incomplete: files")
	contains(t, f.page("admin", &fleetv1.RenderReportRequest{Language: "de"}, "acme"),
		"<h2>Datensicherung</h2>", "27.11.,\u00a004:30", "In Ordnung", "Datensicherung unvollständig: files")
}

func TestWithoutAnyBackupTheVerdictIsIncomplete(t *testing.T) {
	const unknownBackups = "We know of no backup of"
	for name, c := range map[string]struct {
		servers, tagged []string
		tone, says      string
	}{
		"a server":                      {[]string{"web"}, nil, toneUnknown, unknownBackups + " 2 machines."},
		"no server":                     {nil, nil, toneUnknown, unknownBackups},
		"only a desktop PC has the tag": {[]string{"web"}, []string{"till"}, toneUnknown, unknownBackups + " 1 machine."},
		"the server has the tag":        {[]string{"web"}, []string{"web"}, toneGood, "Backed up in another way, which this report does not check: web."},
	} {
		t.Run(name, func(t *testing.T) {
			f := newMesh(t)
			machines := []*fleetv1.Machine{f.add("web", "acme"), f.add("till", "acme")}
			f.each = func(name string, _ time.Time, r *history.Row) {
				r.Condition.BackedUpElsewhere = false
				r.Condition.Unplanned = slices.Contains(c.servers, name)
			}
			f.fill(at(0, 0, 0), at(32, 0, 0))
			for _, m := range machines {
				if slices.Contains(c.tagged, m.GetName()) {
					m.Tags = []string{"backup-elsewhere"}
				}
			}
			contains(t, f.november(), `class="verdict `+c.tone, c.says, "<h2>Backups</h2>")
		})
	}
}

func TestServersWithoutAPlanAreCountedAndListed(t *testing.T) {
	f := newMesh(t)
	f.add("web", "acme")
	f.add("till", "acme")
	f.each = func(name string, _ time.Time, r *history.Row) {
		r.Condition.BackedUpElsewhere = false
		r.Condition.Unplanned = name == "web"
		if name == "till" {
			r.Condition.Backups = []report.Backup{{Plan: "files", State: "ok"}}
		}
	}
	f.fill(at(0, 0, 0), at(32, 0, 0))
	contains(t, f.november(), `class="verdict `+toneRemarks, "Servers without a backup plan: 1.", "Servers without a backup plan (1): web.")
}
