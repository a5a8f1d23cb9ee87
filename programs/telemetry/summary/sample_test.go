package summary

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/posture"
	"warren/fleet/report"
	"warren/programs/telemetry/history"
)

const sampleLogo = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 120 60"><circle cx="90" cy="30" r="28" fill="#24527a"/>` +
	`<path d="M72 42l12-24 9 16 6-9 9 17z" fill="#fff"/></svg>`

// sample is an office's November, with what a month usually brings.
func sample(t *testing.T) *fakeMesh {
	f := newMesh(t)
	f.put("customer", "acme", &customerv1.Profile{Name: "Müller & Söhne Maschinenbau GmbH", Timezone: "Europe/Berlin", Language: "de"})
	f.put("provider", "", &fleetv1.Branding{Name: "Nordlicht IT-Service", Logo: []byte(sampleLogo)})
	for _, name := range []string{"dc1", "erp", "files", "mail", "backup", "gateway"} {
		f.add(name, "acme")
	}
	for i := range 9 {
		f.add(fmt.Sprint("desk-", i+1), "acme", "desk")
	}
	f.state("erp", at(9, 8, 12), 147*time.Minute, history.Down)
	f.incident("erp", at(9, 8, 12), 147*time.Minute, history.Incident{Rule: "MachineDown", Severity: "critical", Acknowledged: at(9, 8, 18).Unix()})
	for _, name := range []string{"dc1", "erp", "files", "mail", "backup", "gateway"} {
		f.state(name, at(14, 22, 0), 3*time.Hour, history.Maintenance)
		f.state(name, at(24, 13, 40), 18*time.Minute, history.Down)
		f.incident(name, at(24, 13, 40), 18*time.Minute, history.Incident{Rule: "MachineDown", Severity: "critical", Group: "g", Acknowledged: at(24, 13, 43).Unix()})
	}
	f.incident("mail", at(3, 6, 2), 95*time.Minute, history.Incident{Rule: "ServiceFailed", Thing: "postfix", Severity: "warning", Acknowledged: at(3, 7, 5).Unix()})
	f.incident("backup", at(18, 2, 0), 31*time.Hour, history.Incident{Rule: "BackupMissing", Thing: "/srv/backup/erp", Severity: "warning"})
	f.incident("mail", at(27, 9, 0), 200*time.Hour, history.Incident{Rule: "CertificateExpiring", Thing: "mail.mueller.example", Severity: "warning", Acknowledged: at(27, 9, 41).Unix()})
	f.each = func(name string, day time.Time, r *history.Row) {
		c, n := r.Condition, day.YearDay()-at(1, 0, 0).YearDay()
		c.OS = "debian"
		c.Version = "12.5"
		c.System = "Debian GNU/Linux 12 (bookworm)"
		c.Score = new(uint32(min(100, 91+n/6)))
		switch name {
		case "files":
			c.Mount, c.Used = "/srv", 0.8+0.0025*float64(n)
		case "mail":
			c.Certificates = map[string]int64{"mail.mueller.example": at(41, 12, 0).Unix()}
		case "dc1":
			c.OS = "windows"
			c.Version = "10.0.14393"
			c.System = "Windows Server 2016 Standard"
			c.Pending = 3
			c.Security = 2
			c.Failed = []string{posture.SecurityUpdates, posture.Reboot}
		case "desk-2", "desk-7":
			c.OS = "windows"
			c.Version = "10.0.19045"
			c.System = "Windows 10 Pro 22H2"
			c.Score = new(uint32(70))
			c.Failed = []string{posture.DiskEncryption, posture.ScreenLock}
		}
		noon := day.Unix() + 12*3600
		if day.Weekday() == time.Tuesday {
			r.Work = map[string]map[int64]int{report.Updated: {noon: 7}, report.PatchJob: {noon: 1}}
		} else if len(name) == 3+n%9 {
			r.Work = map[string]map[int64]int{map[bool]string{true: "control", false: "shell"}[len(name) == 6]: {noon: 1}, report.Job: {noon: 1}}
		}
	}
	f.fill(at(-70, 0, 0), at(33, 0, 0))
	return f
}

// With WARREN_REPORT_SAMPLES set to a folder, the pages are left there to be looked at.
func TestAnOfficesMonthInBothLanguages(t *testing.T) {
	f := sample(t)
	for language, want := range map[string][]string{
		"": {
			`<html lang="de">`, "Müller &amp; Söhne", "1. bis 30. November 2025", "Ihre IT lief zuverlässig, einige Punkte sind offen.", "99,9\u00a0%",
			"Dienst ausgefallen: postfix", "Der Datenträger /srv", "Zeitzone Europe/Berlin",
		},
		"en": {
			"<bdi>Nordlicht IT-Service</bdi>", `<img alt="" src="data:image/svg+xml;base64,`, "1 to 30 November 2025",
			"Availability was 99.9%, which meets the target of 99.5%.", "We recorded 5 incidents, with 1 still open at the end.",
			"<td>backup, dc1 and 4 more</td><td>Not reachable (critical)</td><td class=\"number\">3\u00a0min</td><td class=\"number\">18\u00a0min</td>",
			"acknowledged 4 of 5, after 28\u00a0min on average", "does not count as downtime: 14 Nov, 22:00 (3\u00a0h).",
			"Updates installed: 420.", "Waiting at the end of the period: 3, of which 2 for security.", "That is up from 88 a month before.",
			"The disk /srv is 87% full. At the present rate it will be full in about 8 weeks.", "mail.mueller.example expires on 11 December 2025",
			"<td>desk-2, desk-7</td><td>Regular security updates for Windows 10 Pro 22H2 ended in October 2025.",
			"Update jobs, counted for each machine</td><td class=\"number\">60<",
		},
	} {
		page := f.page("admin", &fleetv1.RenderReportRequest{Language: language}, "acme")
		contains(t, page, want...)
		lacks(t, page, "<script", "href", "http:", "https:", "%!", "NaN")
		if dir := os.Getenv("WARREN_REPORT_SAMPLES"); dir != "" {
			if err := os.WriteFile(filepath.Join(dir, "sample"+language+".html"), []byte(page), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// BenchmarkMonth makes a customer's summary of a month in which each machine has an outage, an
// incident and work on every day, in a mesh that has as many machines again.
func BenchmarkMonth(b *testing.B) {
	for _, machines := range []int{200, 2000} {
		b.Run(fmt.Sprint(machines), func(b *testing.B) {
			f := newMesh(b)
			for i := range 2 * machines {
				f.add(fmt.Sprint("machine-", i), []string{"acme", "globex"}[i%2])
			}
			f.each = func(_ string, day time.Time, r *history.Row) {
				from := day.Unix() + 3600
				r.Spans = []history.Span{{From: day.Unix(), To: from, State: history.Up}, {From: from, To: from + 60, State: history.Down}, {From: from + 60, To: day.Unix() + 86400, State: history.Up}}
				r.Incidents = []history.Incident{{Rule: "MachineDown", Severity: "critical", Fired: from, Until: from + 60, Ended: true}}
				r.Work = map[string]map[int64]int{report.Updated: {from: 3}, report.Job: {from: 1, from + 900: 1}}
			}
			f.fill(at(-1, 0, 0), at(32, 0, 0))
			for b.Loop() {
				contains(b, f.page("admin", &fleetv1.RenderReportRequest{}, "acme"), fmt.Sprintf("We recorded %d incidents", 30*machines))
			}
		})
	}
}
