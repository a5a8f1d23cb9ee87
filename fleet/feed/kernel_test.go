package feed

import (
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/fakefeed"
)

// noble returns Ubuntu's record of a CVE in its release 24.04. Each source is "NAME" or "NAME FIXED".
func noble(cve string, sources ...string) fakefeed.Record {
	r := fakefeed.Record{ID: "UBUNTU-" + cve}
	for _, source := range sources {
		name, fixed, _ := strings.Cut(source, " ")
		r.Affected = append(r.Affected, fakefeed.Affected{Ecosystem: "Ubuntu:24.04:LTS", Package: name, Fixed: fixed})
	}
	return r
}

// booted returns a machine with Ubuntu 24.04 whose first package is its running kernel.
func booted(packages ...*fleetv1.InstalledPackage) *fleetv1.Inventory {
	return running(linux("ubuntu", "24.04", packages...))
}

func TestASupersededKernelIsFollowedIntoItsNextSeries(t *testing.T) {
	c := newController(t)
	c.imports(fakefeed.Zip(c.now,
		noble("CVE-2026-0001", "linux-hwe-6.8 6.8.0-1.1", "linux-hwe-6.14", "linux-hwe-6.17 6.17.0-20.20"),
		noble("CVE-2026-0002", "linux-hwe-6.14", "linux-hwe-6.17 6.17.0-22.22"),
		noble("CVE-2026-0003", "linux-hwe-6.14"), // the next series never had it
		noble("CVE-2026-0004", "linux-hwe-6.14", "linux-hwe-6.17", "linux-aws-6.17 6.17.0-1005.5"),
	))
	old := installed("linux-image-6.14.0-37-generic", "linux-hwe-6.14", "6.14.0-37.37")
	meta := installed("linux-image-generic-hwe-24.04", "linux-meta-hwe-6.14", "6.14.0-37.37")

	behind := booted(old, meta)
	c.finds(behind, "CVE-2026-0001 linux-hwe-6.14 fixable 6.17.0-20.20", "CVE-2026-0002 linux-hwe-6.14 fixable 6.17.0-22.22",
		"CVE-2026-0003 linux-hwe-6.14 fixable 6.17", "CVE-2026-0004 linux-hwe-6.14 no-fix")
	equal(t, "what a job updates", c.report(behind, nil).GetFindings()[0].GetUpdates(), []string{meta.GetName()})

	next := installed("linux-image-6.17.0-20-generic", "linux-hwe-6.17", "6.17.0-20.20")
	c.finds(booted(old, next, installed(meta.GetName(), "linux-meta-hwe-6.17", "6.17.0-20.20")),
		"CVE-2026-0001 linux-hwe-6.14 reboot 6.17.0-20.20", "CVE-2026-0002 linux-hwe-6.14 fixable 6.17.0-22.22",
		"CVE-2026-0003 linux-hwe-6.14 reboot 6.17", "CVE-2026-0004 linux-hwe-6.14 no-fix")
	c.finds(booted(next, old), "CVE-2026-0002 linux-hwe-6.17 fixable 6.17.0-22.22", "CVE-2026-0004 linux-hwe-6.17 no-fix")
}

func TestTheMetapackageDecidesWhetherAReleasesFirstKernelMovesOn(t *testing.T) {
	c := newController(t)
	c.imports(fakefeed.Zip(c.now, noble("CVE-2026-0001", "linux", "linux-gcp", "linux-oem-6.11", "linux-hwe-6.17 6.17.0-20.20", "linux-gcp-6.17 6.17.0-1004.4")))

	for _, machine := range []struct{ source, meta, metaSource, want string }{
		{"linux", "linux-image-generic", "linux-meta", "no-fix"},
		{"linux", "linux-image-generic-hwe-24.04", "linux-meta", "fixable 6.17.0-20.20"},
		{"linux-gcp", "linux-image-gcp", "linux-meta-gcp", "fixable 6.17.0-1004.4"},
		{"linux-gcp", "linux-image-gcp-lts-24.04", "linux-meta-gcp", "no-fix"},
		{"linux-oem-6.11", "linux-image-oem-24.04b", "linux-meta-hwe-6.17", "fixable 6.17.0-20.20"},
	} {
		image := installed("linux-image-6.8.0-1-any", machine.source, "6.8.0-1.1")
		c.finds(booted(image, installed(machine.meta, machine.metaSource, "6.8.0-1.1")), "CVE-2026-0001 "+machine.source+" "+machine.want)
	}
}

func TestAKernelOfNoPackageMayHaveTheHolesOfAnySeries(t *testing.T) {
	c := newController(t)
	c.imports(fakefeed.Zip(c.now, noble("CVE-2026-0001", "linux-hwe-6.17 6.17.0-20.20"), noble("CVE-2026-0002", "linux-firmware 2")))

	mainline := linux("ubuntu", "24.04", installed("dpkg", "", "1"))
	mainline.RunningKernel = &fleetv1.RunningKernel{Release: "6.16.1-061601-generic"}
	c.isUnknown(mainline, "kernel 6.16.1-061601-generic")
	equal(t, "the doubt about a hole in firmware", c.report(mainline, &fleetv1.VulnerabilityFilter{Cve: "CVE-2026-0002"}).GetMachines()[0].GetUnknown(), "")

	c.findsNothing(booted(installed("linux-image-6.8.0-1-generic", "linux", "6.8.0-1.1")))
}
