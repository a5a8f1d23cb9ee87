package inventory

import (
	"cmp"
	"context"
	"os"
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

// packageManager reads what is on the machine already. It never uses the network.
type packageManager interface {
	// database and lists are patterns of the files that change with what is
	// installed, and with what is available.
	database() []string
	lists() []string
	// installed may give a name more than once, in any order.
	installed(context.Context) ([]*fleetv1.InstalledPackage, error)
	// pending fills in Packages and ListsTime.
	pending(context.Context) (*fleetv1.Updates, error)
}

func (m machine) packageManager() packageManager {
	// Either may be installed as a mere tool, with an empty database.
	if info, err := os.Stat(m.path(dpkgStatus)); err == nil && info.Size() > 0 {
		return apt{m}
	}
	return dnf{m}
}

func packages(manager packageManager) reader {
	return func(ctx context.Context, _ request) (reading, error) {
		all, err := manager.installed(ctx)
		if err != nil {
			return reading{}, err
		}
		list := packageList(all)
		r := found(&fleetv1.Inventory{PackageCount: uint32(len(list.Packages))})
		r.packages = list
		return r, nil
	}
}

// packageList sorts packages and joins the versions of one name.
func packageList(all []*fleetv1.InstalledPackage) *fleetv1.PackageList {
	slices.SortFunc(all, func(a, b *fleetv1.InstalledPackage) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Version, b.Version))
	})
	out := all[:0]
	for _, p := range all {
		if n := len(out) - 1; n < 0 || out[n].Name != p.Name {
			out = append(out, p)
		} else if out[n].Version != p.Version {
			out[n].Version += ", " + p.Version
		}
	}
	return &fleetv1.PackageList{Packages: out}
}

func versions(list *fleetv1.PackageList) map[string]string {
	out := make(map[string]string, len(list.GetPackages()))
	for _, p := range list.GetPackages() {
		out[p.GetName()] = p.GetVersion()
	}
	return out
}

// maxUpdates bounds those that are listed. All are counted.
const maxUpdates = 500

func updates(manager packageManager) reader {
	return func(ctx context.Context, _ request) (reading, error) {
		u, err := manager.pending(ctx)
		if err != nil {
			return reading{}, err
		}
		slices.SortFunc(u.Packages, func(a, b *fleetv1.PendingUpdate) int {
			return cmp.Or(pick(b.Security, 1, 0)-pick(a.Security, 1, 0), cmp.Compare(a.Name, b.Name))
		})
		for _, p := range u.Packages {
			u.Pending++
			if p.Security {
				u.Security++
			}
		}
		u.Packages = slices.Clone(u.Packages[:min(len(u.Packages), maxUpdates)])
		r := found(&fleetv1.Inventory{Updates: u})
		r.Gauges = []gauge{count(series.UpdatesPending, int(u.Pending)), count(series.UpdatesSecurityPending, int(u.Security))}
		return r, nil
	}
}
