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

// windowsMachine answers from the registry, the system's libraries and WMI. It starts no program
// but winget and Chocolatey, and reads none of the files of Linux, whose folders any user could make.
type windowsMachine struct {
	// askingBitLocker tells that a private machine's question is still open.
	askingBitLocker atomic.Bool
}

var _ platform = machine{} // its readers are portable, and tested on Linux

func (machine) platform() platform { return &windowsMachine{} }

func (w *windowsMachine) ownSources(cfg Config) []*source {
	return []*source{
		{section: "os", read: w.system(cfg.Version), every: time.Minute},
		{section: "hardware", read: windowsHardware, every: time.Hour},
		{section: "memory_modules", read: windowsMemoryModules, every: day},
		{section: "disks", read: windowsDisks, every: 5 * time.Minute},
		{section: "disk_health", read: windowsDiskHealth, every: 30 * time.Minute, costly: true, merge: mergeHealth},
		{section: "filesystems", read: windowsFilesystems, every: 5 * time.Minute, minor: true},
		{section: "disk_encryption", read: windowsEncryption, every: 15 * time.Minute, costly: true},
		{section: "interfaces", read: interfaces, every: 5 * time.Minute, minor: true},
		{section: "packages", read: windowsPackages, every: 5 * time.Minute},
		windowsUpdates(),
		windowsPrograms(),
		{section: "services", read: windowsServices, every: time.Minute, minor: true},
		{section: "listeners", read: windowsListeners, every: time.Minute, minor: true},
		{section: "accounts", read: windowsAccounts, every: time.Minute},
		{section: "logins", read: windowsLogins, every: time.Minute, minor: true},
		{section: "login_history", read: (&logonLog{}).read, every: 2 * time.Minute, costly: true},
		{section: "login_events", read: windowsLoginEvents, every: time.Minute, costly: true},
		{section: "ssh_keys", read: windowsSSHKeys, every: time.Minute},
		{section: "firewall", read: w.firewall, every: time.Minute},
		{section: "antivirus", read: withProtection(windowsAntivirus), every: 5 * time.Minute, costly: true},
		{section: "password_rules", read: windowsPasswordRules, every: 5 * time.Minute},
		{section: "screen_lock_rules", read: windowsScreenLockRules, every: 5 * time.Minute},
		{section: "event_log", read: windowsEventLog, every: 10 * time.Minute, costly: true, minor: true},
	}
}

func (w *windowsMachine) system(version string) reader {
	return func(context.Context, request) (reading, error) {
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
	revision, _ := current.number("UBR")
	return winfacts.Version{
		Major: kernel.MajorVersion, Minor: kernel.MinorVersion, Build: kernel.BuildNumber, Revision: revision,
		Product: current.text("ProductName"), Release: cmp.Or(current.text("DisplayVersion"), current.text("ReleaseId")),
	}.OperatingSystem()
}

// needsReboot ignores files that wait to be renamed: most machines always have some.
func (*windowsMachine) needsReboot() bool {
	const current = `SOFTWARE\Microsoft\Windows\CurrentVersion\`
	isPending := machineKey(current+`Component Based Servicing\RebootPending`).exists() || machineKey(current+`WindowsUpdate\Auto Update\RebootRequired`).exists()
	return isPending || winsys.AwaitsRestart(wua.Folder())
}

// justBooted tells that the services of Windows may not have started yet.
func justBooted() bool { return windows.DurationSinceBoot() < 5*time.Minute }

// key names a key of the registry, in its 64-bit view.
type key struct {
	root registry.Key
	path string
}

func machineKey(path string) key { return key{registry.LOCAL_MACHINE, path} }

func (k key) below(name string) key { return key{k.root, k.path + `\` + name} }

// with calls read with the open key. It is fs.ErrNotExist where there is none.
func (k key) with(read func(registry.Key) error) error {
	open, err := registry.OpenKey(k.root, k.path, registry.QUERY_VALUE|registry.ENUMERATE_SUB_KEYS|registry.WOW64_64KEY)
	if err != nil {
		return err
	}
	defer open.Close()
	return read(open)
}

func (k key) exists() bool {
	err := k.with(func(registry.Key) error { return nil })
	return err == nil || errors.Is(err, fs.ErrPermission)
}

// text is empty where the value cannot be read.
func (k key) text(name string) (value string) {
	_ = k.with(func(open registry.Key) error {
		value = textValue(open, name)
		return nil
	})
	return value
}

// textValue is empty for a value too long to be a name or a rule: users write some keys.
func textValue(open registry.Key, name string) string {
	const longest = 64 << 10
	if size, _, err := open.GetValue(name, nil); err != nil || size > longest {
		return ""
	}
	value, _, _ := open.GetStringValue(name)
	return value
}

// number also takes one that is stored as text.
func (k key) number(name string) (uint32, bool) {
	var value uint64
	err := k.with(func(open registry.Key) (err error) {
		if value, _, err = open.GetIntegerValue(name); errors.Is(err, registry.ErrUnexpectedType) {
			value, err = strconv.ParseUint(textValue(open, name), 10, 32)
		}
		return err
	})
	return uint32(value), err == nil
}

// subkeys gives at most limit names, and none where the key does not exist.
func (k key) subkeys(limit int) (names []string, err error) {
	err = k.with(func(open registry.Key) (err error) {
		names, err = open.ReadSubKeyNames(limit)
		return err
	})
	if errors.Is(err, io.EOF) || errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return names, err
}

// isPerson tells the SID of a local, domain or Entra ID account from those of services.
func isPerson(sid string) bool {
	return (strings.HasPrefix(sid, "S-1-5-21-") || strings.HasPrefix(sid, "S-1-12-1-")) && !strings.Contains(sid, "_")
}

// loadedUsers are the keys of the people who are logged in, by SID.
func loadedUsers() map[string]key {
	sids, _ := key{registry.USERS, ""}.subkeys(maxList)
	users := map[string]key{}
	for _, sid := range sids {
		if isPerson(sid) {
			users[sid] = key{registry.USERS, sid}
		}
	}
	return users
}

// procedure is a function of a system library. Calling one that is missing panics, so
// readers ask available first.
func procedure(library, name string) *windows.LazyProc {
	return windows.NewLazySystemDLL(library).NewProc(name)
}

func available(all ...*windows.LazyProc) error {
	for _, p := range all {
		if p.Find() != nil {
			return lacking("this Windows lacks %s", p.Name)
		}
	}
	return nil
}

//nolint:gochecknoglobals // a library is loaded once for the process
var (
	getSystemFirmwareTable     = procedure("kernel32.dll", "GetSystemFirmwareTable")
	getDevicePowerState        = procedure("kernel32.dll", "GetDevicePowerState")
	getExtendedTCPTable        = procedure("iphlpapi.dll", "GetExtendedTcpTable")
	getExtendedUDPTable        = procedure("iphlpapi.dll", "GetExtendedUdpTable")
	netUserModalsGet           = procedure("netapi32.dll", "NetUserModalsGet")
	netLocalGroupGetMembers    = procedure("netapi32.dll", "NetLocalGroupGetMembers")
	wtsQuerySessionInformation = procedure("wtsapi32.dll", "WTSQuerySessionInformationW")
	auditQuerySystemPolicy     = procedure("advapi32.dll", "AuditQuerySystemPolicy")
	auditFree                  = procedure("advapi32.dll", "AuditFree")
	evtQuery                   = procedure("wevtapi.dll", "EvtQuery")
	evtNext                    = procedure("wevtapi.dll", "EvtNext")
	evtRender                  = procedure("wevtapi.dll", "EvtRender")
	evtOpenPublisherMetadata   = procedure("wevtapi.dll", "EvtOpenPublisherMetadata")
	evtFormatMessage           = procedure("wevtapi.dll", "EvtFormatMessage")
	evtClose                   = procedure("wevtapi.dll", "EvtClose")
)
