package inventory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/inventory/internal/winfacts"
)

// Users write their own lists of programs, so those are bounded: each, and all together.
const maxOwnPrograms, maxUsersPrograms = 200, 2000

// windowsPackages reads the programs that Settings lists under "Installed apps", but for
// those of the Store. A user's own are named "Zoom (ann)". They can be read only while
// that user is logged in, and are kept in between.
func windowsPackages(_ context.Context, req request) (reading, error) {
	all, err := programs(machineKey("SOFTWARE"), maxPackages)
	if err != nil {
		return reading{}, fmt.Errorf("list the installed programs: %w", err)
	}
	own := map[string]string{} // "SID name version"
	loaded := loadedUsers()
	read := map[string]bool{}
	for _, sid := range slices.Sorted(maps.Keys(loaded)) {
		list, err := programs(loaded[sid].below("Software"), maxOwnPrograms)
		if read[sid] = err == nil && loaded[sid].exists(); !read[sid] { // logged out meanwhile
			continue
		}
		for _, p := range list[:min(len(list), maxUsersPrograms-len(own))] {
			own[sid+"\n"+p.Name+"\n"+p.Version] = ""
		}
	}
	for _, entry := range slices.Sorted(maps.Keys(req.last.Kept)) {
		if sid, _, _ := strings.Cut(entry, "\n"); !read[sid] && len(own) < maxUsersPrograms {
			own[entry] = ""
		}
	}
	users := map[string]string{}
	for entry := range own {
		sid, rest, _ := strings.Cut(entry, "\n")
		name, version, _ := strings.Cut(rest, "\n")
		if _, known := users[sid]; !known {
			users[sid] = profileOf(sid)
		}
		if users[sid] == "" && !read[sid] { // the profile was deleted
			delete(own, entry)
			continue
		}
		all = append(all, &fleetv1.InstalledPackage{Name: tidyText(name + " (" + filepath.Base(cmp.Or(users[sid], sid)) + ")"), Version: version})
	}
	seen := map[[2]string]bool{}
	list := packageList(slices.DeleteFunc(all, func(p *fleetv1.InstalledPackage) bool {
		twice := seen[[2]string{p.Name, p.Version}]
		seen[[2]string{p.Name, p.Version}] = true
		return twice
	}))
	r := found(&fleetv1.Inventory{PackageCount: uint32(len(list.Packages))})
	r.packages = list
	r.Kept = own
	return r, nil
}

// Program is an entry of Windows' list of installed apps: a subkey of Uninstall.
type Program struct {
	Key, Name, Version string
	// Values is open only during the visit.
	Values registry.Key
}

// EachProgram visits the programs that the inventory lists for the machine, without
// users' own.
func EachProgram(visit func(Program)) error {
	return eachProgram(machineKey("SOFTWARE"), maxPackages, visit)
}

// eachProgram reads the 64-bit and the 32-bit Uninstall key below software, without hidden
// components and patches.
func eachProgram(software key, limit int, visit func(Program)) error {
	const path = `Microsoft\Windows\CurrentVersion\Uninstall`
	for _, uninstall := range []key{software.below(path), software.below(`WOW6432Node\` + path)} {
		names, err := uninstall.subkeys(limit)
		if err != nil {
			return err
		}
		for _, name := range names {
			_ = uninstall.below(name).with(func(open registry.Key) error { // it may have gone just now
				p := Program{name, tidyText(textValue(open, "DisplayName")), tidyText(textValue(open, "DisplayVersion")), open}
				if hidden, _, _ := open.GetIntegerValue("SystemComponent"); p.Name != "" && hidden == 0 && textValue(open, "ParentKeyName") == "" {
					visit(p)
				}
				return nil
			})
		}
	}
	return nil
}

func programs(software key, limit int) (all []*fleetv1.InstalledPackage, _ error) {
	err := eachProgram(software, limit, func(p Program) {
		all = append(all, &fleetv1.InstalledPackage{Name: p.Name, Version: p.Version})
	})
	if err != nil {
		return nil, err
	}
	return all[:min(len(all), limit)], nil
}

// ProfileNames are what the inventory puts behind the names of users' own programs.
func ProfileNames() (names []string) {
	sids, _ := machineKey(profileList).subkeys(maxList) // unreadable, it has none
	for _, sid := range sids {
		names = append(names, filepath.Base(cmp.Or(profileOf(sid), sid)))
	}
	return names
}

const profileList = `SOFTWARE\Microsoft\Windows NT\CurrentVersion\ProfileList`

// profileOf is the folder of a user's profile; empty where there is none.
func profileOf(sid string) string { return machineKey(profileList).below(sid).text("ProfileImagePath") }

// failedFor is how long a service has to stay stopped with an error. The service
// manager restarts many after a minute or two.
const failedFor = 150 * time.Second

func windowsServices(_ context.Context, req request) (reading, error) {
	states, err := serviceStates()
	if err != nil {
		return reading{}, err
	}
	return judgeServices(states, req), nil
}

func judgeServices(states map[string]winfacts.Service, req request) reading {
	var all []*fleetv1.SystemService
	since := map[string]time.Time{}
	for _, name := range slices.Sorted(maps.Keys(states)) {
		s := &fleetv1.SystemService{Name: name, State: states[name].Word()}
		if s.State == "failed" {
			since[name] = cmp.Or(req.last.Seen[name], req.now)
			s.State = pick(req.now.Sub(since[name]).Abs() >= failedFor, "failed", "stopped")
		}
		all = append(all, s)
	}
	r := servicesReading(all)
	r.Seen = since
	r.noteRemoved(slices.DeleteFunc(failedBefore(req), func(name string) bool { return hasService(all, name) }), req)
	return r
}

// serviceStates leaves out the copies of services that each login gets under a new name.
func serviceStates() (map[string]winfacts.Service, error) {
	const userServiceInstance, largestAnswer = 0x80, 256 << 10
	manager, err := windows.OpenSCManager(nil, nil, windows.SC_MANAGER_ENUMERATE_SERVICE)
	if err != nil {
		return nil, fmt.Errorf("open the service manager: %w", err)
	}
	defer func() { _ = windows.CloseServiceHandle(manager) }()
	states := map[string]winfacts.Service{}
	buffer := make([]uint64, largestAnswer/8)
	for resume := uint32(0); ; {
		var needed, n uint32
		err := windows.EnumServicesStatusEx(manager, windows.SC_ENUM_PROCESS_INFO, windows.SERVICE_WIN32, windows.SERVICE_STATE_ALL,
			(*byte)(unsafe.Pointer(&buffer[0])), largestAnswer, &needed, &n, &resume, nil)
		if err != nil && (n == 0 || !errors.Is(err, windows.ERROR_MORE_DATA)) {
			return nil, fmt.Errorf("list services: %w", err)
		}
		for _, entry := range unsafe.Slice((*windows.ENUM_SERVICE_STATUS_PROCESS)(unsafe.Pointer(&buffer[0])), n) {
			name := windows.UTF16PtrToString(entry.ServiceName)
			status := entry.ServiceStatusProcess
			if status.ServiceType&userServiceInstance != 0 {
				continue
			}
			s := winfacts.Service{State: status.CurrentState, ExitCode: status.Win32ExitCode}
			if s.ExitCode != 0 && s.ExitCode != uint32(windows.ERROR_SERVICE_NEVER_STARTED) {
				config := machineKey(`SYSTEM\CurrentControlSet\Services\` + name)
				start, _ := config.number("Start")
				s.Automatic, s.Triggered = start == windows.SERVICE_AUTO_START, config.below(`TriggerInfo\0`).exists()
			}
			states[name] = s
		}
		if err == nil {
			return states, nil
		}
	}
}
