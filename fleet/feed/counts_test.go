package feed

import (
	"fmt"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/fakefeed"
)

func foreign(name, version string) *fleetv1.InstalledPackage {
	return &fleetv1.InstalledPackage{Name: name, Version: version, Foreign: true}
}

// inReleases returns a record that says the same of one source in several ecosystems.
func inReleases(id, source, fixed string, ecosystems ...string) fakefeed.Record {
	r := fakefeed.Record{ID: id}
	for _, ecosystem := range ecosystems {
		r.Affected = append(r.Affected, fakefeed.Affected{Ecosystem: ecosystem, Package: source, Fixed: fixed})
	}
	return r
}

func TestAnUncheckedPackageWithAdvisoriesMakesCountsLowerBounds(t *testing.T) {
	c := newController(t)
	announcement := fakefeed.Debian12("CVE-2024-0001", "haproxy", "2.6.12-1")
	announcement.ID = "DSA-1-1"
	c.imports(fakefeed.KEV(c.now, "CVE-2024-0002"), fakefeed.Zip(c.now, announcement, fakefeed.Debian12("CVE-2024-0002", "curl", "2")))
	backport := foreign("haproxy", "2.6.0-1~bpo12+1")

	c.isUnknown(debian(backport), "not checked: haproxy")
	row := c.finds(debian(backport, foreign("docker-ce", "27"), installed("curl", "", "1")), "CVE-2024-0002 curl fixable 2")
	equal(t, "the lower bounds, and their cause", [][]string{row.GetAtLeast(), row.GetUncheckedWithAdvisories()}, [][]string{{"exploited", "fixable", "open"}, {"haproxy"}})

	for filter, isKnown := range map[*fleetv1.VulnerabilityFilter]bool{{Cve: "CVE-2024-0001"}: false, {Cve: "DSA-1-1"}: false, {Cve: "CVE-2024-0002"}: true, {Exploited: true}: true} {
		equal(t, fmt.Sprint("whether the count is known for ", filter), c.report(debian(backport), filter).GetMachines()[0].Open != nil, isKnown)
	}
	c.imports(fakefeed.KEV(c.now, "CVE-2024-0001"))
	if row := c.report(debian(backport), &fleetv1.VulnerabilityFilter{Exploited: true}).GetMachines()[0]; row.Open != nil {
		t.Errorf("an exploited hole of the backport's source leaves the machine %v", row)
	}
}

func TestWhatTheFeedHasNoAdvisoriesForIsNamedAndChangesNoCount(t *testing.T) {
	c := newController(t)
	c.imports(fakefeed.KEV(c.now, "CVE-2024-0001"), fakefeed.Zip(c.now, fakefeed.Debian12("CVE-2024-0001", "firefox", "2")))
	machine := debian(foreign("docker-ce", "27"))
	machine.SandboxedApps = []string{"flatpak:org.gimp.GIMP", "snap:firefox"}

	c.findsNothing(machine)
	row := c.finds(machine)
	equal(t, "what is not checked", row.GetUncheckedPackages(), []string{"docker-ce", "flatpak:org.gimp.GIMP", "kernel", "snap:firefox"})
	equal(t, "the lower bounds", row.GetAtLeast(), nil)
}

func TestAnOldListOfCISAMakesOnlyTheExploitedCountALowerBound(t *testing.T) {
	c := newController(t)
	c.imports(fakefeed.KEV(c.now.Add(-30*day), "CVE-2024-0001"), fakefeed.Zip(c.now, fakefeed.Debian12("CVE-2024-0001", "curl", "2")))
	equal(t, "the lower bounds", c.finds(debian(installed("curl", "", "1")), "CVE-2024-0001 curl fixable 2").GetAtLeast(), []string{"exploited"})
}

func TestAnAnnouncementAddsNoCVEThatTheTrackerExcludes(t *testing.T) {
	const (
		focal = "Ubuntu:20.04:LTS"
		jammy = "Ubuntu:22.04:LTS"
		noble = "Ubuntu:24.04:LTS"
	)
	c := newController(t)
	notice := inReleases("USN-1-1", "sudo", "2", focal, jammy, noble)
	notice.Upstream = []string{"CVE-2026-0001", "CVE-2026-0002", "CVE-2026-0003", "CVE-2026-0004", "CVE-2026-0005"}
	c.imports(fakefeed.Zip(c.now,
		inReleases("UBUNTU-CVE-2026-0001", "sudo", "2", jammy, noble), notice,
		inReleases("UBUNTU-CVE-2026-0002", "sudo", "2", noble),
		inReleases("UBUNTU-CVE-2026-0003", "sudo-rs", "2", jammy),
		inReleases("UBUNTU-CVE-2026-0004", "sudo", "2", "Ubuntu:Pro:FIPS:22.04:LTS"),
	))
	finds := func(release string, numbers ...int) {
		t.Helper()
		var want []string
		for _, n := range numbers {
			want = append(want, fmt.Sprintf("CVE-2026-%04d sudo fixable 2", n))
		}
		c.finds(linux("ubuntu", release, installed("sudo", "", "1")), want...)
	}

	// The last CVE has no record of its own, and the tracker has dropped 20.04.
	finds("22.04", 1, 5)
	finds("24.04", 1, 2, 5)
	finds("20.04", 1, 2, 3, 4, 5)
}

func TestAReleaseNeedsKnownSupportAndRecentRecordsOfItsOwn(t *testing.T) {
	c := newController(t)
	withdrawn := inReleases("UBUNTU-CVE-2026-0002", "sudo", "", "Ubuntu:26.04:LTS", "Ubuntu:22.04:LTS")
	withdrawn.Withdrawn = c.now
	abandoned := inReleases("UBUNTU-CVE-2026-0003", "sudo", "1", "Ubuntu:22.04:LTS")
	abandoned.Modified = c.now.Add(-30 * day)
	c.imports(fakefeed.Zip(c.now, inReleases("UBUNTU-CVE-2026-0001", "sudo", "1", "Ubuntu:24.04:LTS", "Ubuntu:98.10"), withdrawn, abandoned))
	machine := func(release string) *fleetv1.Inventory { return linux("ubuntu", release, installed("sudo", "", "1")) }

	c.findsNothing(machine("24.04"))
	c.isUnknown(machine("98.10"), "the end of the support of Ubuntu 98.10 is unknown")
	c.isUnknown(machine("26.04"), "no advisories for release 26.04")
	c.isUnknown(machine("22.04"), "nothing newer than 2026-05-02")
}

func TestAPublisherMayDropARelease(t *testing.T) {
	c := newController(t)
	feed := func(ecosystems ...string) []byte {
		c.now = c.now.Add(time.Hour)
		announcement := inReleases("DLA-1-1", "tar", "2", "Debian:12")
		announcement.Upstream = []string{"CVE-2026-0000"}
		records := []fakefeed.Record{announcement}
		for i := range 5 {
			records = append(records, inReleases(fmt.Sprintf("DEBIAN-CVE-2026-%04d", i), "tar", "2", ecosystems...))
		}
		return fakefeed.Zip(c.now, records...)
	}
	patched := debian(installed("tar", "", "2"))
	c.imports(feed("Debian:12", "Debian:13"))
	c.findsNothing(patched)

	// What is left of the release shows findings, but not that there are none.
	for range 2 {
		c.imports(feed("Debian:13"))
		c.finds(debian(installed("tar", "", "1")), "CVE-2026-0000 tar fixable 2")
		c.isUnknown(patched, "has dropped most advisories for release 12")
		c.findsNothing(linux("debian", "13", installed("tar", "", "2")))
	}

	c.imports(feed("Debian:12", "Debian:13"))
	c.findsNothing(patched)
}

func TestCISAsListIsReadAsPeopleSaveItOrRefusedWithTheCause(t *testing.T) {
	list := func(released, cve string) []byte {
		return fmt.Appendf(nil, `{"dateReleased": %q, "count": "2.0", "vulnerabilities": [{"cveID": "CVE-2020-0001", "dateAdded": "2020-01-01"}, {"cveID": %q}]}`, released, cve)
	}
	for _, released := range []string{"2026-05-30 17:04:19.9796Z", "2026-05-30 17:04:19", "2026/05/30", "2026.05.30T17:04:19Z", " 2026-05-30t17:04z"} {
		c := newController(t)
		c.imports(list(released, "cve\u20132024\u20130001\u00a0"))
		kev := c.Status(c.now)[0]
		equal(t, "the date and the records for "+released, fmt.Sprint(time.UnixMilli(kev.GetAsOf()).UTC().Format(time.DateOnly), " ", kev.GetRecords()), "2026-05-30 2")
	}

	for why, content := range map[string][]byte{
		`its dateReleased, "05/06/2026", is not`: list("05/06/2026", "CVE-2024-0001"),
		`its field dateReleased is not`:          []byte(`{"dateReleased": 20260530, "vulnerabilities": [{"cveID": "CVE-2024-0001"}]}`),
		"KEV as CSV":                             []byte("cveID;vendorProject\nCVE-2024-0001;x\n"),
	} {
		if err := newController(t).tryImport(content, false); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s gives the error %v, want %q", content, err, why)
		}
	}
}
