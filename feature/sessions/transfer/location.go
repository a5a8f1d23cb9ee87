package transfer

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"warren/fleet/search"
	"warren/node/fault"
	"warren/session/files/winfs"
)

// Location is an operand: a local path, or [user@]device[,device...]:path.
type Location struct {
	// User is the OS user on the devices. It is empty if the operand names none.
	User string
	// Devices are names, addresses or groups such as tag:web. It is nil for a local path.
	Devices []string
	// Path uses slashes. On a device, a relative path starts at the user's home folder.
	Path string
}

// IsRemote reports whether l is on a device.
func (l Location) IsRemote() bool { return l.Devices != nil }

// IsSelector reports whether l names a group or several devices, and not a single device.
func (l Location) IsSelector() bool {
	return len(l.Devices) > 1 || l.IsRemote() && isGroup(l.Devices[0])
}

func isGroup(word string) bool { return search.GroupMatcher(word) != nil }

// ParseSource is like Parse, but treats the name of an existing local file as local even if it
// contains a colon. Such names arise when the shell expands a *. A source must be on a single
// device.
func ParseSource(operand string) (Location, error) {
	if _, err := os.Lstat(operand); err == nil {
		return Location{Path: filepath.ToSlash(operand)}, nil
	}
	l, err := Parse(operand)
	if err == nil && l.IsSelector() {
		err = fault.New(fault.Invalid, "the source %q must be on a single device", operand).Try("one warren cp for each device")
	}
	return l, err
}

// Parse parses an operand as scp does: the operand is remote if a colon comes before any slash. On
// Windows, C:x is local.
func Parse(operand string) (Location, error) {
	if operand == "" {
		return Location{}, fault.New(fault.Invalid, "a path is empty").Try(". for the current folder")
	}

	local := filepath.ToSlash(operand)
	head, _, hasColon := strings.Cut(operand, ":")
	lacksDevice := !hasColon || head == ""
	if lacksDevice || strings.Contains(head, "/") || filepath.VolumeName(operand) != "" {
		return Location{Path: local}, nil
	}

	// Parse the user and the list of devices.
	var l Location
	at := strings.LastIndex(head, "@")
	l.User = head[:max(at, 0)]
	rest := "," + operand[at+1:]
	for strings.HasPrefix(rest, ",") {
		var device string
		device, rest = cutDevice(rest[1:])
		l.Devices = append(l.Devices, device)
	}
	if at == 0 || slices.Contains(l.Devices, "") || !strings.HasPrefix(rest, ":") {
		return Location{}, fault.New(fault.Invalid, "%.200q is not of the form [USER@]DEVICE:PATH", operand).Try("./ in front of a local name")
	}

	// Normalise the path.
	l.Path = filepath.ToSlash(rest[1:])
	if isWindowsPath(l.Path) {
		l.Path = strings.ReplaceAll(l.Path, `\`, "/")
	}
	if user, pathInHome := splitUserHome(l.Path); user != "" {
		return Location{}, fault.New(fault.Invalid, "%.200q: ~USER is not expanded on a device", operand).
			Try("%.200s, or ./ in front of a name that starts with ~", user+"@"+strings.TrimSuffix(operand[at+1:], rest[1:])+pathInHome)
	}
	if l.Path == "~" || strings.HasPrefix(l.Path, "~/") {
		l.Path = strings.TrimLeft(l.Path[1:], "/")
	}
	if l.Path == "" {
		l.Path = "."
	}
	return l, nil
}

// isWindowsPath reports whether a path on a device begins like C:\ or \\server.
func isWindowsPath(path string) bool {
	return winfs.HasDrive(strings.ReplaceAll(path, `\`, "/")) || strings.HasPrefix(path, `\\`)
}

// splitUserHome splits a path such as ~deploy/site into "deploy" and "site". user is empty for any
// other path.
func splitUserHome(path string) (user, pathInHome string) {
	first, pathInHome, _ := strings.Cut(path, "/")
	user, hasTilde := strings.CutPrefix(first, "~")
	if !hasTilde || strings.Trim(user, "abcdefghijklmnopqrstuvwxyz0123456789_-") != "" {
		return "", ""
	}
	return user, pathInHome
}

// cutDevice splits the first device off a comma-separated list. device is empty if s does not start
// with one.
func cutDevice(s string) (device, rest string) {
	if inside, ok := strings.CutPrefix(s, "["); ok {
		address, rest, _ := strings.Cut(inside, "]")
		if _, err := netip.ParseAddr(address); err != nil {
			return "", ""
		}
		return address, rest
	}

	end := strings.IndexAny(s, ",:")
	if end < 0 {
		return "", ""
	}

	// A group such as site:paris contains a colon, but a device may itself be called "site". So s
	// starts with a group only if a second colon follows.
	if value, _, ok := strings.Cut(s[end+1:], ":"); ok && isGroup(s[:end+1]) && !strings.HasPrefix(value, "/") {
		value, _, _ = strings.Cut(value, ",")
		end += 1 + len(value)
	}
	return s[:end], s[end:]
}
