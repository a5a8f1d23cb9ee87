package feed

import (
	"strings"
	"testing"
	"time"

	"warren/internal/fakefeed"
)

const (
	windows24H2 = "Windows 11 Version 24H2 for x64-based Systems"
	windows25H2 = "Windows 11 Version 25H2 for x64-based Systems"
)

// month returns the document of a month of 2026, which was last revised on its Patch Tuesday.
func month(m time.Month, fixes ...fakefeed.WindowsFix) []byte {
	released := time.Date(2026, m, 12, 7, 0, 0, 0, time.UTC)
	return fakefeed.Month(released, released, fixes...)
}

func fix(cve, product, build string) fakefeed.WindowsFix {
	return fakefeed.WindowsFix{CVE: cve, Product: product, Article: "5089549", Build: build}
}

func hotpatch(cve, product, build string) fakefeed.WindowsFix {
	return fakefeed.WindowsFix{CVE: cve, Product: product, Article: "5089466", Build: build, Hotpatch: true}
}

func TestWindowsIsComparedByProductAndArchitecture(t *testing.T) {
	c := newController(t)
	const cve = "CVE-2026-41096"
	c.imports(month(time.May,
		fix(cve, windows24H2, "10.0.26100.8457"), fix(cve, "Windows Server 2025", "10.0.26100.32860"), fix(cve, windows25H2, "10.0.26200.8457\u200b"),
		fix(cve, "Windows 11 Version 24H2 for ARM64-based Systems", "10.0.26100.9000"), fix(cve, "Windows 11 HLK 24H2", "10.0.26100.9999"),
	))

	c.findsNothing(windows("Windows 11 Enterprise 24H2", "10.0.26100.8457"))
	c.finds(windows("Windows Server 2025 Standard 24H2", "10.0.26100.8457"), cve+" windows fixable 10.0.26100.32860")
	c.isUnknown(windows("Windows 11 Pro 26H2", "10.0.26300.1"), "no advisories for Windows 11 Pro 26H2")

	// fleetdm/fleet#45630.
	unpatched := windows("Windows 11 Pro 25H2", "10.0.26200.8246")
	c.finds(unpatched, cve+" windows fixable 10.0.26200.8457")
	equal(t, "the advisories", c.report(unpatched, nil).GetFindings()[0].GetAdvisories(), []string{"KB5089549"})
}

// wazuh/wazuh#14724.
func TestALaterUpdateOfWindowsClosesOlderHoles(t *testing.T) {
	c := newController(t)
	c.imports(month(time.May, fix("CVE-2026-0005", windows25H2, "10.0.26200.8457")), month(time.March, fix("CVE-2026-0003", windows25H2, "10.0.26200.8037")))

	c.findsNothing(windows("Windows 11 Pro 25H2", "10.0.26200.8600"))
	c.finds(windows("Windows 11 Pro 25H2", "10.0.26200.8246"), "CVE-2026-0005 windows fixable 10.0.26200.8457")
	c.finds(windows("Windows 11 Pro 25H2", "10.0.26200.999"), "CVE-2026-0003 windows fixable 10.0.26200.8037", "CVE-2026-0005 windows fixable 10.0.26200.8457")
}

func TestAHotpatchCountsOnlyAtItsExactBuild(t *testing.T) {
	c := newController(t)
	c.imports(
		month(time.April, fix("CVE-2026-0004", windows25H2, "10.0.26200.8400"), hotpatch("CVE-2026-0004", windows25H2, "10.0.26200.8300")),
		month(time.May, fix("CVE-2026-0005", windows25H2, "10.0.26200.8457"), hotpatch("CVE-2026-0005", windows25H2, "10.0.26200.8390")),
	)

	c.findsNothing(windows("Windows 11 Enterprise 25H2", "10.0.26200.8390"))
	c.finds(windows("Windows 11 Enterprise 25H2", "10.0.26200.8300"), "CVE-2026-0005 windows fixable 10.0.26200.8457")
	c.finds(windows("Windows 11 Enterprise 25H2", "10.0.26200.8400"), "CVE-2026-0005 windows fixable 10.0.26200.8457")
}

func TestAContradictoryBuildIsUnknownUntilALaterMonthIsInstalled(t *testing.T) {
	c := newController(t)
	const product = "Windows 10 Version 21H2 for x64-based Systems"
	machine := windows("Windows 10 Enterprise LTSC 2021 21H2", "10.0.19044.7000")
	c.imports(month(time.April, fix("CVE-2023-36025", product, "10.0.19043.3693")))
	c.isUnknown(machine, "no fix for its build of Windows in CVE-2023-36025")

	c.imports(month(time.May, fix("CVE-2026-0005", product, "10.0.19044.7000")))
	c.findsNothing(machine)
}

func TestARevisedOldMonthDoesNotStandInForTheNewest(t *testing.T) {
	c := newController(t)
	released := time.Date(2026, time.March, 10, 7, 0, 0, 0, time.UTC)
	c.imports(fakefeed.Month(released, c.now, fix("CVE-2026-0003", windows25H2, "10.0.26200.8037")))

	c.isUnknown(windows("Windows 11 Pro 25H2", "10.0.26200.8037"), "nothing newer than 2026-03-10")
	if feed := c.Status(c.now)[0]; !feed.GetStale() || feed.GetAsOf() != c.now.UnixMilli() {
		t.Errorf("the feed is %v", feed)
	}
}

func TestAMissingMonthCountsOnlyForMachinesThatMayLackIt(t *testing.T) {
	c := newController(t)
	c.imports(month(time.May, fix("CVE-2026-0005", windows25H2, "10.0.26200.8457")), fakefeed.KEV(c.now, "CVE-2026-0004"))
	behind := windows("Windows 11 Pro 25H2", "10.0.26200.8246")

	c.findsNothing(windows("Windows 11 Pro 25H2", "10.0.26200.8457"))
	if row := c.report(behind, nil).GetMachines()[0]; row.Exploited != nil || !strings.Contains(row.GetUnknown(), "lacks the month 2026-04") {
		t.Errorf("without April, the machine is %v", row)
	}

	c.imports(month(time.April, fix("CVE-2026-0004", windows25H2, "10.0.26200.8246")))
	if row := c.report(behind, nil).GetMachines()[0]; row.Exploited == nil || row.GetUnknown() != "" {
		t.Errorf("with April, the machine is %v", row)
	}
}

func TestAMonthWithoutAProductDoesNotMakeItsAdvisoriesCurrent(t *testing.T) {
	c := newController(t)
	c.imports(month(time.March, fix("CVE-2026-0003", windows25H2, "10.0.26200.8037")), month(time.May, fix("CVE-2026-0005", windows24H2, "10.0.26100.8457")))
	c.isUnknown(windows("Windows 11 Pro 25H2", "10.0.26200.8037"), "nothing newer than 2026-03-12")
}
