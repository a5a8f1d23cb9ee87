package summary

import (
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/programs/telemetry/history"
)

func TestAnAcceptedRiskIsNotResolved(t *testing.T) {
	f := newMesh(t)
	f.add("web", "acme")
	f.incident("web", at(9, 3, 0), 3*time.Minute, history.Incident{Rule: fleet.VulnerabilityExploited, Severity: "critical", Removed: true, Accepted: true})
	f.incident("web", at(10, 3, 0), time.Hour, history.Incident{Rule: "DiskFull", Severity: "warning"})
	f.each = func(_ string, _ time.Time, r *history.Row) { r.Condition.AcceptedRisks = 2 }
	f.fill(at(0, 0, 0), at(32, 0, 0))

	contains(t, f.november(), `class="verdict `+toneRemarks, ">risk accepted<", "1 of 2 ended, after 1\u00a0h on average.",
		"Accepted as a risk, and not resolved: 1 incident.", "Vulnerabilities that stay open as accepted risks, counted for each machine: 2.")
	contains(t, f.page("admin", &fleetv1.RenderReportRequest{Language: "de"}, "acme"), ">Risiko akzeptiert<")
	contains(t, f.page("admin", &fleetv1.RenderReportRequest{Format: "csv"}, "acme"), ",seconds_to_resolve,outcome", ",,risk accepted", ",3600,resolved")
}

func TestWhatIsCutSaysSo(t *testing.T) {
	f := newMesh(t)
	f.add("web", "acme")
	f.incident("web", at(10, 3, 0), time.Hour, history.Incident{Rule: "DiskFull", Severity: "warning"})
	f.each = func(_ string, _ time.Time, r *history.Row) {
		r.Cut = true
		r.Condition.Failing = []string{"sda"}
		r.Condition.Unlisted = 4
	}
	f.fill(at(0, 0, 0), at(32, 0, 0))
	contains(t, f.november(), `class="verdict `+toneUnknown, "We recorded at least 1 incident", "<b>≥\u00a01</b>", "planning for 5 items", "Further failing parts and expiring certificates that are not listed: 4.")
}
