package support

import (
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

func system(name, version, prettyName string) *fleetv1.OperatingSystem {
	return &fleetv1.OperatingSystem{Name: name, Version: version, PrettyName: prettyName}
}

func TestEachSystemHasTheEndOfItsReleaseAndEdition(t *testing.T) {
	now := time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		system           *fleetv1.OperatingSystem
		name, end, state string
	}{
		{system("debian", "12.5", "Debian GNU/Linux 12 (bookworm)"), "Debian 12", "2028-06-30", Supported},
		{system("debian", "11.11", ""), "Debian 11", "2026-08-31", Ended},
		{system("debian", "", "Debian GNU/Linux forky/sid"), "Debian GNU/Linux forky/sid", "", Unknown},
		{system("debian", "1", ""), "Debian 1", "", Unknown},
		{system("ubuntu", "22.04.5", ""), "Ubuntu 22.04", "2027-04-01", Ending},
		{system("ubuntu", "20.04", ""), "Ubuntu 20.04", "2025-05-31", Ended},
		{system("ubuntu", "40.04", ""), "Ubuntu 40.04", "", Unknown},
		{system("centos", "7", "CentOS Linux 7 (Core)"), "CentOS 7", "2024-06-30", Ended},
		{system("centos", "8", "CentOS Stream 8"), "CentOS Stream 8", "2024-05-31", Ended},
		{system("almalinux", "9.4", ""), "AlmaLinux 9", "2032-05-31", Supported},
		{system("alpine", "3.20.3", ""), "Alpine Linux 3.20", "2026-04-01", Ended},
		{system("sles", "15.7", ""), "SUSE Linux Enterprise Server 15.7", "2031-07-31", Supported},
		{system("ubuntu", "26.10", ""), "Ubuntu 26.10", "2027-07-15", Ending},
		{system("macos", "13.7.8", ""), "macOS 13", "2025-09-15", Ended},
		{system("macos", "15.6.1", ""), "macOS 15", "", Unknown},
		{system("arch", "", "Arch Linux"), "Arch Linux", "", Unknown},
		{nil, "", "", Unknown},

		{system("windows", "10.0.26100", "Windows 11 Pro 24H2"), "", "2026-10-13", Ended},
		{system("windows", "10.0.26100", "Windows 11 Pro Education 24H2"), "", "2026-10-13", Ended},
		{system("windows", "10.0.26100", "Windows 11 Enterprise 24H2"), "", "2027-10-12", Ending},
		{system("windows", "10.0.26100", "Windows 11 Enterprise LTSC 2024 24H2"), "", "2029-10-09", Supported},
		{system("windows", "10.0.26100", "Windows 11 IoT Enterprise LTSC 2024 24H2"), "", "2034-10-10", Supported},
		{system("windows", "10.0.26100", "Windows 11 24H2"), "", "", Unknown},
		{system("windows", "10.0.26100", "Windows Server 2025 Standard 24H2"), "", "2034-11-14", Supported},
		{system("windows", "10.0.19045", "Windows 10 Home 22H2"), "", "2025-10-14", Ended},
		{system("windows", "10.0.17763", "Windows 10 IoT Enterprise LTSC 2019 1809"), "", "2029-01-09", Supported},
		{system("windows", "10.0.17763", "Windows Server 2019 Datacenter 1809"), "", "2029-01-09", Supported},
		{system("windows", "10.0.17763", "Windows Server Datacenter 1809"), "", "2020-11-10", Ended},
		{system("windows", "10.0.14393", "Windows Server 2016 Standard 1607"), "", "2027-01-12", Ending},
	} {
		release := ReleaseOf(c.system, 0)
		end := ""
		if !release.End.IsZero() {
			end = release.End.Format(time.DateOnly)
		}
		if c.system.GetName() == "windows" {
			c.name = c.system.GetPrettyName()
		}
		if state := release.State(now); release.Name != c.name || end != c.end || state != c.state {
			t.Errorf("%v is %q, ends on %q and is %s; want %q, %q and %s", c.system, release.Name, end, state, c.name, c.end, c.state)
		}
	}
}

func TestSupportLastsThroughItsLastDay(t *testing.T) {
	release := ReleaseOf(system("debian", "12", ""), 0)
	if got := release.State(release.End.Add(day - time.Second)); got != Ending {
		t.Errorf("on the last day it is %s", got)
	}
	if got := release.State(release.End.Add(day)); got != Ended {
		t.Errorf("on the next day it is %s", got)
	}
}

func TestAnImportedDateCountsBeforeTheBuiltInOne(t *testing.T) {
	end := time.Date(2031, 5, 6, 0, 0, 0, 0, time.UTC)
	table := Table{Key("windows", "11-26h2-w", "10.0.26300"): end.UnixMilli(), Key("debian", "12", "12.15"): end.UnixMilli()}
	for _, s := range []*fleetv1.OperatingSystem{system("windows", "10.0.26300", "Windows 11 Pro 26H2"), system("debian", "12.1", "")} {
		if got := ReleaseOf(s, table.End(s)).End; !got.Equal(end) {
			t.Errorf("%v ends on %v", s, got)
		}
	}

	other := system("debian", "13", "")
	if got := ReleaseOf(other, table.End(other)).End.Year(); got != 2030 {
		t.Errorf("a release that the import lacks ends in %d", got)
	}
}

func TestEveryBuiltInLineIsAKeyAndADate(t *testing.T) {
	seen := map[string]bool{}
	for line := range strings.Lines(builtInEnds) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		words := strings.Fields(line)
		if len(words) != 3 {
			t.Fatalf("the line %q does not have three words", line)
		}
		key := words[0] + " " + words[1]
		if _, err := time.Parse(time.DateOnly, words[2]); err != nil || seen[key] {
			t.Errorf("the line %q repeats a key, or has no date: %v", line, err)
		}
		seen[key] = true
	}
}
