package feed

import (
	"fmt"
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/vulnerability"
	"warren/internal/fakefeed"
)

// These tests go from a feed's file to a machine's findings.

func TestSourceVersionsAreCompared(t *testing.T) {
	c := newController(t)
	c.imports(fakefeed.Zip(c.now,
		fakefeed.Debian12("CVE-2023-3961", "samba", "2:4.17.12+dfsg-0+deb12u1"),
		fakefeed.Debian12("CVE-2024-28085", "util-linux", "2.38.1-5+deb12u1"),
	))

	// The version of the binary is lower than Samba's fix (wazuh/wazuh#24123, #24306).
	c.findsNothing(debian(&fleetv1.InstalledPackage{
		Name: "libldb2", Version: "2:2.6.2+samba4.17.12+dfsg-0+deb12u5", Source: "samba", SourceVersion: "2:4.17.12+dfsg-0+deb12u5",
	}))
	// The epoch of the binary makes its version higher than the fix.
	c.finds(debian(&fleetv1.InstalledPackage{Name: "bsdutils", Version: "1:2.38.1-5+b1", Source: "util-linux", SourceVersion: "2.38.1-5"}),
		"CVE-2024-28085 util-linux fixable 2.38.1-5+deb12u1")
}

// wazuh/wazuh#35615 and #36232.
func TestTheFixOfTheMachinesOwnReleaseCounts(t *testing.T) {
	c := newController(t)
	c.imports(fakefeed.Zip(c.now, fakefeed.Record{ID: "DEBIAN-CVE-2025-1000", Affected: []fakefeed.Affected{
		{Ecosystem: "Debian:13", Package: "openssl", Fixed: "3.5.1-1+deb13u1"},
		{Ecosystem: "Debian:14", Package: "openssl", Fixed: "3.5.4-1"},
	}}))

	c.findsNothing(linux("debian", "13.1", installed("libssl3t64:i386", "openssl", "3.5.1-1+deb13u1")))
	c.finds(linux("debian", "13.1", installed("openssl:i386", "", "3.5.1-1")), "CVE-2025-1000 openssl fixable 3.5.1-1+deb13u1")
	c.isUnknown(debian(installed("openssl", "", "3.0.11-1")), "no advisories for release 12")
}

func TestOnlyTheRunningKernelCounts(t *testing.T) {
	c := newController(t)
	c.imports(fakefeed.Zip(c.now,
		fakefeed.Debian12("CVE-2024-1086", "linux", "6.1.76-1"), fakefeed.Debian12("CVE-2024-2000", "linux", "6.1.90-1"),
		fakefeed.Debian12("CVE-2024-3000", "linux-base", "4.10"),
	))
	old := installed("linux-image-6.1.0-17-amd64", "linux", "6.1.69-1")
	newer := installed("linux-image-6.1.0-18-amd64", "linux", "6.1.76-1")
	newest := installed("linux-image-6.1.0-21-amd64", "linux", "6.1.90-1")
	meta := installed("linux-image-amd64", "linux-signed-amd64", "6.1.69-1")
	headers := installed("linux-libc-dev", "linux", "6.1.69-1")

	// An old kernel that does not run, a metapackage and headers (greenbone/openvas-scanner#280, wazuh/wazuh#36232).
	c.findsNothing(running(debian(newest, old, meta, headers)))
	c.finds(running(debian(newest, installed("linux-base", "", "4.9"))), "CVE-2024-3000 linux-base fixable 4.10")

	waiting := running(debian(old, newer, meta, installed("linux-headers-6.1.0-21-amd64", "linux", "6.1.90-1")))
	c.finds(waiting, "CVE-2024-1086 linux reboot 6.1.76-1", "CVE-2024-2000 linux fixable 6.1.90-1")
	finding := c.report(waiting, &fleetv1.VulnerabilityFilter{Cve: "CVE-2024-2000"}).GetFindings()[0]
	equal(t, "its packages, and those for a job", [][]string{finding.GetPackages(), finding.GetUpdates()}, [][]string{{old.GetName()}, {meta.GetName()}})

	// A backported kernel causes no flood (wazuh/wazuh#36985), and neither does a container's host.
	backport := &fleetv1.InstalledPackage{Name: "linux-image-6.0.0-0.deb12.4-amd64", Source: "linux", Version: "6.0.8-1~bpo12+1", Foreign: true}
	equal(t, "what is not checked", c.finds(running(debian(backport, old))).GetUncheckedPackages(), []string{backport.GetName()})
	container := debian(headers)
	container.RunningKernel = &fleetv1.RunningKernel{Release: "6.8.12-4-pve"}
	equal(t, "what is not checked", c.finds(container).GetUncheckedPackages(), []string{"kernel 6.8.12-4-pve"})

	// Whether such a kernel has one of the distribution's holes is unknown, and booting it closes none.
	for cve, isKnown := range map[string]bool{"CVE-2024-1086": false, "CVE-2024-3000": true} {
		row := c.report(container, &fleetv1.VulnerabilityFilter{Cve: cve}).GetMachines()[0]
		equal(t, "whether the count of "+cve+" is known", row.Open != nil, isKnown)
	}
	feeds := c.feeds.Load()
	history := vulnerability.NextHistory(nil, feeds.Assess(waiting), "before", c.now, c.now)
	for next, closed := range map[*fleetv1.Inventory]int{running(debian(backport, old)): 0, running(debian(newest)): 1} {
		equal(t, "how often findings were closed", len(vulnerability.NextHistory(history, feeds.Assess(next), "after", c.now, c.now).GetClosed()), closed)
	}
}

func TestTheStatesOfFindings(t *testing.T) {
	c := newController(t)
	unimportant := fakefeed.Debian12("CVE-2011-3374", "apt", "")
	unimportant.Affected[0].Urgency = "unimportant"
	withdrawn := fakefeed.Debian12("CVE-2024-0004", "apt", "9")
	withdrawn.Withdrawn = c.now
	later := fakefeed.Debian12("CVE-2024-0005", "apt", "4")
	later.Affected[0].Introduced = "3"
	c.imports(fakefeed.KEV(c.now, "CVE-2024-0002"), fakefeed.Zip(c.now, unimportant, withdrawn, later,
		fakefeed.Debian12("CVE-2024-0001", "apt", ""), fakefeed.Debian12("CVE-2024-0002", "apt", ""),
		fakefeed.Debian12("CVE-2024-0003", "nginx", "2"), fakefeed.Debian12("CVE-2024-0006", "vim", "2"), fakefeed.Debian12("CVE-2024-0007", "curl", "2"),
	))

	machine := debian(installed("apt", "", "2.6.1"), installed("curl", "", "1"),
		&fleetv1.InstalledPackage{Name: "nginx", Version: "1", Foreign: true}, &fleetv1.InstalledPackage{Name: "vim", Version: "1", Held: true})
	machine.Updates = &fleetv1.Updates{HeldSecurity: []string{"curl"}}
	row := c.finds(machine, "CVE-2011-3374 apt unimportant", "CVE-2024-0001 apt no-fix", "CVE-2024-0002 apt no-fix", "CVE-2024-0006 vim held 2", "CVE-2024-0007 curl held 2")
	equal(t, "what is not checked", row.GetUncheckedPackages(), []string{"kernel", "nginx"})
	equal(t, "fixable, exploited and open", []uint32{row.GetFixable(), row.GetExploited(), row.GetOpen()}, []uint32{0, 1, 3})

	shown := c.report(machine, nil)
	equal(t, "the first finding, their number, and the hidden ones", fmt.Sprint(shown.GetFindings()[0].GetCve(), " ", shown.GetTotal(), " ", shown.GetHidden()), "CVE-2024-0002 3 2")
}

func TestFindingsAreSortedByExploitationUrgencyAndScore(t *testing.T) {
	c := newController(t)
	record := func(cve, urgency, vector string) fakefeed.Record {
		r := fakefeed.Debian12(cve, "curl", "2")
		r.Affected[0].Urgency = urgency
		r.Severity = []fakefeed.Severity{{Type: "CVSS_V3", Score: vector}}
		return r
	}
	const critical = "/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:H/A:H"
	c.imports(
		fakefeed.Zip(c.now, record("CVE-2024-0001", "low**", "CVSS:3.1"+critical), record("CVE-2024-0002", "", "CVSS:3.0"+critical),
			record("CVE-2024-0003", "medium", ""), record("CVE-2024-0004", "medium", ""), record("CVE-2024-0005", "", "no vector")),
		fakefeed.KEV(c.now, "CVE-2024-0001"),
		[]byte("#model_version:v4,score_date:2026-05-31T00:00:00+0000\ncve,epss,percentile\nCVE-2024-0004,0.00043,0.1\nCVE-2024-0003,0.9,0.99\n"),
	)

	var got []string
	for _, f := range c.report(debian(installed("curl", "", "1")), nil).GetFindings() {
		got = append(got, fmt.Sprint(f.GetCve(), " ", f.GetExploited(), " ", f.GetUrgency(), " ", f.Epss != nil, " ", f.GetEpss()))
	}
	equal(t, "the findings", got, []string{
		"CVE-2024-0001 true low false 0", "CVE-2024-0002 false critical false 0", "CVE-2024-0003 false medium true 0.9",
		"CVE-2024-0004 false medium true 0.00043", "CVE-2024-0005 false  false 0",
	})
}

func TestUbuntusRecordsAreMergedAndItsProFixesNeedASubscription(t *testing.T) {
	c := newController(t)
	jammy := func(source, fixed string) fakefeed.Affected {
		return fakefeed.Affected{Ecosystem: "Ubuntu:22.04:LTS", Package: source, Fixed: fixed}
	}
	c.imports(fakefeed.Zip(c.now,
		fakefeed.Record{ID: "UBUNTU-CVE-2024-6387", Related: []string{"CVE-2024-6387", "CVE-2006-5051"}, Affected: []fakefeed.Affected{
			jammy("openssh", "1:8.9p1-3ubuntu0.10"), {Ecosystem: "Ubuntu:Pro:FIPS-updates:22.04:LTS", Package: "openssh", Fixed: "1:8.9p1-3ubuntu0.12+Fips1"},
		}},
		fakefeed.Record{ID: "USN-6859-1", Upstream: []string{"UBUNTU-CVE-2024-6387"}, Related: []string{"CVE-2020-1111"}, Affected: []fakefeed.Affected{jammy("openssh", "1:8.9p1-3ubuntu0.10")}},
		fakefeed.Record{ID: "USN-6859-2", Related: []string{"UBUNTU-CVE-2024-6387"}, Affected: []fakefeed.Affected{jammy("openssh", "1:8.9p1-3ubuntu0.11")}},
		fakefeed.Record{ID: "UBUNTU-CVE-2025-2000", Affected: []fakefeed.Affected{
			jammy("vips", ""), {Ecosystem: "Ubuntu:Pro:22.04:LTS", Package: "vips", Fixed: "8.12.1-1ubuntu0.1~esm1"},
		}},
	))

	old := linux("ubuntu", "22.04.4", installed("openssh-server", "openssh", "1:8.9p1-3ubuntu0.7"), installed("libvips42", "vips", "8.12.1-1"))
	c.finds(old, "CVE-2024-6387 openssh fixable 1:8.9p1-3ubuntu0.10", "CVE-2025-2000 vips subscription 8.12.1-1ubuntu0.1~esm1")
	byAdvisory := c.report(old, &fleetv1.VulnerabilityFilter{Cve: "USN-6859-1"}).GetFindings()
	equal(t, "the advisories", byAdvisory[0].GetAdvisories(), []string{"USN-6859-1", "USN-6859-2"})

	c.findsNothing(linux("ubuntu", "22.04.4", installed("openssh-server", "openssh", "1:8.9p1-3ubuntu0.10"), installed("libvips42", "vips", "8.12.1-1ubuntu0.1~esm1")))
}

func TestAlmaLinuxNamesBinariesAndStreams(t *testing.T) {
	c := newController(t)
	record := func(id, summary, cve, fixed string, binaries ...string) fakefeed.Record {
		r := fakefeed.Record{ID: id, Summary: summary, Related: []string{cve}}
		for _, name := range binaries {
			r.Affected = append(r.Affected, fakefeed.Affected{Ecosystem: "AlmaLinux:9", Package: name, Fixed: fixed})
		}
		return r
	}
	c.imports(fakefeed.Zip(c.now,
		record("ALSA-2023:5849", "Important: nodejs:18 security update", "CVE-2023-44487", "1:18.18.2-2.module_el9.2.0+43+3ebc9e20", "nodejs", "nodejs-docs"),
		record("ALSA-2024:1690", "Moderate: varnish security update", "CVE-2024-30156", "6.0.13-1.module_el9.3.0+1+a", "varnish"),
		record("ALSA-2024:2394", "Important: kernel security update", "CVE-2024-1086", "5.14.0-427.13.1.el9_4", "kernel", "kernel-core", "kernel-headers"),
		record("ALBA-2022:2080", "bug fix update", "", "9", "nodejs"),
	))
	alma := func(packages ...*fleetv1.InstalledPackage) *fleetv1.Inventory {
		return running(linux("almalinux", "9.3", append([]*fleetv1.InstalledPackage{installed("kernel-core", "kernel", "5.14.0-427.13.1.el9_4")}, packages...)...))
	}
	modular := func(name, module, version string) *fleetv1.InstalledPackage {
		return &fleetv1.InstalledPackage{Name: name, Source: "nodejs", Module: module, Version: version}
	}

	// Another stream's fix does not apply (anchore/grype#820).
	c.findsNothing(alma(installed("nodejs", "", "1:16.20.2-3.el9_2")))
	c.findsNothing(alma(modular("nodejs", "nodejs:16", "1:16.20.2-1.module_el9.2.0+1+a")))
	affected := alma(modular("nodejs", "nodejs:18", "1:18.17.1-1.module_el9.2.0+36+853e48f5"), modular("nodejs-docs", "nodejs:18", "1:18.17.1-1.module_el9.2.0+36+853e48f5"))
	c.finds(affected, "CVE-2023-44487 nodejs fixable 1:18.18.2-2.module_el9.2.0+43+3ebc9e20")
	equal(t, "the urgency", c.report(affected, nil).GetFindings()[0].GetUrgency(), "high")

	// An advisory that names no stream goes by the major version.
	c.finds(alma(installed("varnish", "", "6.0.8-2.module_el9.1.0+1+a")), "CVE-2024-30156 varnish fixable 6.0.13-1.module_el9.3.0+1+a")
	c.findsNothing(alma(installed("varnish", "", "5.2.1-2.module_el9.1.0+1+a")))

	kernels := running(linux("almalinux", "9.3", installed("kernel-core", "kernel", "5.14.0-362.8.1.el9_3, 5.14.0-427.13.1.el9_4"), installed("kernel-headers", "kernel", "5.14.0-70.el9")))
	c.finds(kernels, "CVE-2024-1086 kernel reboot 5.14.0-427.13.1.el9_4")
}

// The summary of ALSA-2024:1786 has a package behind its stream.
func TestAPackageBehindAStreamIsNoPartOfItsName(t *testing.T) {
	c := newController(t)
	const fixed = "1.15.7-8.module_el8.9.0+3809+48080a14.5.alma.1"
	c.imports(fakefeed.Zip(c.now, fakefeed.Record{
		ID: "ALSA-2024:1786", Summary: "Important: httpd:2.4/mod_http2 security update", Related: []string{"CVE-2024-27316"},
		Affected: []fakefeed.Affected{{Ecosystem: "AlmaLinux:8", Package: "mod_http2", Fixed: fixed}},
	}))

	old := &fleetv1.InstalledPackage{Name: "mod_http2", Module: "httpd:2.4", Version: "1.15.7-8.module_el8.9.0+3646+acd210d0.3"}
	c.finds(linux("almalinux", "8.9", old), "CVE-2024-27316 mod_http2 fixable "+fixed)
}

func TestWhatIsNotKnownIsNeverZero(t *testing.T) {
	c := newController(t)
	clean := debian(installed("curl", "", "2"))
	c.isUnknown(clean, "the feed debian has not been fetched or imported")

	record := fakefeed.Debian12("CVE-2024-0001", "curl", "2")
	record.Affected = append(record.Affected, fakefeed.Affected{Ecosystem: "Debian:10", Package: "curl", Fixed: "2"})
	c.imports(fakefeed.Zip(c.now, record))
	c.findsNothing(clean)
	if row := c.finds(clean); row.Exploited != nil {
		t.Errorf("without KEV, the machine has %d exploited vulnerabilities", row.GetExploited())
	}

	c.isUnknown(nil, "has not reported its system")
	c.isUnknown(debian(), "has not reported its packages")
	c.isUnknown(linux("rocky", "9.4", installed("curl", "", "1")), "no advisories for Rocky Linux 9")
	c.isUnknown(linux("debian", "10.13", installed("curl", "", "2")), "the support of Debian 10 has ended")
	oldAgent := debian(installed("curl", "", "1"))
	oldAgent.HasPackageSources = false
	c.isUnknown(oldAgent, "update warren there")
	unread := debian(installed("curl", "", "2"))
	unread.Unread = []*fleetv1.UnreadSection{{Section: "packages", Cause: "failed", Reason: "the disk fails"}}
	c.isUnknown(unread, "the disk fails")

	// A fresh download with old content is stale (wazuh/wazuh#27748). Its findings stay.
	published := c.now
	c.now = c.now.Add(8 * day)
	c.imports(fakefeed.Zip(published, record))
	c.isUnknown(clean, "the feed debian has nothing newer than 2026-06-01")
	if row := c.finds(debian(installed("curl", "", "1")), "CVE-2024-0001 curl fixable 2"); row.GetFixable() != 1 || !c.Status(c.now)[0].GetStale() {
		t.Errorf("the machine is %v, and the feed %v", row, c.Status(c.now))
	}
}

// wazuh/wazuh#22924.
func TestACorrectedFeedEndsTheFinding(t *testing.T) {
	c := newController(t)
	machine := debian(installed("curl", "", "2"))
	c.imports(fakefeed.Zip(c.now, fakefeed.Debian12("CVE-2024-0001", "curl", "3")))
	c.finds(machine, "CVE-2024-0001 curl fixable 3")

	c.imports(fakefeed.Zip(c.now, fakefeed.Debian12("CVE-2024-0001", "curl", "2")))
	c.findsNothing(machine)
}

func TestOneMachineCannotHaveAnyNumberOfFindings(t *testing.T) {
	c := newController(t)
	var records []fakefeed.Record
	for i := range 1000 {
		records = append(records, fakefeed.Debian12(fmt.Sprint("CVE-2024-", 1000+i), "chromium", "2"))
	}
	c.imports(fakefeed.Zip(c.now, records...))

	machine := debian()
	for i := range 20_000 {
		machine.Packages = append(machine.Packages, installed(fmt.Sprint("chromium", i), "chromium", fmt.Sprint("1.", i)))
	}
	row := c.report(machine, &fleetv1.VulnerabilityFilter{CountsOnly: true}).GetMachines()[0]
	if row.GetOpen() > 101_000 || !strings.Contains(row.GetUnknown(), "not all of its packages were compared") {
		t.Errorf("the machine is %v", row)
	}
}
