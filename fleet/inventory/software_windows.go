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

// Users can write their own lists of programs, so those lists are bounded.
const maxProgramsPerUser, maxProgramsOfAllUsers = 200, 2000

// readWindowsPackages lists the programs that Settings shows under "Installed apps", except Store
// apps. A program that a user has installed only for themselves gets a name like "Zoom (ann)". Such
// programs can be read only while their user is logged in, so they are saved between readings.
func readWindowsPackages(_ context.Context, req readRequest) (reading, error) {
	all, err := listPrograms(machineKey("SOFTWARE"), maxPackages)
	if err != nil {
		return reading{}, fmt.Errorf("list the installed programs: %w", err)
	}

	// Collect the users' own programs, as a set with keys of the form "SID\nNAME\nVERSION".
	userPrograms := map[string]string{}
	userKeys := loggedInUserKeys()
	wasRead := map[string]bool{}
	for _, sid := range slices.Sorted(maps.Keys(userKeys)) {
		list, err := listPrograms(userKeys[sid].subkey("Software"), maxProgramsPerUser)
		// The user may have just logged out.
		if wasRead[sid] = err == nil && userKeys[sid].exists(); !wasRead[sid] {
			continue
		}
		for _, p := range list[:min(len(list), maxProgramsOfAllUsers-len(userPrograms))] {
			userPrograms[sid+"\n"+p.Name+"\n"+p.Version] = ""
		}
	}

	// For the other users, keep the programs from the last reading.
	for _, entry := range slices.Sorted(maps.Keys(req.last.SavedValues)) {
		if sid, _, _ := strings.Cut(entry, "\n"); !wasRead[sid] && len(userPrograms) < maxProgramsOfAllUsers {
			userPrograms[entry] = ""
		}
	}

	// Name each program after its user's profile folder.
	profileBySID := map[string]string{}
	for entry := range userPrograms {
		sid, rest, _ := strings.Cut(entry, "\n")
		name, version, _ := strings.Cut(rest, "\n")
		if _, known := profileBySID[sid]; !known {
			profileBySID[sid] = profileFolder(sid)
		}
		if profileBySID[sid] == "" && !wasRead[sid] { // the profile was deleted
			delete(userPrograms, entry)
			continue
		}
		all = append(all, &fleetv1.InstalledPackage{Name: sanitiseText(name + " (" + filepath.Base(cmp.Or(profileBySID[sid], sid)) + ")"), Version: version})
	}

	// Drop repeated entries with the same name and version.
	seen := map[[2]string]bool{}
	list := newPackageList(slices.DeleteFunc(all, func(p *fleetv1.InstalledPackage) bool {
		isDuplicate := seen[[2]string{p.Name, p.Version}]
		seen[[2]string{p.Name, p.Version}] = true
		return isDuplicate
	}))

	r := newReading(&fleetv1.Inventory{PackageCount: uint32(len(list.Packages))})
	r.packages = list
	r.SavedValues = userPrograms
	return r, nil
}

// Program is an entry in Windows' list of installed apps, which is a subkey of the registry key
// Uninstall.
type Program struct {
	Key, Name, Version string
	// Values is the entry's registry key. It is open only during the call of the visit function.
	Values registry.Key
}

// EachProgram calls visit for each machine-wide program that the inventory lists. It leaves out the
// users' own programs.
func EachProgram(visit func(Program)) error {
	return eachProgram(machineKey("SOFTWARE"), maxPackages, visit)
}

// eachProgram calls visit for the entries of the 64-bit and the 32-bit Uninstall key below
// software. It skips hidden components and patches.
func eachProgram(software registryKey, limit int, visit func(Program)) error {
	const path = `Microsoft\Windows\CurrentVersion\Uninstall`
	for _, uninstall := range []registryKey{software.subkey(path), software.subkey(`WOW6432Node\` + path)} {
		names, err := uninstall.subkeyNames(limit)
		if err != nil {
			return err
		}
		for _, name := range names {
			// Ignore an error, since the entry may have just been removed.
			_ = uninstall.subkey(name).withOpen(func(opened registry.Key) error {
				p := Program{name, sanitiseText(readStringValue(opened, "DisplayName")), sanitiseText(readStringValue(opened, "DisplayVersion")), opened}
				if hidden, _, _ := opened.GetIntegerValue("SystemComponent"); p.Name != "" && hidden == 0 && readStringValue(opened, "ParentKeyName") == "" {
					visit(p)
				}
				return nil
			})
		}
	}
	return nil
}

func listPrograms(software registryKey, limit int) (all []*fleetv1.InstalledPackage, _ error) {
	err := eachProgram(software, limit, func(p Program) {
		all = append(all, &fleetv1.InstalledPackage{Name: p.Name, Version: p.Version})
	})
	if err != nil {
		return nil, err
	}
	return all[:min(len(all), limit)], nil
}

// ProfileNames returns the names of the users' profiles, which the inventory appends in brackets to
// the users' own programs.
func ProfileNames() (names []string) {
	sids, _ := machineKey(profileList).subkeyNames(maxListLength) // an unreadable key counts as empty
	for _, sid := range sids {
		names = append(names, filepath.Base(cmp.Or(profileFolder(sid), sid)))
	}
	return names
}

const profileList = `SOFTWARE\Microsoft\Windows NT\CurrentVersion\ProfileList`

// profileFolder returns the folder of a user's profile, or "" if there is none.
func profileFolder(sid string) string {
	return machineKey(profileList).subkey(sid).readString("ProfileImagePath")
}

// minFailedTime is how long a service must stay stopped with an error before it is reported as
// failed. The service manager restarts many services after a minute or two.
const minFailedTime = 150 * time.Second

func readWindowsServices(_ context.Context, req readRequest) (reading, error) {
	states, err := serviceStates()
	if err != nil {
		return reading{}, err
	}
	return windowsServicesReading(states, req), nil
}

func windowsServicesReading(states map[string]winfacts.Service, req readRequest) reading {
	var all []*fleetv1.SystemService
	failedSince := map[string]time.Time{}
	for _, name := range slices.Sorted(maps.Keys(states)) {
		s := &fleetv1.SystemService{Name: name, State: states[name].StateName()}
		if s.State == "failed" {
			failedSince[name] = cmp.Or(req.last.SavedTimes[name], req.now)
			s.State = ifElse(req.now.Sub(failedSince[name]).Abs() >= minFailedTime, "failed", "stopped")
		}
		all = append(all, s)
	}

	r := servicesReading(all)
	r.SavedTimes = failedSince
	r.addRemovedGauges(slices.DeleteFunc(previouslyFailed(req), func(name string) bool { return hasService(all, name) }), req)
	return r
}

// serviceStates returns the state of each service by name. It leaves out the per-user instances of
// services, which get a new name at each login.
func serviceStates() (map[string]winfacts.Service, error) {
	const userServiceInstance, bufferSize = 0x80, 256 << 10
	manager, err := windows.OpenSCManager(nil, nil, windows.SC_MANAGER_ENUMERATE_SERVICE)
	if err != nil {
		return nil, fmt.Errorf("open the service manager: %w", err)
	}
	defer func() { _ = windows.CloseServiceHandle(manager) }()

	states := map[string]winfacts.Service{}
	buffer := make([]uint64, bufferSize/8)
	for resume := uint32(0); ; {
		var needed, n uint32
		err := windows.EnumServicesStatusEx(manager, windows.SC_ENUM_PROCESS_INFO, windows.SERVICE_WIN32, windows.SERVICE_STATE_ALL,
			(*byte)(unsafe.Pointer(&buffer[0])), bufferSize, &needed, &n, &resume, nil)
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
			// The start type matters only for a service that has stopped with an error.
			if s.ExitCode != 0 && s.ExitCode != uint32(windows.ERROR_SERVICE_NEVER_STARTED) {
				config := machineKey(`SYSTEM\CurrentControlSet\Services\` + name)
				start, _ := config.readNumber("Start")
				s.Automatic, s.Triggered = start == windows.SERVICE_AUTO_START, config.subkey(`TriggerInfo\0`).exists()
			}
			states[name] = s
		}
		if err == nil {
			return states, nil
		}
	}
}
