package inventory

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/posture"
	"warren/fleet/series"
)

// macOutput is what the programs of a Mac print, by command line. It was written by a model,
// and not captured from a Mac.
func macOutput(now time.Time) map[string]string {
	return map[string]string{
		"sw_vers": "ProductName:\t\tmacOS\nProductVersion:\t\t15.6.1\nBuildVersion:\t\t24G90\n",
		"sysctl kern.osrelease kern.bootsessionuuid kern.boottime hw.logicalcpu hw.memsize": "kern.osrelease: 24.6.0\nkern.bootsessionuuid: 0A1B2C3D-0000-4000-8000-000000000001\n" +
			"kern.boottime: { sec = 1790000000, usec = 120450 } Mon Sep 21 14:13:20 2026\nhw.logicalcpu: 8\nhw.memsize: 17179869184\n",
		"system_profiler -json SPHardwareDataType": `{"SPHardwareDataType": [{"_name": "hardware_overview", "boot_rom_version": "11881.140.96", "chip_type": "Apple M3",
			"machine_model": "Mac15,12", "machine_name": "MacBook Air", "number_processors": "proc 8:4:4", "physical_memory": "16 GB", "serial_number": "EXAMPLE001"}]}`,
		"system_profiler -json SPNVMeDataType SPSerialATADataType": `{"SPNVMeDataType": [{"_name": "Apple SSD Controller", "_items": [{"bsd_name": "disk0",
			"device_model": "APPLE SSD AP0512Z", "device_serial": "0001", "size_in_bytes": 500277792768, "smart_status": "Verified"}]}], "SPSerialATADataType": []}`,
		"system_profiler -json SPApplicationsDataType": `{"SPApplicationsDataType": [{"_name": "Chess", "path": "/System/Applications/Chess.app", "version": "3.18"},
			{"_name": "Firefox", "path": "/Applications/Firefox.app", "version": "143.0"}, {"_name": "Büro", "path": "/Users/ann/Applications/Büro.app"}]}`,
		"mount": "/dev/disk3s1s1 on / (apfs, sealed, local, read-only, journaled)\ndevfs on /dev (devfs, local, nobrowse)\n" +
			"/dev/disk3s6 on /System/Volumes/VM (apfs, local, noexec, journaled, noatime, nobrowse)\n/dev/disk5s1 on /Volumes/Photos (old) (hfs, local, nodev)\n" +
			"/dev/disk3s5 on /System/Volumes/Data (apfs, local, journaled, nobrowse, protect, root data)\n/dev/disk6s1 on /Volumes/Installer (hfs, local, read-only)\n",
		"fdesetup status":                   "FileVault is On.\n",
		macFirewall + " --getglobalstate":   "Firewall is enabled. (State = 1)\n",
		"defaults read " + macUpdateRecords: macSearch(now.Add(-time.Hour), 0),
		"softwareupdate --list --no-scan":   "Software Update Tool\n\n",
		"dscl . -list /Users UniqueID":      "_www      70\nann       501\nbob       502\nnobody    -2\nroot      0\n",
		"dscl . -list /Users UserShell":     "_www      /usr/bin/false\nann       /bin/zsh\nbob       /bin/zsh\nnobody    /usr/bin/false\nroot      /bin/sh\n",
		macAdmins:                           "GroupMembership: root ann\n",
		macIsBobAdmin:                       "user is not a member of the group\n",
		"who":                               "ann      console      Sep 21 14:14 \nbob      ttys001      Sep 22 09:30 (192.0.2.7)\n",
	}
}

const (
	macAdmins     = "dscl . -read /Groups/admin GroupMembership"
	macIsBobAdmin = "dsmemberutil checkmembership -U bob -G admin"
)

func macSearch(at time.Time, found int) string {
	return fmt.Sprintf("{\n    LastFullSuccessfulDate = %q;\n    LastRecommendedUpdatesAvailable = %d;\n}\n", at.UTC().Format("2006-01-02 15:04:05 -0700"), found)
}

// fakeMac has programs that print what the test has set for their command line.
type fakeMac struct{ *fakeMachine }

func newFakeMac(t *testing.T) fakeMac {
	f := fakeMac{newFakeMachine(t)}
	f.write(macVersionFile, "")
	check(t, os.MkdirAll(f.fullPath("/System/Volumes/Data"), 0o755))
	for line, printed := range macOutput(f.now) {
		f.prints(line, printed)
	}
	return f
}

func (f fakeMac) prints(line, printed string) {
	name, args, _ := strings.Cut(line, " ")
	f.programs[name] = `cat "$ROOT/output/` + name + `/$*.txt"`
	f.write("/output/"+name+"/"+args+".txt", printed)
}

// judged returns the state and the reason or hint of a posture check.
func (f fakeMac) judged(id string) string {
	s := &fleetv1.DeviceSummary{Inventory: f.inventory()}
	posture.Summarise(s, s.GetInventory())
	for _, c := range posture.Judge(s, f.now) {
		if c.GetId() == id {
			equal(f.t, c.GetFixable(), false)
			return strings.TrimSuffix(fmt.Sprintf("%s: %s; %s", strings.TrimPrefix(c.GetState().String(), "POSTURE_STATE_"), c.GetReason(), c.GetHint()), "; ")
		}
	}
	return ""
}

func TestInventoryOfAMac(t *testing.T) {
	t.Parallel()
	f := newFakeMac(t)
	f.start()
	inv := f.inventory()
	equal(t, joinWords(inv.GetOs().GetName(), inv.GetOs().GetPrettyName(), inv.GetOs().GetKernel()), "macos macOS 15.6.1 24.6.0")
	equal(t, inv.GetBootTime(), 1790000000000)
	equal(t, inv.GetHardware(), &fleetv1.Hardware{
		Vendor: "Apple", Model: "MacBook Air (Mac15,12)", Serial: "EXAMPLE001", Firmware: "11881.140.96", Cpu: "Apple M3", Cores: 8, MemoryBytes: 16 << 30, Chassis: "laptop",
	})
	equal(t, inv.GetDisks(), []*fleetv1.Disk{{Name: "disk0", Model: "APPLE SSD AP0512Z", Serial: "0001", SizeBytes: 500277792768, Health: "ok"}})
	var volumes []string
	for _, v := range inv.GetFilesystems() {
		volumes = append(volumes, fmt.Sprint(v.GetMount(), " ", v.GetType(), " ", v.GetSizeBytes() > 0))
	}
	equal(t, volumes, []string{"/ apfs true", "/System/Volumes/Data apfs true"}) // the third has just been ejected
	equal(t, inv.GetAccounts(), []*fleetv1.Account{
		{Name: "ann", Uid: 501, Admin: true, Shell: "/bin/zsh"}, {Name: "bob", Uid: 502, Shell: "/bin/zsh"}, {Name: "root", Admin: true, Shell: "/bin/sh"},
	})
	equal(t, inv.GetLogins(), []*fleetv1.Login{{User: "ann", Terminal: "console"}, {User: "bob", Terminal: "ttys001", From: "192.0.2.7"}})
	var list fleetv1.PackageList
	f.newest(fleet.Packages, &list)
	equal(t, list.GetPackages(), []*fleetv1.InstalledPackage{{Name: "Büro"}, {Name: "Firefox", Version: "143.0"}})

	for id, want := range map[string]string{
		posture.Firewall:        "PASS: Application Firewall filters incoming packets",
		posture.DiskEncryption:  "PASS: FileVault protects the startup disk",
		posture.SecurityUpdates: "PASS: no security update is pending",
	} {
		equal(t, f.judged(id), want)
	}
	for _, id := range []string{posture.FirewallDrift, posture.VirusScanner, posture.VirusSignatures, posture.VirusFindings, posture.PasswordRules, posture.ScreenLock, posture.Reboot} {
		equal(t, f.judged(id), "UNKNOWN: warren does not read this on macOS")
	}
	f.expectSeries(series.RebootRequired, things{})
	f.expectSeries(series.SectionUnreadable, things{})
}

func TestChangesOnAMac(t *testing.T) {
	t.Parallel()
	f := newFakeMac(t)
	f.start()
	f.prints("system_profiler -json SPNVMeDataType SPSerialATADataType",
		strings.Replace(macOutput(f.now)["system_profiler -json SPNVMeDataType SPSerialATADataType"], "Verified", "Failing", 1))
	f.prints(macAdmins, "GroupMembership: root ann bob\n")
	f.prints(macFirewall+" --getglobalstate", "Firewall is disabled. (State = 0)\n")
	f.prints("fdesetup status", "FileVault is Off.\n")
	f.prints("softwareupdate --list --no-scan", "Software Update Tool\n\nSoftware Update found the following new or updated software:\n"+
		"* Label: macOS Sequoia 15.7-24G222\n\tTitle: macOS Sequoia 15.7, Version: 15.7, Size: 1500000KiB, Recommended: YES, Action: restart, \n")
	f.after(day)
	f.expect("disk disk0 is failing", "admin user bob appeared", "the firewall was turned off")
	equal(t, f.inventory().GetUpdates().GetPackages(), []*fleetv1.PendingUpdate{{Name: "macOS Sequoia", Available: "15.7"}})
	equal(t, f.judged(posture.SecurityUpdates), "UNKNOWN: Software Update does not tell security updates apart")
	equal(t, f.judged(posture.Firewall), "FAIL: incoming packets are not filtered; switch it on in System Settings, Network")
	equal(t, f.judged(posture.DiskEncryption), "FAIL: FileVault does not protect the startup disk; switch FileVault on in System Settings, Privacy & Security")
}

func TestAMacCallsNothingUnknownFine(t *testing.T) {
	t.Parallel()
	const search = "defaults read " + macUpdateRecords
	for _, c := range []struct{ line, printed, check, want string }{
		{search, "{\n}\n", posture.SecurityUpdates, "has not searched yet"},
		{search, macSearch(time.Now().Add(-30*day-time.Hour), 0), posture.SecurityUpdates, "30 days old"},
		{search, strings.Replace(macSearch(time.Now(), 0), "LastRecommended", "Other", 1), posture.SecurityUpdates, "has not noted how many"},
		{search, macSearch(time.Now(), 2), posture.SecurityUpdates, "lists none of the updates"},
		{search, macSearchWithList(0, "Safari"), posture.SecurityUpdates, "unknown form"},
		{search, macSearchWithList(0, "{\n}"), posture.SecurityUpdates, "unknown form"},
		{"softwareupdate --list --no-scan", "usage: softwareupdate\n", posture.SecurityUpdates, "unknown form"},
		{"fdesetup status", "Error: This command must be run as root\n", posture.DiskEncryption, "unknown form"},
		{macFirewall + " --getglobalstate", "", posture.Firewall, "unknown form"},
	} {
		f := newFakeMac(t)
		f.prints(c.line, c.printed)
		f.start()
		if got := f.judged(c.check); !strings.HasPrefix(got, "UNKNOWN") || !strings.Contains(got, c.want) {
			t.Errorf("where %s prints %q, %s is %q", c.line, c.printed, c.check, got)
		}
		if c.check == posture.SecurityUpdates {
			f.expectSeries(series.UpdatesSecurityPending, things{})
		}
	}
}

func TestAPrivateMacSharesVersionAndEncryption(t *testing.T) {
	t.Parallel()
	f := newFakeMac(t)
	f.cfg.Private = true
	f.boot()
	equal(t, f.c.Preview(t.Context()), &fleetv1.Inventory{
		Sharing: fleetv1.Sharing_SHARING_ON, AgentVersion: "1.0", DiskEncrypted: new(true),
		Os: &fleetv1.OperatingSystem{Name: "macos", Version: "15.6.1", PrettyName: "macOS 15.6.1", Kernel: "24.6.0"},
	})
}

// macSearchWithList is a search of just now with the array RecommendedUpdates, which another array follows.
func macSearchWithList(counter int, entries string) string {
	return strings.TrimSuffix(macSearch(time.Now(), counter), "}\n") + "    RecommendedUpdates =     (\n" + entries + "\n    );\n    Tags = (\n{\nIdentifier = x;\n}\n);\n}\n"
}

func TestAMacsListOfUpdatesOutranksItsCounter(t *testing.T) {
	t.Parallel()
	f := newFakeMac(t)
	f.prints("defaults read "+macUpdateRecords, macSearchWithList(0, `{
		"Display Name" = Safari;
		"Display Version" = "15.5";
	},
	{
		"Display Name" = "macOS\\U00a0Monterey 12.4 (a)";
		"Display Version" = "12.4 (a)";
	}`))
	f.start()
	equal(t, f.inventory().GetUpdates().GetPackages(), []*fleetv1.PendingUpdate{{Name: "Safari", Available: "15.5"}, {Name: "macOS Monterey", Available: "12.4 (a)"}})

	stale := macSearchWithList(2, "")
	for _, printed := range []string{stale, strings.Replace(stale, "LastRecommended", "Other", 1)} {
		f.prints("defaults read "+macUpdateRecords, printed)
		f.after(7 * time.Hour)
		equal(t, f.judged(posture.SecurityUpdates), "PASS: no security update is pending")
	}
}

func TestAMacsAdminThroughANestedGroup(t *testing.T) {
	t.Parallel()
	f := newFakeMac(t)
	f.start()
	f.prints(macIsBobAdmin, "user is a member of the group\n")
	f.after(time.Hour)
	f.expect("admin user bob appeared")
}

func TestAMacsTranslatedApplicationHasItsBundleName(t *testing.T) {
	t.Parallel()
	f := newFakeMac(t)
	f.prints("system_profiler -json SPApplicationsDataType", `{"SPApplicationsDataType": [
		{"_name": "Dessin", "path": "/Applications/Draw.app", "version": "2"}, {"_name": "Dessin", "path": "/Users/ann/Dessin.app", "version": "1"}]}`)
	f.start()
	var list fleetv1.PackageList
	f.newest(fleet.Packages, &list)
	equal(t, list.GetPackages(), []*fleetv1.InstalledPackage{{Name: "Dessin", Version: "1, 2", Bundle: "Draw"}})
}
