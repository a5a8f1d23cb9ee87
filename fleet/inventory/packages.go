package inventory

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/posture"
	"warren/fleet/series"
)

// packageManager reads what is on the machine already. It never uses the network.
type packageManager interface {
	name() string
	// database and lists are patterns of the files that change with what is
	// installed, and with what is available.
	database() []string
	lists() []string
	// installed may give a name more than once, in any order.
	installed(context.Context) ([]*fleetv1.InstalledPackage, error)
	// pending fills in all but the counts of updates.
	pending(context.Context) (*fleetv1.Updates, error)
}

// sourceReader is a packageManager whose packages name their sources, as comparing them with advisories needs.
type sourceReader interface {
	// completeList adds the running kernel, and what else only the inventory needs.
	completeList(context.Context, *fleetv1.PackageList)
}

func (m machine) packageManager() packageManager {
	// Each may be installed as a mere tool, with an empty database.
	filled := func(name string) bool {
		info, err := os.Stat(m.path(name))
		return err == nil && info.Size() > 0
	}
	switch release := m.osRelease(); {
	case filled(dpkgStatus):
		return apt{m}
	case filled(apkInstalled):
		return apk{m}
	case len(m.glob(pacmanLocal+"/*-*")) > 0:
		return pacman{m}
	case strings.Contains(setting(release, "ID", "=")+setting(release, "ID_LIKE", "="), "suse"):
		return zypper{rpm{m}}
	}
	return dnf{rpm{m}}
}

// Software reads a machine's packages on demand, as its inventory has them.
type Software struct {
	machine machine
	manager packageManager
}

// Software finds the machine's package manager.
func (h Host) Software() Software { return Software{h.machine(), h.machine().packageManager()} }

// Manager is "apt", "dnf", "zypper", "apk" or "pacman".
func (s Software) Manager() string { return s.manager.name() }

// Installed gives versions by name, both as in fleetv1.InstalledPackage.
func (s Software) Installed(ctx context.Context) (map[string]string, error) {
	all, err := s.manager.installed(ctx)
	return versions(packageList(all)), err
}

// Updates reads the package lists that the machine has. It lists all updates, by name,
// and does not count them.
func (s Software) Updates(ctx context.Context) (*fleetv1.Updates, error) {
	u, err := s.manager.pending(ctx)
	slices.SortFunc(u.GetPackages(), func(a, b *fleetv1.PendingUpdate) int { return cmp.Compare(a.Name, b.Name) })
	return u, err
}

// Pending gives only the list of Updates.
func (s Software) Pending(ctx context.Context) ([]*fleetv1.PendingUpdate, error) {
	u, err := s.Updates(ctx)
	return u.GetPackages(), err
}

// RebootRequired reports whether something installed waits for a reboot.
func (s Software) RebootRequired() bool { return s.machine.platform().needsReboot() }

// Urgency ranks the words of fleetv1.PendingUpdate, from 0 for none to 4.
func Urgency(word string) int {
	return slices.Index([]string{"low", "medium", "high", "critical"}, word) + 1
}

// moreUrgent is the higher of an urgency and an advisory's severity.
func moreUrgent(urgency, severity string) string {
	other := map[string]string{"low": "low", "moderate": "medium", "important": "high", "critical": "critical"}[strings.ToLower(severity)]
	return pick(Urgency(other) > Urgency(urgency), other, urgency)
}

// splitRelease cuts "name-version-release" behind the name.
func splitRelease(s string) (name, version string, ok bool) {
	i := strings.LastIndex(s[:max(0, strings.LastIndex(s, "-"))], "-")
	if i <= 0 {
		return "", "", false
	}
	return s[:i], s[i+1:], true
}

func packages(manager packageManager) reader {
	return func(ctx context.Context, _ request) (reading, error) {
		all, err := manager.installed(ctx)
		if err != nil {
			return reading{}, err
		}

		r := packagesReading(all)
		if sources, ok := manager.(sourceReader); ok {
			sources.completeList(ctx, r.packages)
			r.packages.HasSources = true
		}
		return r, nil
	}
}

func packagesReading(all []*fleetv1.InstalledPackage) reading {
	list := packageList(all)
	r := found(&fleetv1.Inventory{PackageCount: uint32(len(list.Packages))})
	r.packages = list
	return r
}

// packageList sorts packages and joins the versions of one name.
func packageList(all []*fleetv1.InstalledPackage) *fleetv1.PackageList {
	slices.SortFunc(all, func(a, b *fleetv1.InstalledPackage) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Version, b.Version), cmp.Compare(a.Bundle, b.Bundle))
	})
	out := all[:0]
	for _, p := range all {
		if n := len(out) - 1; n < 0 || out[n].Name != p.Name {
			out = append(out, p)
		} else if out[n].Version != p.Version {
			out[n].Version += ", " + p.Version
		}
		joined := out[len(out)-1]
		joined.Bundle = cmp.Or(joined.Bundle, p.Bundle)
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
	return func(ctx context.Context, req request) (reading, error) {
		u, err := manager.pending(ctx)
		if err != nil {
			return reading{}, err
		}
		if old := posture.OldLists(u, req.now); old != "" && !slices.ContainsFunc(u.Packages, (*fleetv1.PendingUpdate).GetSecurity) {
			doubt(u, old)
		}
		return updatesReading(u), nil
	}
}

func updatesReading(u *fleetv1.Updates) reading {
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
	r.Gauges = []gauge{count(series.UpdatesPending, int(u.Pending))}
	if waiting := int(u.Security) + len(u.HeldSecurity); !u.SecurityUnknown || waiting > 0 {
		r.Gauges = append(r.Gauges, count(series.UpdatesSecurityPending, waiting))
	}
	return r
}
