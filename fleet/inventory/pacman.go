package inventory

import (
	"context"
	"path/filepath"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/exitcode"
)

// pacman is the package manager of Arch Linux.
type pacman struct{ machine }

const (
	// pacmanLocal has a folder "name-version-release" for each package.
	pacmanLocal = "/var/lib/pacman/local"
	pacmanLists = "/var/lib/pacman/sync/*.db"
)

func (pacman) name() string { return "pacman" }

func (pacman) databaseFiles() []string { return []string{pacmanLocal} }

func (pacman) packageListFiles() []string { return []string{pacmanLists} }

func (p pacman) installedPackages(context.Context) (all []*fleetv1.InstalledPackage, err error) {
	folders, err := p.listFolder(pacmanLocal)
	for _, folder := range folders {
		if name, version, ok := splitNameVersion(folder); ok {
			all = append(all, &fleetv1.InstalledPackage{Name: name, Version: version})
		}
	}
	return all, err
}

// pendingUpdates parses lines such as "vim 9.0-1 -> 9.1-1". It skips ignored packages, whose lines
// have a fifth word.
func (p pacman) pendingUpdates(ctx context.Context) (*fleetv1.Updates, error) {
	u := newUpdates(p.sourcesForListAge())
	if u.ListsTime == 0 {
		return nil, unsupportedErrorf("the machine has no package lists; pacman -Syu fetches them")
	}

	err := p.runProgram(ctx, lineParser(func(line []byte) {
		if fields := strings.Fields(string(line)); len(fields) == 4 && fields[2] == "->" {
			u.Packages = append(u.Packages, &fleetv1.PendingUpdate{Name: fields[0], Installed: fields[1], Available: fields[3]})
		}
	}), "pacman", "--query", "--upgrades")
	if exitcode.Of(err) == 1 && !strings.Contains(err.Error(), "error:") {
		return u, nil // exit status 1 without an error message means that there are no updates
	}

	markUnclassified(u, "pacman")
	return u, err
}

// sourcesForListAge returns the repositories whose times show how old the package lists are. pacman
// gives a list the server's date, which shows its age only if the repository changes all the time.
// So the result has just core and extra, or all repositories if the distribution uses other names.
func (p pacman) sourcesForListAge() []packageSource {
	var official, all []packageSource
	for _, path := range p.glob(pacmanLists) {
		name := strings.TrimSuffix(filepath.Base(path), ".db")
		s := packageSource{name: name, fetched: p.newestModTime(strings.Replace(pacmanLists, "*", name, 1))}
		all = append(all, s)
		if name == "core" || name == "extra" {
			official = append(official, s)
		}
	}
	return ifElse(len(official) > 0, official, all)
}
