package macfacts

import (
	"strings"
	"testing"
)

// parsers give each parser's error.
func parsers() map[string]func(string) error {
	return map[string]func(string) error{
		"version": errorOf(ParseVersion), "kernel": errorOf(ParseKernel), "FileVault": errorOf(ParseFileVault), "firewall": errorOf(ParseFirewall),
		"volumes": errorOf(ParseVolumes), "attribute": errorOf(ParseAttribute), "members": errorOf(ParseMembers), "logins": errorOf(ParseLogins),
		"hardware": errorOf(ParseHardware), "disks": errorOf(ParseDisks), "applications": errorOf(ParseApplications), "updates": errorOf(ParseUpdates),
		"search": errorOf(ParseLastSearch), "membership": errorOf(ParseMembership),
	}
}

func errorOf[T any](parse func(string) (T, error)) func(string) error {
	return func(printed string) error {
		_, err := parse(printed)
		return err
	}
}

func TestUnknownOutputIsNoReading(t *testing.T) {
	t.Parallel()
	for name, parse := range parsers() {
		if parse("Error: the service is busy, try later\n") == nil {
			t.Errorf("%s takes a complaint for a reading", name)
		}
		if name != "logins" && parse("") == nil {
			t.Errorf("%s takes no output for a reading", name)
		}
	}
	const heading = "Software Update Tool\n\nSoftware Update found the following new or updated software:\n"
	for _, entries := range []string{"   * Safari12.1-12.1\n\tSafari (12.1), 80000K\n", "* Label: A-1\n\tTitle: A, Version: 1,\n* Label: B-2\n\tName: B\n"} {
		if pending, err := ParseUpdates(heading + entries); err == nil {
			t.Errorf("%q is read as %v", entries, pending)
		}
	}
}

func TestOnlyAFinishedFileVaultCounts(t *testing.T) {
	t.Parallel()
	for printed, want := range map[string]bool{
		"FileVault is On.\n":  true,
		"FileVault is Off.\n": false,
		"FileVault is Off, but will be enabled after the next restart.\n":      false,
		"FileVault is On, but needs to be restarted to finish.\n":              false,
		"FileVault is On.\nEncryption in progress: Percent completed = 12.5\n": false,
		"FileVault is On.\nDecryption in progress: Percent completed = 3\n":    false,
	} {
		if got, err := ParseFileVault(printed); got != want || err != nil {
			t.Errorf("%q: got %v and %v", printed, got, err)
		}
	}
}

func TestHardwareOfIntelAndVirtualMacs(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]string{
		`"machine_name": "iMac", "machine_model": "iMac19,1", "cpu_type": "6-Core Intel Core i5", "number_processors": 6`: "desktop 6-Core Intel Core i5",
		`"machine_name": "Mac", "machine_model": "VirtualMac2,1", "chip_type": "Apple M1 (Virtual)"`:                      " Apple M1 (Virtual)",
	} {
		h, err := ParseHardware(`{"SPHardwareDataType": [{` + fields + `}]}`)
		if err != nil || h.GetChassis()+" "+h.GetCpu() != want || h.GetVirtual() != strings.Contains(want, "Virtual") {
			t.Errorf("%s: got %v and %v", fields, h, err)
		}
	}
}

func FuzzParsers(f *testing.F) {
	f.Add("Software Update found the following\n* Label: A-1\n\tTitle: A, Version: 1,\n")
	f.Add(`{"SPNVMeDataType": [{"_items": [{"size_in_bytes": 1}]}], "SPHardwareDataType": [{}]}`)
	f.Fuzz(func(t *testing.T, printed string) {
		for name, parse := range parsers() {
			if err := parse(printed); err != nil && len(err.Error()) > 1000 {
				t.Errorf("%s gives an error of %d bytes", name, len(err.Error()))
			}
		}
		values := parseKeyValues(printed, " ")
		for _, a := range Accounts(values, values, strings.Fields(printed)) {
			if a.GetUid() == 0 && strings.Trim(values[a.GetName()], "0") != "" {
				t.Errorf("%v passes for root", a)
			}
		}
	})
}
