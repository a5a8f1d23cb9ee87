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

// packageManager reads the installed packages, and the package lists that the machine has already
// fetched. It never uses the network.
type packageManager interface {
	name() string
	// databaseFiles returns the patterns of the files that change when the installed packages do.
	databaseFiles() []string
	// packageListFiles returns the patterns of the files that change when the available packages
	// do.
	packageListFiles() []string
	// installedPackages returns the packages in any order. A name may occur more than once.
	installedPackages(context.Context) ([]*fleetv1.InstalledPackage, error)
	// pendingUpdates returns the available updates. It leaves the counts Pending and Security
	// unset.
	pendingUpdates(context.Context) (*fleetv1.Updates, error)
}

// listCompleter is implemented by the package managers that know each package's source package,
// which is needed to match packages with advisories.
type listCompleter interface {
	// completeList adds the running kernel, and other details that only the inventory needs.
	completeList(context.Context, *fleetv1.PackageList)
}

// detectPackageManager returns the machine's package manager, and dnf if it recognises no other.
func (m machine) detectPackageManager() packageManager {
	// A package manager may be installed merely as a tool. Its database is then empty.
	isNonEmpty := func(name string) bool {
		info, err := os.Stat(m.fullPath(name))
		return err == nil && info.Size() > 0
	}

	switch release := m.osRelease(); {
	case isNonEmpty(dpkgStatus):
		return apt{m}
	case isNonEmpty(apkInstalled):
		return apk{m}
	case len(m.glob(pacmanLocal+"/*-*")) > 0:
		return pacman{m}
	case strings.Contains(findSetting(release, "ID", "=")+findSetting(release, "ID_LIKE", "="), "suse"):
		return zypper{rpm{m}}
	}
	return dnf{rpm{m}}
}

// Software reads a machine's packages on demand, in the same way as the inventory does.
type Software struct {
	machine machine
	manager packageManager
}

// Software detects the machine's package manager, and returns a reader for its packages.
func (h Host) Software() Software {
	return Software{h.asMachine(), h.asMachine().detectPackageManager()}
}

// Manager returns "apt", "dnf", "zypper", "apk" or "pacman".
func (s Software) Manager() string { return s.manager.name() }

// Installed maps the name of each installed package to its version. Both are as in
// fleetv1.InstalledPackage.
func (s Software) Installed(ctx context.Context) (map[string]string, error) {
	all, err := s.manager.installedPackages(ctx)
	return versionsByName(newPackageList(all)), err
}

// Updates returns all pending updates, sorted by name, according to the package lists that the
// machine already has. It leaves the counts Pending and Security unset.
func (s Software) Updates(ctx context.Context) (*fleetv1.Updates, error) {
	u, err := s.manager.pendingUpdates(ctx)
	slices.SortFunc(u.GetPackages(), func(a, b *fleetv1.PendingUpdate) int { return cmp.Compare(a.Name, b.Name) })
	return u, err
}

// Pending is like Updates, but returns only the list of packages.
func (s Software) Pending(ctx context.Context) ([]*fleetv1.PendingUpdate, error) {
	u, err := s.Updates(ctx)
	return u.GetPackages(), err
}

// RebootRequired reports whether an installed update is waiting for a reboot.
func (s Software) RebootRequired() bool { return s.machine.detectPlatform().needsReboot() }

// UrgencyRank converts the urgency of a fleetv1.PendingUpdate to a number, from 0 for none to 4 for
// "critical".
func UrgencyRank(urgency string) int {
	return slices.Index([]string{"low", "medium", "high", "critical"}, urgency) + 1
}

// maxUrgency converts an advisory's severity to an urgency, and returns the higher of that and the
// given urgency.
func maxUrgency(urgency, severity string) string {
	fromSeverity := map[string]string{"low": "low", "moderate": "medium", "important": "high", "critical": "critical"}[strings.ToLower(severity)]
	return ifElse(UrgencyRank(fromSeverity) > UrgencyRank(urgency), fromSeverity, urgency)
}

// splitNameVersion splits "name-version-release" into "name" and "version-release".
func splitNameVersion(s string) (name, version string, ok bool) {
	i := strings.LastIndex(s[:max(0, strings.LastIndex(s, "-"))], "-")
	if i <= 0 {
		return "", "", false
	}
	return s[:i], s[i+1:], true
}

func packagesReader(manager packageManager) readFunc {
	return func(ctx context.Context, _ readRequest) (reading, error) {
		all, err := manager.installedPackages(ctx)
		if err != nil {
			return reading{}, err
		}

		r := packagesReading(all)
		if completer, ok := manager.(listCompleter); ok {
			completer.completeList(ctx, r.packages)
			r.packages.HasSources = true
		}
		return r, nil
	}
}

func packagesReading(all []*fleetv1.InstalledPackage) reading {
	list := newPackageList(all)
	r := newReading(&fleetv1.Inventory{PackageCount: uint32(len(list.Packages))})
	r.packages = list
	return r
}

// newPackageList sorts the packages, and merges those of the same name into one entry that lists
// their versions. It reuses the given slice.
func newPackageList(all []*fleetv1.InstalledPackage) *fleetv1.PackageList {
	slices.SortFunc(all, func(a, b *fleetv1.InstalledPackage) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Version, b.Version), cmp.Compare(a.Bundle, b.Bundle))
	})

	merged := all[:0]
	for _, p := range all {
		if last := len(merged) - 1; last < 0 || merged[last].Name != p.Name {
			merged = append(merged, p)
		} else if merged[last].Version != p.Version {
			merged[last].Version += ", " + p.Version
		}
		joined := merged[len(merged)-1]
		joined.Bundle = cmp.Or(joined.Bundle, p.Bundle)
	}
	return &fleetv1.PackageList{Packages: merged}
}

func versionsByName(list *fleetv1.PackageList) map[string]string {
	out := make(map[string]string, len(list.GetPackages()))
	for _, p := range list.GetPackages() {
		out[p.GetName()] = p.GetVersion()
	}
	return out
}

// maxUpdates bounds the updates that are listed. The counts include all updates.
const maxUpdates = 500

// updatesReader returns the reader of the section "updates". If the package lists are old and show
// no security update, the count of security updates is marked as unknown.
func updatesReader(manager packageManager) readFunc {
	return func(ctx context.Context, req readRequest) (reading, error) {
		u, err := manager.pendingUpdates(ctx)
		if err != nil {
			return reading{}, err
		}
		if reason := posture.StaleListsReason(u, req.now); reason != "" && !slices.ContainsFunc(u.Packages, (*fleetv1.PendingUpdate).GetSecurity) {
			markSecurityUnknown(u, reason)
		}
		return updatesReading(u), nil
	}
}

// updatesReading counts the updates in u, sorts the security updates to the front, and cuts the
// list to maxUpdates.
func updatesReading(u *fleetv1.Updates) reading {
	slices.SortFunc(u.Packages, func(a, b *fleetv1.PendingUpdate) int {
		return cmp.Or(ifElse(b.Security, 1, 0)-ifElse(a.Security, 1, 0), cmp.Compare(a.Name, b.Name))
	})
	for _, p := range u.Packages {
		u.Pending++
		if p.Security {
			u.Security++
		}
	}
	u.Packages = slices.Clone(u.Packages[:min(len(u.Packages), maxUpdates)])

	r := newReading(&fleetv1.Inventory{Updates: u})
	r.Gauges = []gauge{countGauge(series.UpdatesPending, int(u.Pending))}
	// Leave out the security gauge if it would be a zero that may be wrong.
	if waiting := int(u.Security) + len(u.HeldSecurity); !u.SecurityUnknown || waiting > 0 {
		r.Gauges = append(r.Gauges, countGauge(series.UpdatesSecurityPending, waiting))
	}
	return r
}
