package macfacts

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/posture"
)

func unknownForm(printed string) error {
	return fmt.Errorf("it has an unknown form: %.80q", printed)
}

// pairs reads the lines of the form key, separator, value.
func pairs(printed, separator string) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(printed) {
		if key, value, found := strings.Cut(line, separator); found {
			values[strings.TrimSpace(key)] = strings.TrimSpace(value)
		}
	}
	return values
}

// ParseVersion reads sw_vers.
func ParseVersion(printed string) (*fleetv1.OperatingSystem, error) {
	version := pairs(printed, ":")["ProductVersion"]
	if version == "" {
		return nil, unknownForm(printed)
	}
	return &fleetv1.OperatingSystem{Name: posture.MacOS, Version: version, PrettyName: "macOS " + version}, nil
}

// Kernel is what sysctl says of the machine.
type Kernel struct {
	Release, BootID string
	// Booted is in Unix seconds.
	Booted      int64
	Cores       uint32
	MemoryBytes uint64
}

// KernelVariables are the arguments of sysctl for ParseKernel.
func KernelVariables() []string {
	return []string{"kern.osrelease", "kern.bootsessionuuid", "kern.boottime", "hw.logicalcpu", "hw.memsize"}
}

// ParseKernel reads sysctl with KernelVariables.
func ParseKernel(printed string) (Kernel, error) {
	values := pairs(printed, ":")
	k := Kernel{Release: values["kern.osrelease"], BootID: values["kern.bootsessionuuid"]}
	_, bootErr := fmt.Sscanf(values["kern.boottime"], "{ sec = %d", &k.Booted)
	_, sizeErr := fmt.Sscan(values["hw.logicalcpu"]+" "+values["hw.memsize"], &k.Cores, &k.MemoryBytes)
	isIncomplete := k.Release == "" || k.BootID == ""
	if bootErr != nil || sizeErr != nil || isIncomplete {
		return Kernel{}, unknownForm(printed)
	}
	return k, nil
}

// ParseFileVault reads fdesetup status. A disk that is being encrypted or decrypted counts as
// not encrypted.
func ParseFileVault(printed string) (encrypted bool, err error) {
	switch {
	case strings.Contains(printed, "cryption in progress"), strings.HasPrefix(printed, "FileVault is Off"), strings.HasPrefix(printed, "FileVault is On, but"):
		return false, nil
	case strings.HasPrefix(printed, "FileVault is On."):
		return true, nil
	}
	return false, unknownForm(printed)
}

// ParseFirewall reads socketfilterfw --getglobalstate.
func ParseFirewall(printed string) (enabled bool, err error) {
	switch {
	case strings.Contains(printed, "(State = 0)"):
		return false, nil
	case strings.Contains(printed, "(State = 1)"), strings.Contains(printed, "(State = 2)"): // 2 blocks all that it can
		return true, nil
	}
	return false, unknownForm(printed)
}

// ParseVolumes reads mount. It gives the root, the volume with the users' files and the
// writable disks that the Finder shows, by mount point and without their sizes.
func ParseVolumes(printed string) (volumes []*fleetv1.Filesystem, err error) {
	mountLine := regexp.MustCompile(`(?m)^(/dev/\S+) on (.+) \(([^()]+)\)$`)
	for _, match := range mountLine.FindAllStringSubmatch(printed, -1) {
		point := match[2]
		options := strings.Split(match[3], ", ")
		ordinary := !slices.Contains(options, "nobrowse") && !slices.Contains(options, "read-only")
		if ordinary || point == "/" || point == "/System/Volumes/Data" {
			volumes = append(volumes, &fleetv1.Filesystem{Mount: point, Device: match[1], Type: options[0]})
		}
	}
	if len(volumes) == 0 {
		return nil, unknownForm(printed)
	}
	slices.SortFunc(volumes, func(a, b *fleetv1.Filesystem) int { return strings.Compare(a.Mount, b.Mount) })
	return volumes, nil
}

// ParseAttribute reads dscl . -list /Users ATTRIBUTE, and gives the values by user.
func ParseAttribute(printed string) (map[string]string, error) {
	values := pairs(printed, " ")
	if values["root"] == "" {
		return nil, unknownForm(printed)
	}
	return values, nil
}

// ParseMembers reads dscl . -read /Groups/NAME GroupMembership.
func ParseMembers(printed string) ([]string, error) {
	members, found := strings.CutPrefix(printed, "GroupMembership:")
	if !found {
		return nil, unknownForm(printed)
	}
	return strings.Fields(members), nil
}

// ParseMembership reads dsmemberutil checkmembership.
func ParseMembership(printed string) (member bool, err error) {
	switch strings.TrimSpace(printed) {
	case "user is a member of the group":
		return true, nil
	case "user is not a member of the group":
		return false, nil
	}
	return false, unknownForm(printed)
}

// Accounts are the admins and the people who can log in, by name. An admin from a directory
// service has no shell here, and the ID of nobody.
func Accounts(ids, shells map[string]string, admins []string) (accounts []*fleetv1.Account) {
	names := slices.Concat(slices.Collect(maps.Keys(ids)), admins)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		admin := slices.Contains(admins, name) || ids[name] == "0"
		service := strings.HasPrefix(name, "_") || shells[name] == "/usr/bin/false"
		if !admin && service {
			continue
		}
		uid, err := strconv.ParseUint(ids[name], 10, 32)
		if err != nil {
			uid = nobody
		}
		accounts = append(accounts, &fleetv1.Account{Name: name, Uid: uint32(uid), Admin: admin, Shell: shells[name]})
	}
	return accounts
}

// nobody is the ID -2, which macOS has for a user without one. 0 would be root's.
const nobody = 1<<32 - 2

// ParseLogins reads who. It prints no year, so the time of a login stays unknown.
func ParseLogins(printed string) (logins []*fleetv1.Login, err error) {
	for line := range strings.Lines(printed) {
		fields := strings.Fields(line) // user, terminal, month, day, time, and perhaps (host)
		if len(fields) < 5 || !strings.Contains(fields[4], ":") {
			return nil, unknownForm(line)
		}
		logins = append(logins, &fleetv1.Login{User: fields[0], Terminal: fields[1], From: strings.Trim(strings.Join(fields[5:], " "), "()")})
	}
	return logins, nil
}
