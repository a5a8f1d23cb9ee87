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
	// macVersionFile is on every Mac, and on no other system.
	macVersionFile = "/System/Library/CoreServices/SystemVersion.plist"
	// macUpdateRecords is the defaults(1) domain in which Software Update notes its searches.
	macUpdateRecords = "/Library/Preferences/com.apple.SoftwareUpdate"
	macFirewall      = "/usr/libexec/ApplicationFirewall/socketfilterfw"
)

// mac answers from the programs of macOS. Linux builds have it too, and test it with fakes
// of these programs.
type mac struct{ machine machine }

func (m mac) ownSources(cfg Config) []*source {
	all := []*source{
		{section: "os", read: m.system(cfg.Version), every: 5 * time.Minute},
		{section: "hardware", read: m.hardware, every: day},
		{section: "disks", read: m.disks, every: time.Hour},
		{section: "disk_health", read: m.diskHealth, every: time.Hour, costly: true, merge: mergeHealth},
		{section: "filesystems", read: m.filesystems, every: 5 * time.Minute, minor: true},
		{section: "disk_encryption", read: m.encryption, every: 15 * time.Minute},
		{section: "interfaces", read: interfaces, every: 5 * time.Minute, minor: true},
		{section: "packages", read: m.applications, every: 6 * time.Hour, costly: true, watch: []string{"/Applications"}},
		{section: "updates", read: m.updates, every: 6 * time.Hour, costly: true, watch: []string{macUpdateRecords + ".plist"}},
		{section: "accounts", read: m.accounts, every: 5 * time.Minute},
		{section: "logins", read: m.logins, every: 10 * time.Minute, minor: true, watch: []string{"/var/run/utmpx"}},
		{section: "firewall", read: m.firewall, every: 5 * time.Minute},
	}
	notRead := func(context.Context, request) (reading, error) {
		return reading{}, lacking("warren does not read this on macOS")
	}
	for _, section := range []string{"memory_modules", "services", "listeners", "login_history", "login_events", "ssh_keys", "antivirus", "password_rules", "screen_lock_rules"} {
		all = append(all, &source{section: section, read: notRead, every: day})
	}
	return all
}

// ask runs a program, and gives what parse makes of its output.
func ask[T any](ctx context.Context, m mac, parse func(string) (T, error), name string, args ...string) (answer T, err error) {
	err = m.machine.run(ctx, func(r io.Reader) error {
		printed, err := io.ReadAll(r)
		if err == nil {
			answer, err = parse(string(printed))
		}
		return err
	}, name, args...)
	return answer, err
}

func (m mac) kernel(ctx context.Context) (macfacts.Kernel, error) {
	return ask(ctx, m, macfacts.ParseKernel, "sysctl", macfacts.KernelVariables()...)
}

func (m mac) operatingSystem() *fleetv1.OperatingSystem {
	system, _, _ := m.systemAndKernel(context.Background()) // after an error, system still has its name
	return system
}

// systemAndKernel runs sw_vers and sysctl. Even after an error, the system has its name.
func (m mac) systemAndKernel(ctx context.Context) (*fleetv1.OperatingSystem, macfacts.Kernel, error) {
	system, err := ask(ctx, m, macfacts.ParseVersion, "sw_vers")
	if err != nil {
		return &fleetv1.OperatingSystem{Name: posture.MacOS}, macfacts.Kernel{}, err
	}
	kernel, err := m.kernel(ctx)
	system.Kernel = kernel.Release
	return system, kernel, err
}

// system leaves it unknown whether an update waits for a reboot.
func (m mac) system(version string) reader {
	return func(ctx context.Context, _ request) (reading, error) {
		system, kernel, err := m.systemAndKernel(ctx)
		if err != nil {
			return reading{}, err
		}
		return systemReading(system, version, kernel.BootID, kernel.Booted, nil)
	}
}

func (m mac) hardware(ctx context.Context, _ request) (reading, error) {
	h, err := ask(ctx, m, macfacts.ParseHardware, "system_profiler", "-json", "SPHardwareDataType")
	if err != nil {
		return reading{}, err
	}
	kernel, err := m.kernel(ctx)
	if err != nil {
		return reading{}, err
	}
	h.Cores = kernel.Cores
	h.MemoryBytes = kernel.MemoryBytes
	return hardwareReading(h), nil
}

// drives returns the disks, and each disk's health by its name.
func (m mac) drives(ctx context.Context) ([]*fleetv1.Disk, map[string]string, error) {
	disks, err := ask(ctx, m, macfacts.ParseDisks, "system_profiler", "-json", "SPNVMeDataType", "SPSerialATADataType")
	if err == nil && len(disks) == 0 {
		err = lacking("the Mac has neither NVMe nor SATA disks")
	}
	health := map[string]string{}
	for _, d := range disks {
		health[d.Name] = d.Health
		d.Health = "" // the section disk_health tells it
	}
	return disks, health, err
}

func (m mac) disks(ctx context.Context, _ request) (reading, error) {
	disks, _, err := m.drives(ctx)
	if err != nil {
		return reading{}, err
	}
	return disksReading(disks), nil
}

func (m mac) diskHealth(ctx context.Context, req request) (reading, error) {
	disks, health, err := m.drives(ctx)
	if err != nil {
		return reading{}, err
	}
	return healthReading(disks, req, func(disk string) (string, string, error) {
		detail := map[string]string{"failing": "macOS reports its SMART status as failing", "": "macOS reports no SMART status"}
		return health[disk], detail[health[disk]], nil
	})
}

func (m mac) filesystems(ctx context.Context, req request) (reading, error) {
	volumes, err := ask(ctx, m, macfacts.ParseVolumes, "mount")
	if err != nil {
		return reading{}, err
	}
	inv := &fleetv1.Inventory{}
	for _, v := range volumes {
		v.SizeBytes, v.FreeBytes = space(m.machine.path(v.Mount))
		if v.SizeBytes > 0 {
			inv.Filesystems = append(inv.Filesystems, steady(v, req))
		}
	}
	return found(inv), nil
}

func (m mac) encryption(ctx context.Context, _ request) (reading, error) {
	encrypted, err := ask(ctx, m, macfacts.ParseFileVault, "fdesetup", "status")
	if err != nil {
		return reading{}, err
	}
	return found(&fleetv1.Inventory{DiskEncrypted: &encrypted}), nil
}

func (m mac) systemEncrypted(ctx context.Context) *bool {
	r, err := m.encryption(ctx, request{})
	if err != nil {
		return nil
	}
	return r.Part.DiskEncrypted
}

func (m mac) applications(ctx context.Context, _ request) (reading, error) {
	all, err := ask(ctx, m, macfacts.ParseApplications, "system_profiler", "-json", "SPApplicationsDataType")
	if err != nil {
		return reading{}, err
	}
	return packagesReading(all), nil
}

// updates reads the results of macOS's last search. Reading them starts no search.
func (m mac) updates(ctx context.Context, req request) (reading, error) {
	search, err := ask(ctx, m, macfacts.ParseLastSearch, "defaults", "read", macUpdateRecords)
	if err != nil {
		return reading{}, err
	}
	if search.Time.IsZero() {
		return reading{}, lacking("Software Update has not searched yet; softwareupdate --list does")
	}
	pending, err := ask(ctx, m, macfacts.ParseUpdates, "softwareupdate", "--list", "--no-scan")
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
		doubt(u, "Software Update has not noted how many updates it found")
	}
	if old := posture.OldLists(u, req.now); old != "" {
		doubt(u, old)
	}
	doubtUnclassified(u, "Software Update")
	return updatesReading(u), nil
}

func (m mac) accounts(ctx context.Context, _ request) (reading, error) {
	ids, idErr := ask(ctx, m, macfacts.ParseAttribute, "dscl", ".", "-list", "/Users", "UniqueID")
	shells, shellErr := ask(ctx, m, macfacts.ParseAttribute, "dscl", ".", "-list", "/Users", "UserShell")
	members, groupErr := ask(ctx, m, macfacts.ParseMembers, "dscl", ".", "-read", "/Groups/admin", "GroupMembership")
	if err := errors.Join(idErr, shellErr, groupErr); err != nil {
		return reading{}, err
	}
	inv := &fleetv1.Inventory{Accounts: macfacts.Accounts(ids, shells, members)}
	if err := m.markIndirectAdmins(ctx, inv.Accounts); err != nil {
		return reading{}, err
	}

	accounts := factsOf("account")
	admins := factsOf("admin")
	for _, a := range inv.Accounts {
		accounts.values[a.Name] = a.Shell
		if a.Admin {
			admins.values[a.Name] = ""
		}
	}
	return found(inv, accounts, admins), nil
}

// markIndirectAdmins finds the admins whom the group admin does not name, such as the members of a
// directory's group that is nested in it.
func (m mac) markIndirectAdmins(ctx context.Context, accounts []*fleetv1.Account) error {
	for _, a := range accounts {
		if a.Admin {
			continue
		}
		member, err := ask(ctx, m, macfacts.ParseMembership, "dsmemberutil", "checkmembership", "-U", a.Name, "-G", "admin")
		if err != nil && causeOf(err) != unsupported {
			return err
		}
		a.Admin = member
	}
	return nil
}

func (m mac) logins(ctx context.Context, _ request) (reading, error) {
	all, err := ask(ctx, m, macfacts.ParseLogins, "who")
	if err != nil {
		return reading{}, err
	}
	return loginsReading(all), nil
}

// firewall does not read the rules, so a change in them is unknown.
func (m mac) firewall(ctx context.Context, req request) (reading, error) {
	enabled, err := ask(ctx, m, macfacts.ParseFirewall, macFirewall, "--getglobalstate")
	if err != nil {
		return reading{}, err
	}
	return firewallReading(&fleetv1.Firewall{Name: "Application Firewall", Enabled: enabled}, "", req, nil), nil
}

// needsReboot is asked only by the patch actions, which a Mac refuses.
func (mac) needsReboot() bool { return false }

func (mac) acceptedFirewall() string { return "" }

func (mac) screenLock(context.Context, int) *bool { return nil }
