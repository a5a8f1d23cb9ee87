package summary

import (
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/report"
	"warren/programs/telemetry/history"
)

func TestTheVerdictIsGoodOnlyWhereNoVulnerabilityIsOpenOrUnknown(t *testing.T) {
	for _, c := range []struct {
		found      *report.Vulnerabilities
		tone, says string
	}{
		{nil, toneUnknown, "The machines were not checked for known vulnerabilities."},
		{&report.Vulnerabilities{Uncompared: true}, toneUnknown, "Known vulnerabilities were not checked on 1 machine."},
		{&report.Vulnerabilities{Unchecked: []string{"haproxy", "kernel 6.8"}}, toneRemarks, "There may be unknown ones on: web (not checked: haproxy, kernel 6.8)."},
		{&report.Vulnerabilities{Open: 3, Unchecked: []string{"haproxy"}}, toneRemarks, "at least 3"},
		{&report.Vulnerabilities{Known: true}, toneGood, "None was open at the end on 1 machine."},
		{&report.Vulnerabilities{}, toneRemarks, "There may be unknown ones on: web."},
		{&report.Vulnerabilities{Open: 3, Known: true}, toneRemarks, "Known vulnerabilities are open on 1 machine."},
		{&report.Vulnerabilities{Open: 3, Exploited: 1}, toneBad, "Vulnerabilities that attackers exploit are open on 1 machine."},
	} {
		f := newMesh(t)
		f.add("web", "acme")
		f.each = func(_ string, _ time.Time, r *history.Row) { r.Condition.Vulnerabilities = c.found }
		f.fill(at(0, 0, 0), at(32, 0, 0))
		contains(t, f.november(), `class="verdict `+c.tone, c.says)
	}
}

func TestASummarySaysWhatWasClosedAndHowSoon(t *testing.T) {
	f := newMesh(t)
	f.add("web", "acme")
	f.add("other", "globex")
	closed := map[string]*fleetv1.ClosedFindings{
		"web":   {Count: 12, AfterDay: 5, AfterWeek: 2, AfterMonth: 2, Exploited: []string{"CVE-2023-4911"}},
		"other": {Count: 100, Exploited: []string{"CVE-2024-1086"}},
	}
	f.each = func(name string, day time.Time, r *history.Row) {
		r.Condition.Vulnerabilities = &report.Vulnerabilities{Known: true}
		if day.YearDay() != at(10, 12, 0).YearDay() {
			return
		}
		r.Work = map[string]map[int64]int{}
		for _, work := range report.ClosedWork(closed[name]) {
			r.Work[work.Kind] = map[int64]int{at(10, 12, 0).Unix(): work.Count}
		}
	}
	f.fill(at(0, 0, 0), at(32, 0, 0))

	contains(t, f.november(), "Vulnerabilities closed, counted for each machine: 12.", "we closed 7 within a day, 3 within a week, 2 later.", "exploited by attackers: CVE-2023-4911.")
	contains(t, f.page("admin", &fleetv1.RenderReportRequest{Language: "de"}, "acme"), "Bekannte Schwachstellen", "7 binnen eines Tages")
}
