//go:build !windows

package inventory

import (
	"context"
	"errors"
	"io"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/inventory/internal/macfacts"
	"warren/fleet/posture"
)

const (
	// macVersionFile exists on every Mac, and on no other system.
	macVersionFile = "/System/Library/CoreServices/SystemVersion.plist"
	// macUpdateRecords is the defaults(1) domain in which Software Update records its searches.
	macUpdateRecords = "/Library/Preferences/com.apple.SoftwareUpdate"
	macFirewall      = "/usr/libexec/ApplicationFirewall/socketfilterfw"
)

// mac is the platform for macOS, which it reads by running the system's programs. It is part of the
// Linux build too, where the tests run it against fakes of those programs.
type mac struct{ machine machine }

func (m mac) platformSources(cfg Config) []*source {
	all := []*source{
		{section: "os", read: m.systemReader(cfg.Version), interval: 5 * time.Minute},
		{section: "hardware", read: m.readHardware, interval: day},
		{section: "disks", read: m.readDisks, interval: time.Hour},
		{section: "disk_health", read: m.readDiskHealth, interval: time.Hour, costly: true, merge: mergeHealth},
		{section: "filesystems", read: m.readFilesystems, interval: 5 * time.Minute, minor: true},
		{section: "disk_encryption", read: m.readEncryption, interval: 15 * time.Minute},
		{section: "interfaces", read: readInterfaces, interval: 5 * time.Minute, minor: true},
		{section: "packages", read: m.readApplications, interval: 6 * time.Hour, costly: true, watch: []string{"/Applications"}},
		{section: "updates", read: m.readUpdates, interval: 6 * time.Hour, costly: true, watch: []string{macUpdateRecords + ".plist"}},
		{section: "accounts", read: m.readAccounts, interval: 5 * time.Minute},
		{section: "logins", read: m.readLogins, interval: 10 * time.Minute, minor: true, watch: []string{"/var/run/utmpx"}},
		{section: "firewall", read: m.readFirewall, interval: 5 * time.Minute},
	}

	readUnsupported := func(context.Context, readRequest) (reading, error) {
		return reading{}, unsupportedErrorf("warren does not read this on macOS")
	}
	for _, section := range []string{"memory_modules", "services", "listeners", "login_history", "login_events", "ssh_keys", "antivirus", "password_rules", "screen_lock_rules"} {
		all = append(all, &source{section: section, read: readUnsupported, interval: day})
	}
	return all
}

// runAndParse runs a program, and parses its whole output with parse.
func runAndParse[T any](ctx context.Context, m mac, parse func(string) (T, error), name string, args ...string) (parsed T, err error) {
	err = m.machine.runProgram(ctx, func(r io.Reader) error {
		output, err := io.ReadAll(r)
		if err == nil {
			parsed, err = parse(string(output))
		}
		return err
	}, name, args...)
	return parsed, err
}

func (m mac) queryKernel(ctx context.Context) (macfacts.Kernel, error) {
	return runAndParse(ctx, m, macfacts.ParseKernel, "sysctl", macfacts.KernelVariables()...)
}

func (m mac) operatingSystem() *fleetv1.OperatingSystem {
	system, _, _ := m.systemAndKernel(context.Background()) // after an error, system still has its name
	return system
}

// systemAndKernel runs sw_vers and sysctl. Even after an error, the returned system has its name
// set.
func (m mac) systemAndKernel(ctx context.Context) (*fleetv1.OperatingSystem, macfacts.Kernel, error) {
	system, err := runAndParse(ctx, m, macfacts.ParseVersion, "sw_vers")
	if err != nil {
		return &fleetv1.OperatingSystem{Name: posture.MacOS}, macfacts.Kernel{}, err
	}
	kernel, err := m.queryKernel(ctx)
	system.Kernel = kernel.Release
	return system, kernel, err
}

// systemReader returns the reader of the section "os". It leaves unknown whether an update is
// waiting for a reboot.
func (m mac) systemReader(version string) readFunc {
	return func(ctx context.Context, _ readRequest) (reading, error) {
		system, kernel, err := m.systemAndKernel(ctx)
		if err != nil {
			return reading{}, err
		}
		return systemReading(system, version, kernel.BootID, kernel.Booted, nil)
	}
}

func (m mac) readHardware(ctx context.Context, _ readRequest) (reading, error) {
	h, err := runAndParse(ctx, m, macfacts.ParseHardware, "system_profiler", "-json", "SPHardwareDataType")
	if err != nil {
		return reading{}, err
	}
	kernel, err := m.queryKernel(ctx)
	if err != nil {
		return reading{}, err
	}

	h.Cores = kernel.Cores
	h.MemoryBytes = kernel.MemoryBytes
	return hardwareReading(h), nil
}

// disksWithHealth returns the disks, and each disk's health by its name.
func (m mac) disksWithHealth(ctx context.Context) ([]*fleetv1.Disk, map[string]string, error) {
	disks, err := runAndParse(ctx, m, macfacts.ParseDisks, "system_profiler", "-json", "SPNVMeDataType", "SPSerialATADataType")
	if err == nil && len(disks) == 0 {
		err = unsupportedErrorf("the Mac has neither NVMe nor SATA disks")
	}

	health := map[string]string{}
	for _, d := range disks {
		health[d.Name] = d.Health
		d.Health = "" // the section disk_health reports it
	}
	return disks, health, err
}

func (m mac) readDisks(ctx context.Context, _ readRequest) (reading, error) {
	disks, _, err := m.disksWithHealth(ctx)
	if err != nil {
		return reading{}, err
	}
	return disksReading(disks), nil
}

func (m mac) readDiskHealth(ctx context.Context, req readRequest) (reading, error) {
	disks, health, err := m.disksWithHealth(ctx)
	if err != nil {
		return reading{}, err
	}
	return healthReading(disks, req, func(disk string) (string, string, error) {
		detailByHealth := map[string]string{"failing": "macOS reports its SMART status as failing", "": "macOS reports no SMART status"}
		return health[disk], detailByHealth[health[disk]], nil
	})
}

func (m mac) readFilesystems(ctx context.Context, req readRequest) (reading, error) {
	volumes, err := runAndParse(ctx, m, macfacts.ParseVolumes, "mount")
	if err != nil {
		return reading{}, err
	}

	inv := &fleetv1.Inventory{}
	for _, v := range volumes {
		v.SizeBytes, v.FreeBytes = diskSpace(m.machine.fullPath(v.Mount))
		if v.SizeBytes > 0 {
			inv.Filesystems = append(inv.Filesystems, stabiliseSizes(v, req))
		}
	}
	return newReading(inv), nil
}

func (m mac) readEncryption(ctx context.Context, _ readRequest) (reading, error) {
	encrypted, err := runAndParse(ctx, m, macfacts.ParseFileVault, "fdesetup", "status")
	if err != nil {
		return reading{}, err
	}
	return newReading(&fleetv1.Inventory{DiskEncrypted: &encrypted}), nil
}

func (m mac) systemEncrypted(ctx context.Context) *bool {
	r, err := m.readEncryption(ctx, readRequest{})
	if err != nil {
		return nil
	}
	return r.Part.DiskEncrypted
}

func (m mac) readApplications(ctx context.Context, _ readRequest) (reading, error) {
	all, err := runAndParse(ctx, m, macfacts.ParseApplications, "system_profiler", "-json", "SPApplicationsDataType")
	if err != nil {
		return reading{}, err
	}
	return packagesReading(all), nil
}

// readUpdates reads the results of Software Update's last search. It does not start a new search.
func (m mac) readUpdates(ctx context.Context, req readRequest) (reading, error) {
	search, err := runAndParse(ctx, m, macfacts.ParseLastSearch, "defaults", "read", macUpdateRecords)
	if err != nil {
		return reading{}, err
	}
	if search.Time.IsZero() {
		return reading{}, unsupportedErrorf("Software Update has not searched yet; softwareupdate --list does")
	}

	pending, err := runAndParse(ctx, m, macfacts.ParseUpdates, "softwareupdate", "--list", "--no-scan")
	if err != nil {
		return reading{}, err
	}
	if len(pending) == 0 { // macOS 12 lists nothing without a new search
		pending = search.Recommended
	}
	if len(pending) == 0 && search.Found > 0 {
		return reading{}, errors.New("softwareupdate lists none of the updates that its last search found; softwareupdate --list searches again")
	}

	u := &fleetv1.Updates{Packages: pending, ListsTime: search.Time.UnixMilli()}
	if !search.Counted {
		markSecurityUnknown(u, "Software Update has not noted how many updates it found")
	}
	if reason := posture.StaleListsReason(u, req.now); reason != "" {
		markSecurityUnknown(u, reason)
	}
	markUnclassified(u, "Software Update")
	return updatesReading(u), nil
}

func (m mac) readAccounts(ctx context.Context, _ readRequest) (reading, error) {
	ids, idErr := runAndParse(ctx, m, macfacts.ParseAttribute, "dscl", ".", "-list", "/Users", "UniqueID")
	shells, shellErr := runAndParse(ctx, m, macfacts.ParseAttribute, "dscl", ".", "-list", "/Users", "UserShell")
	members, groupErr := runAndParse(ctx, m, macfacts.ParseMembers, "dscl", ".", "-read", "/Groups/admin", "GroupMembership")
	if err := errors.Join(idErr, shellErr, groupErr); err != nil {
		return reading{}, err
	}

	inv := &fleetv1.Inventory{Accounts: macfacts.Accounts(ids, shells, members)}
	if err := m.markIndirectAdmins(ctx, inv.Accounts); err != nil {
		return reading{}, err
	}

	accounts := newFactSet("account")
	admins := newFactSet("admin")
	for _, a := range inv.Accounts {
		accounts.values[a.Name] = a.Shell
		if a.Admin {
			admins.values[a.Name] = ""
		}
	}
	return newReading(inv, accounts, admins), nil
}

// markIndirectAdmins sets Admin on the accounts that belong to the group admin without being listed
// in it, such as the members of a nested group from a directory service.
func (m mac) markIndirectAdmins(ctx context.Context, accounts []*fleetv1.Account) error {
	for _, a := range accounts {
		if a.Admin {
			continue
		}
		member, err := runAndParse(ctx, m, macfacts.ParseMembership, "dsmemberutil", "checkmembership", "-U", a.Name, "-G", "admin")
		if err != nil && causeOf(err) != causeUnsupported {
			return err
		}
		a.Admin = member
	}
	return nil
}

func (m mac) readLogins(ctx context.Context, _ readRequest) (reading, error) {
	all, err := runAndParse(ctx, m, macfacts.ParseLogins, "who")
	if err != nil {
		return reading{}, err
	}
	return loginsReading(all), nil
}

// readFirewall reads only whether the firewall is on. It does not read the rules, so changes to
// them go unnoticed.
func (m mac) readFirewall(ctx context.Context, req readRequest) (reading, error) {
	enabled, err := runAndParse(ctx, m, macfacts.ParseFirewall, macFirewall, "--getglobalstate")
	if err != nil {
		return reading{}, err
	}
	return firewallReading(&fleetv1.Firewall{Name: "Application Firewall", Enabled: enabled}, "", req, nil), nil
}

// needsReboot always returns false. Only the patch actions call it, and a Mac refuses those.
func (mac) needsReboot() bool { return false }

func (mac) acceptedFirewall() string { return "" }

func (mac) locksScreen(context.Context, int) *bool { return nil }
