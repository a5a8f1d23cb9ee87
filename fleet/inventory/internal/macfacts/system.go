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

func unknownFormatError(output string) error {
	return fmt.Errorf("it has an unknown form: %.80q", output)
}

// parseKeyValues returns the values by key from all lines that consist of a key, the separator and
// a value.
func parseKeyValues(output, separator string) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(output) {
		if key, value, found := strings.Cut(line, separator); found {
			values[strings.TrimSpace(key)] = strings.TrimSpace(value)
		}
	}
	return values
}

// ParseVersion parses the output of sw_vers.
func ParseVersion(output string) (*fleetv1.OperatingSystem, error) {
	version := parseKeyValues(output, ":")["ProductVersion"]
	if version == "" {
		return nil, unknownFormatError(output)
	}
	return &fleetv1.OperatingSystem{Name: posture.MacOS, Version: version, PrettyName: "macOS " + version}, nil
}

// Kernel holds the values of the sysctl variables that KernelVariables lists.
type Kernel struct {
	Release, BootID string
	// Booted is the boot time in Unix seconds.
	Booted      int64
	Cores       uint32
	MemoryBytes uint64
}

// KernelVariables returns the arguments with which to run sysctl for ParseKernel.
func KernelVariables() []string {
	return []string{"kern.osrelease", "kern.bootsessionuuid", "kern.boottime", "hw.logicalcpu", "hw.memsize"}
}

// ParseKernel parses the output of sysctl for KernelVariables.
func ParseKernel(output string) (Kernel, error) {
	values := parseKeyValues(output, ":")
	k := Kernel{Release: values["kern.osrelease"], BootID: values["kern.bootsessionuuid"]}
	_, bootErr := fmt.Sscanf(values["kern.boottime"], "{ sec = %d", &k.Booted)
	_, sizeErr := fmt.Sscan(values["hw.logicalcpu"]+" "+values["hw.memsize"], &k.Cores, &k.MemoryBytes)
	isIncomplete := k.Release == "" || k.BootID == ""
	if bootErr != nil || sizeErr != nil || isIncomplete {
		return Kernel{}, unknownFormatError(output)
	}
	return k, nil
}

// ParseFileVault parses the output of "fdesetup status". A disk that is being encrypted or
// decrypted counts as not encrypted.
func ParseFileVault(output string) (encrypted bool, err error) {
	switch {
	case strings.Contains(output, "cryption in progress"), strings.HasPrefix(output, "FileVault is Off"), strings.HasPrefix(output, "FileVault is On, but"):
		return false, nil
	case strings.HasPrefix(output, "FileVault is On."):
		return true, nil
	}
	return false, unknownFormatError(output)
}

// ParseFirewall parses the output of "socketfilterfw --getglobalstate".
func ParseFirewall(output string) (enabled bool, err error) {
	switch {
	case strings.Contains(output, "(State = 0)"):
		return false, nil
	case strings.Contains(output, "(State = 1)"), strings.Contains(output, "(State = 2)"):
		// State 2 means "block all incoming connections".
		return true, nil
	}
	return false, unknownFormatError(output)
}

// ParseVolumes parses the output of mount. It returns the root volume, the volume with the users'
// files, and the writable disks that the Finder shows. They are sorted by mount point, and their
// sizes are not set.
func ParseVolumes(output string) (volumes []*fleetv1.Filesystem, err error) {
	mountLine := regexp.MustCompile(`(?m)^(/dev/\S+) on (.+) \(([^()]+)\)$`)
	for _, match := range mountLine.FindAllStringSubmatch(output, -1) {
		mountPoint := match[2]
		options := strings.Split(match[3], ", ")
		isVisibleAndWritable := !slices.Contains(options, "nobrowse") && !slices.Contains(options, "read-only")
		if isVisibleAndWritable || mountPoint == "/" || mountPoint == "/System/Volumes/Data" {
			volumes = append(volumes, &fleetv1.Filesystem{Mount: mountPoint, Device: match[1], Type: options[0]})
		}
	}
	if len(volumes) == 0 {
		return nil, unknownFormatError(output)
	}

	slices.SortFunc(volumes, func(a, b *fleetv1.Filesystem) int { return strings.Compare(a.Mount, b.Mount) })
	return volumes, nil
}

// ParseAttribute parses the output of "dscl . -list /Users ATTRIBUTE", and returns the attribute's
// values by user name.
func ParseAttribute(output string) (map[string]string, error) {
	values := parseKeyValues(output, " ")
	if values["root"] == "" {
		return nil, unknownFormatError(output)
	}
	return values, nil
}

// ParseMembers parses the output of "dscl . -read /Groups/NAME GroupMembership".
func ParseMembers(output string) ([]string, error) {
	members, found := strings.CutPrefix(output, "GroupMembership:")
	if !found {
		return nil, unknownFormatError(output)
	}
	return strings.Fields(members), nil
}

// ParseMembership parses the output of "dsmemberutil checkmembership".
func ParseMembership(output string) (member bool, err error) {
	switch strings.TrimSpace(output) {
	case "user is a member of the group":
		return true, nil
	case "user is not a member of the group":
		return false, nil
	}
	return false, unknownFormatError(output)
}

// Accounts returns the admins and the people who can log in, sorted by name. ids and shells map a
// user name to its ID and shell. An admin from a directory service is in neither map, and gets no
// shell and nobodyUID.
func Accounts(ids, shells map[string]string, admins []string) (accounts []*fleetv1.Account) {
	names := slices.Concat(slices.Collect(maps.Keys(ids)), admins)
	slices.Sort(names)

	for _, name := range slices.Compact(names) {
		isAdmin := slices.Contains(admins, name) || ids[name] == "0"
		isService := strings.HasPrefix(name, "_") || shells[name] == "/usr/bin/false"
		if !isAdmin && isService {
			continue
		}

		uid, err := strconv.ParseUint(ids[name], 10, 32)
		if err != nil {
			uid = nobodyUID
		}
		accounts = append(accounts, &fleetv1.Account{Name: name, Uid: uint32(uid), Admin: isAdmin, Shell: shells[name]})
	}
	return accounts
}

// nobodyUID is the user ID -2, which macOS gives to a user without an ID. Leaving the ID at 0 would
// mean root.
const nobodyUID = 1<<32 - 2

// ParseLogins parses the output of who(1). That program prints no year, so the login times are left
// unset.
func ParseLogins(output string) (logins []*fleetv1.Login, err error) {
	for line := range strings.Lines(output) {
		fields := strings.Fields(line) // user, terminal, month, day, time, and perhaps (host)
		if len(fields) < 5 || !strings.Contains(fields[4], ":") {
			return nil, unknownFormatError(line)
		}
		logins = append(logins, &fleetv1.Login{User: fields[0], Terminal: fields[1], From: strings.Trim(strings.Join(fields[5:], " "), "()")})
	}
	return logins, nil
}
