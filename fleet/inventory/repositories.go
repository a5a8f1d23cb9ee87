package inventory

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// packageSource is a repository from which the machine is configured to fetch a package list.
type packageSource struct {
	name string
	// fetched is the time of the last successful fetch, in Unix milliseconds, or 0 if there was
	// none.
	fetched int64
	// security is true if the repository provides security updates, and marks them as such.
	security bool
}

// newUpdates returns an empty list of updates, dated by the source that was fetched longest ago. So
// a working source cannot hide a stale one. Sources that were never fetched are ignored.
func newUpdates(sources []packageSource) *fleetv1.Updates {
	u := &fleetv1.Updates{}
	for _, s := range sources {
		if s.fetched > 0 && (u.ListsTime == 0 || s.fetched < u.ListsTime) {
			u.ListsTime = s.fetched
			u.StalestSource = s.name
		}
	}
	return u
}

// markSecurityUnknown records that the count of security updates may be too low, and why.
func markSecurityUnknown(u *fleetv1.Updates, reason string) {
	u.SecurityUnknown, u.SecurityReason = true, reason
}

// addHeldSecurity records that a package's security update is held back, unless the package is
// among the pending security updates.
func addHeldSecurity(u *fleetv1.Updates, name string) {
	i, isListed := slices.BinarySearch(u.HeldSecurity, name)
	if !isListed && !slices.ContainsFunc(u.Packages, func(p *fleetv1.PendingUpdate) bool { return p.Name == name && p.Security }) {
		u.HeldSecurity = slices.Insert(u.HeldSecurity, i, sanitiseText(name))
	}
}

// markIfNeverFetched marks the count of security updates as unknown if s has never been fetched and
// no security update is pending. Otherwise a source without a list would look like a source without
// updates.
func markIfNeverFetched(u *fleetv1.Updates, s packageSource) {
	if s.fetched == 0 && !slices.ContainsFunc(u.Packages, (*fleetv1.PendingUpdate).GetSecurity) {
		markSecurityUnknown(u, "the list of "+s.name+" has never been fetched")
	}
}

// markUnclassified is for package managers that do not identify security updates. It marks their
// count as unknown if any update is pending.
func markUnclassified(u *fleetv1.Updates, manager string) {
	if len(u.Packages) > 0 {
		markSecurityUnknown(u, manager+" does not tell security updates apart")
	}
}

// Repositories returns the names of the enabled repositories of dnf or zypper. For other package
// managers it returns nil.
func (s Software) Repositories(ctx context.Context) ([]string, error) {
	if m, ok := s.manager.(interface {
		repositories(context.Context) ([]string, error)
	}); ok {
		return m.repositories(ctx)
	}
	return nil, nil
}

// readCachedRepository describes a repository from the folder in which dnf or zypper keeps its
// metadata. The newest file gives the time of the last fetch, because both programs touch a file
// even if the server has nothing new. dnf touches the primary file. zypper touches repomd.xml, or
// its counterpart in other types of repository.
func readCachedRepository(name, folder string) packageSource {
	s := packageSource{name: name}
	paths, _ := filepath.Glob(filepath.Join(folder, "repodata", "*"))
	for _, path := range append(paths, filepath.Join(folder, "cookie"), filepath.Join(folder, "content")) {
		if info, err := os.Stat(path); err == nil {
			s.fetched = max(s.fetched, info.ModTime().UnixMilli())
			s.security = s.security || strings.Contains(info.Name(), "updateinfo")
		}
	}
	return s
}

// newRPMUpdates is newUpdates for dnf and zypper. It uses only the repositories with advisories,
// because the others may be configured to be fetched seldom or never, like a release's base
// repository. If no repository has advisories, it uses all, and marks the count of security updates
// as unknown.
func newRPMUpdates(all []packageSource) *fleetv1.Updates {
	if withAdvisories := slices.DeleteFunc(slices.Clone(all), func(s packageSource) bool { return !s.security }); len(withAdvisories) > 0 {
		return newUpdates(withAdvisories)
	}
	u := newUpdates(all)
	markSecurityUnknown(u, "no repository has advisories (updateinfo)")
	return u
}
