package inventory

import (
	"path/filepath"
	"slices"
	"strings"
)

const (
	// snapFiles has a file for each revision of a snap, as in "firefox_4848.snap".
	snapFiles = "/var/lib/snapd/snaps"
	// snapMounts has a folder for each snap. That includes snaps installed by "snap try", which
	// have no file.
	snapMounts  = "/snap"
	flatpakApps = "/var/lib/flatpak/app"
)

// sandboxedApps returns the names of the snaps and the system-wide Flatpaks, in the form that
// fleetv1.PackageList uses. Users' own Flatpaks are left out, since a home folder on a dead mount
// would hold up the list of packages.
func (m machine) sandboxedApps() (names []string) {
	for _, path := range m.glob(snapFiles + "/*_*.snap") {
		file := filepath.Base(path)
		names = append(names, "snap:"+file[:strings.LastIndexByte(file, '_')])
	}
	for _, path := range m.glob(snapMounts + "/*/current") {
		names = append(names, "snap:"+filepath.Base(filepath.Dir(path)))
	}
	for _, path := range m.glob(flatpakApps + "/*.*") {
		names = append(names, "flatpak:"+filepath.Base(path))
	}

	slices.Sort(names)
	return slices.Compact(names)
}
