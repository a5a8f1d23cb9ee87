package inventory

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/winsys"
	"warren/fleet/internal/wua"
	"warren/fleet/inventory/internal/winfacts"
)

// windowsMachine is the platform for Windows, which it reads through the registry, system libraries
// and WMI. It starts no program except winget and Chocolatey. It reads none of the paths that are
// used on Linux, because on Windows any user could create those folders.
type windowsMachine struct {
	// askingBitLocker is true while a query started by systemEncrypted is still running.
	askingBitLocker atomic.Bool
}

var _ platform = machine{} // the Linux readers compile here too, but are tested on Linux

func (machine) detectPlatform() platform { return &windowsMachine{} }

func (w *windowsMachine) platformSources(cfg Config) []*source {
	return []*source{
		{section: "os", read: w.systemReader(cfg.Version), interval: time.Minute},
		{section: "hardware", read: readWindowsHardware, interval: time.Hour},
		{section: "memory_modules", read: readWindowsMemoryModules, interval: day},
		{section: "disks", read: readWindowsDisks, interval: 5 * time.Minute},
		{section: "disk_health", read: readWindowsDiskHealth, interval: 30 * time.Minute, costly: true, merge: mergeHealth},
		{section: "filesystems", read: readWindowsFilesystems, interval: 5 * time.Minute, minor: true},
		{section: "disk_encryption", read: readWindowsEncryption, interval: 15 * time.Minute, costly: true},
		{section: "interfaces", read: readInterfaces, interval: 5 * time.Minute, minor: true},
		{section: "packages", read: readWindowsPackages, interval: 5 * time.Minute},
		windowsUpdatesSource(),
		windowsProgramsSource(),
		{section: "services", read: readWindowsServices, interval: time.Minute, minor: true},
		{section: "listeners", read: readWindowsListeners, interval: time.Minute, minor: true},
		{section: "accounts", read: readWindowsAccounts, interval: time.Minute},
		{section: "logins", read: readWindowsLogins, interval: time.Minute, minor: true},
		{section: "login_history", read: (&logonCounter{}).readLoginCounts, interval: 2 * time.Minute, costly: true},
		{section: "login_events", read: readWindowsLoginEvents, interval: time.Minute, costly: true},
		{section: "ssh_keys", read: readWindowsSSHKeys, interval: time.Minute},
		{section: "firewall", read: w.readFirewall, interval: time.Minute},
		{section: "antivirus", read: withProtectionGauge(readWindowsAntivirus), interval: 5 * time.Minute, costly: true},
		{section: "password_rules", read: readWindowsPasswordRules, interval: 5 * time.Minute},
		{section: "screen_lock_rules", read: readWindowsScreenLockRules, interval: 5 * time.Minute},
		{section: "event_log", read: readWindowsEventLog, interval: 10 * time.Minute, costly: true, minor: true},
	}
}

func (w *windowsMachine) systemReader(version string) readFunc {
	return func(context.Context, readRequest) (reading, error) {
		boot, err := winsys.LastBoot()
		if err != nil {
			return reading{}, err
		}
		return systemReading(w.operatingSystem(), version, strconv.FormatUint(boot.ID, 16), boot.Time.Unix(), new(w.needsReboot()))
	}
}

func (*windowsMachine) operatingSystem() *fleetv1.OperatingSystem {
	current := machineKey(`SOFTWARE\Microsoft\Windows NT\CurrentVersion`)
	kernel := windows.RtlGetVersion()
	revision, _ := current.readNumber("UBR")
	return winfacts.Version{
		Major: kernel.MajorVersion, Minor: kernel.MinorVersion, Build: kernel.BuildNumber, Revision: revision,
		Product: current.readString("ProductName"), Release: cmp.Or(current.readString("DisplayVersion"), current.readString("ReleaseId")),
	}.OperatingSystem()
}

// needsReboot reports whether an update is waiting for a reboot. It ignores pending file renames,
// because most machines always have some.
func (*windowsMachine) needsReboot() bool {
	const current = `SOFTWARE\Microsoft\Windows\CurrentVersion\`
	isPending := machineKey(current+`Component Based Servicing\RebootPending`).exists() || machineKey(current+`WindowsUpdate\Auto Update\RebootRequired`).exists()
	return isPending || winsys.AwaitsRestart(wua.Folder())
}

// justBooted reports whether the machine booted so recently that its services may not have started
// yet.
func justBooted() bool { return windows.DurationSinceBoot() < 5*time.Minute }

// registryKey names a key in the 64-bit view of the registry. It does not hold the key open.
type registryKey struct {
	root registry.Key
	path string
}

func machineKey(path string) registryKey { return registryKey{registry.LOCAL_MACHINE, path} }

func (k registryKey) subkey(name string) registryKey { return registryKey{k.root, k.path + `\` + name} }

// withOpen opens the key, and calls read with it. It returns fs.ErrNotExist if the key does not
// exist.
func (k registryKey) withOpen(read func(registry.Key) error) error {
	opened, err := registry.OpenKey(k.root, k.path, registry.QUERY_VALUE|registry.ENUMERATE_SUB_KEYS|registry.WOW64_64KEY)
	if err != nil {
		return err
	}
	defer opened.Close()
	return read(opened)
}

func (k registryKey) exists() bool {
	err := k.withOpen(func(registry.Key) error { return nil })
	return err == nil || errors.Is(err, fs.ErrPermission)
}

// readString returns a string value of the key, or "" if it cannot be read.
func (k registryKey) readString(name string) (value string) {
	_ = k.withOpen(func(opened registry.Key) error {
		value = readStringValue(opened, name)
		return nil
	})
	return value
}

// readStringValue returns a string value of an open key, or "" if it cannot be read. Users can
// write some keys, so a value that is too long to be a name or a rule gives "" too.
func readStringValue(opened registry.Key, name string) string {
	const maxBytes = 64 << 10
	if size, _, err := opened.GetValue(name, nil); err != nil || size > maxBytes {
		return ""
	}
	value, _, _ := opened.GetStringValue(name)
	return value
}

// readNumber returns a numeric value of the key, and whether it could be read. It also accepts a
// number that is stored as text.
func (k registryKey) readNumber(name string) (uint32, bool) {
	var value uint64
	err := k.withOpen(func(opened registry.Key) (err error) {
		if value, _, err = opened.GetIntegerValue(name); errors.Is(err, registry.ErrUnexpectedType) {
			value, err = strconv.ParseUint(readStringValue(opened, name), 10, 32)
		}
		return err
	})
	return uint32(value), err == nil
}

// subkeyNames returns the names of at most limit subkeys. A key that does not exist has none.
func (k registryKey) subkeyNames(limit int) (names []string, err error) {
	err = k.withOpen(func(opened registry.Key) (err error) {
		names, err = opened.ReadSubKeyNames(limit)
		return err
	})
	if errors.Is(err, io.EOF) || errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return names, err
}

// isPersonSID reports whether a SID belongs to a local, domain or Entra ID account, and not to a
// service.
func isPersonSID(sid string) bool {
	return (strings.HasPrefix(sid, "S-1-5-21-") || strings.HasPrefix(sid, "S-1-12-1-")) && !strings.Contains(sid, "_")
}

// loggedInUserKeys returns the registry keys of the people who are logged in, by SID.
func loggedInUserKeys() map[string]registryKey {
	sids, _ := registryKey{registry.USERS, ""}.subkeyNames(maxListLength)
	users := map[string]registryKey{}
	for _, sid := range sids {
		if isPersonSID(sid) {
			users[sid] = registryKey{registry.USERS, sid}
		}
	}
	return users
}

// systemProc returns a function of a system library. Calling a missing function panics, so the
// readers call requireProcs first.
func systemProc(library, name string) *windows.LazyProc {
	return windows.NewLazySystemDLL(library).NewProc(name)
}

// requireProcs returns an error if this version of Windows lacks one of the functions.
func requireProcs(procs ...*windows.LazyProc) error {
	for _, p := range procs {
		if p.Find() != nil {
			return unsupportedErrorf("this Windows lacks %s", p.Name)
		}
	}
	return nil
}

//nolint:gochecknoglobals // a library is loaded once for the process
var (
	getSystemFirmwareTable     = systemProc("kernel32.dll", "GetSystemFirmwareTable")
	getDevicePowerState        = systemProc("kernel32.dll", "GetDevicePowerState")
	getExtendedTCPTable        = systemProc("iphlpapi.dll", "GetExtendedTcpTable")
	getExtendedUDPTable        = systemProc("iphlpapi.dll", "GetExtendedUdpTable")
	netUserModalsGet           = systemProc("netapi32.dll", "NetUserModalsGet")
	netLocalGroupGetMembers    = systemProc("netapi32.dll", "NetLocalGroupGetMembers")
	wtsQuerySessionInformation = systemProc("wtsapi32.dll", "WTSQuerySessionInformationW")
	auditQuerySystemPolicy     = systemProc("advapi32.dll", "AuditQuerySystemPolicy")
	auditFree                  = systemProc("advapi32.dll", "AuditFree")
	evtQuery                   = systemProc("wevtapi.dll", "EvtQuery")
	evtNext                    = systemProc("wevtapi.dll", "EvtNext")
	evtRender                  = systemProc("wevtapi.dll", "EvtRender")
	evtOpenPublisherMetadata   = systemProc("wevtapi.dll", "EvtOpenPublisherMetadata")
	evtFormatMessage           = systemProc("wevtapi.dll", "EvtFormatMessage")
	evtClose                   = systemProc("wevtapi.dll", "EvtClose")
)
