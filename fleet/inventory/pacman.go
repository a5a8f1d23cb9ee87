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

func (pacman) database() []string { return []string{pacmanLocal} }

func (pacman) lists() []string { return []string{pacmanLists} }

func (p pacman) installed(context.Context) (all []*fleetv1.InstalledPackage, err error) {
	folders, err := p.names(pacmanLocal)
	for _, folder := range folders {
		if name, version, ok := splitRelease(folder); ok {
			all = append(all, &fleetv1.InstalledPackage{Name: name, Version: version})
		}
	}
	return all, err
}

// pending reads lines such as "vim 9.0-1 -> 9.1-1". Ignored packages have a fifth word.
func (p pacman) pending(ctx context.Context) (*fleetv1.Updates, error) {
	u := updatesAsOf(p.sources())
	if u.ListsTime == 0 {
		return nil, lacking("the machine has no package lists; pacman -Syu fetches them")
	}
	err := p.run(ctx, lines(func(line []byte) {
		if f := strings.Fields(string(line)); len(f) == 4 && f[2] == "->" {
			u.Packages = append(u.Packages, &fleetv1.PendingUpdate{Name: f[0], Installed: f[1], Available: f[3]})
		}
	}), "pacman", "--query", "--upgrades")
	if exitcode.Of(err) == 1 && !strings.Contains(err.Error(), "error:") {
		return u, nil // there are none
	}
	doubtUnclassified(u, "pacman")
	return u, err
}

// sources are the distribution's own, or all where it names them otherwise. pacman
// gives a list the server's date, which tells its age only if it changes all the time.
func (p pacman) sources() []packageSource {
	var own, all []packageSource
	for _, path := range p.glob(pacmanLists) {
		name := strings.TrimSuffix(filepath.Base(path), ".db")
		s := packageSource{name: name, fetched: p.modified(strings.Replace(pacmanLists, "*", name, 1))}
		all = append(all, s)
		if name == "core" || name == "extra" {
			own = append(own, s)
		}
	}
	return pick(len(own) > 0, own, all)
}
