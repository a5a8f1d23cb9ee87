package inventory

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// packageSource is a repository from which the machine is set to fetch a list.
type packageSource struct {
	name string
	// fetched is when that last succeeded, in Unix milliseconds; 0 is never.
	fetched int64
	// security tells that security updates come from it, and are marked as such.
	security bool
}

// updatesAsOf dates the lists by the stalest source that has one, so that a source which
// works hides no other.
func updatesAsOf(sources []packageSource) *fleetv1.Updates {
	u := &fleetv1.Updates{}
	for _, s := range sources {
		if s.fetched > 0 && (u.ListsTime == 0 || s.fetched < u.ListsTime) {
			u.ListsTime = s.fetched
			u.StalestSource = s.name
		}
	}
	return u
}

// doubt marks the count of security updates as one that may be too low.
func doubt(u *fleetv1.Updates, reason string) { u.SecurityUnknown, u.SecurityReason = true, reason }

// holdBack notes a package that has a security update, unless that is among the pending ones.
func holdBack(u *fleetv1.Updates, name string) {
	at, noted := slices.BinarySearch(u.HeldSecurity, name)
	if !noted && !slices.ContainsFunc(u.Packages, func(p *fleetv1.PendingUpdate) bool { return p.Name == name && p.Security }) {
		u.HeldSecurity = slices.Insert(u.HeldSecurity, at, tidyText(name))
	}
}

// doubtUnfetched keeps a source without a list from passing for one without updates.
func doubtUnfetched(u *fleetv1.Updates, s packageSource) {
	if s.fetched == 0 && !slices.ContainsFunc(u.Packages, (*fleetv1.PendingUpdate).GetSecurity) {
		doubt(u, "the list of "+s.name+" has never been fetched")
	}
}

// doubtUnclassified is for a package manager that marks no update as one for security.
func doubtUnclassified(u *fleetv1.Updates, manager string) {
	if len(u.Packages) > 0 {
		doubt(u, manager+" does not tell security updates apart")
	}
}

// Repositories names the enabled ones of dnf or zypper. Other package managers give none.
func (s Software) Repositories(ctx context.Context) ([]string, error) {
	if m, ok := s.manager.(interface {
		repositories(context.Context) ([]string, error)
	}); ok {
		return m.repositories(ctx)
	}
	return nil, nil
}

// cachedRepository reads the folder in which dnf or zypper keeps a repository's metadata.
// Where the server has nothing new, dnf touches the primary file and zypper repomd.xml,
// or the file that stands for it in a repository of another type.
func cachedRepository(name, folder string) packageSource {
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

// repositoryUpdates dates the lists of dnf or zypper by the repositories with advisories,
// where there are any. Others may be set to be fetched seldom or never, as a release's is.
func repositoryUpdates(all []packageSource) *fleetv1.Updates {
	if advised := slices.DeleteFunc(slices.Clone(all), func(s packageSource) bool { return !s.security }); len(advised) > 0 {
		return updatesAsOf(advised)
	}
	u := updatesAsOf(all)
	doubt(u, "no repository has advisories (updateinfo)")
	return u
}
