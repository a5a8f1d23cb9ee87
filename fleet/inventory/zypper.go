package inventory

import (
	"context"
	"encoding/xml"
	"io"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/exitcode"
)

// zypper is the package manager of SUSE.
type zypper struct{ rpm }

const zypperCache = "/var/cache/zypp/raw/"

func (zypper) name() string { return "zypper" }

func (zypper) lists() []string {
	return []string{zypperCache + "*/repodata/repomd.xml", "/etc/zypp/repos.d/*", "/etc/zypp/locks"}
}

func (z zypper) pending(ctx context.Context) (*fleetv1.Updates, error) {
	aliases, err := z.repositories(ctx)
	if err != nil {
		return nil, err
	}
	// Asked about a repository without a list, zypper tries to fetch it, and exits with 106.
	var sources []packageSource
	var cached []string
	for _, alias := range aliases {
		s := cachedRepository(alias, z.path(zypperCache+strings.ReplaceAll(alias, "/", "_")))
		sources = append(sources, s)
		if s.fetched > 0 {
			cached = append(cached, "--repo="+alias)
		}
	}
	if len(cached) == 0 {
		return nil, lacking("the machine has no package lists; zypper refresh fetches them")
	}
	u := repositoryUpdates(sources)
	if id := setting(z.osRelease(), "ID", "=") + setting(z.osRelease(), "ID_LIKE", "="); strings.Contains(id, "tumbleweed") || strings.Contains(id, "slowroll") {
		doubt(u, "a rolling release has no security patches")
	}
	packages, err := z.list(ctx, "list-updates", cached)
	var newer []zypperUpdate // with those that a lock or a dependency keeps back
	if err == nil {
		newer, err = z.list(ctx, "list-updates", append([]string{"--all"}, cached...))
	}
	var urgency map[string]string
	if err == nil && len(packages)+len(newer) > 0 {
		urgency, err = z.securityFixes(ctx, cached)
	}
	for _, p := range packages {
		_, security := urgency[p.Name]
		u.Packages = append(u.Packages, &fleetv1.PendingUpdate{Name: p.Name, Installed: p.Old, Available: p.New, Security: security, Urgency: urgency[p.Name]})
	}
	for _, p := range newer {
		if _, security := urgency[p.Name]; security {
			holdBack(u, p.Name)
		}
	}
	for _, s := range sources {
		doubtUnfetched(u, s)
	}
	return u, err
}

func (z zypper) repositories(ctx context.Context) (aliases []string, err error) {
	const noRepositories = 6
	var stream struct {
		All []struct {
			Alias   string `xml:"alias,attr"`
			Enabled bool   `xml:"enabled,attr"`
		} `xml:"repo-list>repo"`
	}
	err = z.query(ctx, func(r io.Reader) error { return xml.NewDecoder(r).Decode(&stream) }, "--xmlout", "repos")
	for _, repository := range stream.All {
		if repository.Enabled {
			aliases = append(aliases, repository.Alias)
		}
	}
	return aliases, pick(exitcode.Of(err) == noRepositories, nil, err)
}

// zypperUpdate is a package or a patch.
type zypperUpdate struct {
	Name     string `xml:"name,attr"`
	Old      string `xml:"edition-old,attr"`
	New      string `xml:"edition,attr"`
	Category string `xml:"category,attr"`
}

func (z zypper) list(ctx context.Context, command string, options []string) ([]zypperUpdate, error) {
	var stream struct {
		Now []zypperUpdate `xml:"update-status>update-list>update"`
		// These wait for an update of zypper itself.
		Later []zypperUpdate `xml:"update-status>blocked-update-list>update"`
	}
	err := z.query(ctx, func(r io.Reader) error { return xml.NewDecoder(r).Decode(&stream) }, append([]string{"--xmlout", command}, options...)...)
	return append(stream.Now, stream.Later...), err
}

// securityFixes returns the urgency of each package that a needed security patch names:
//
//	Severity    : important
//	Conflicts   : [2]
//	    nginx.x86_64 < 1.24-1
func (z zypper) securityFixes(ctx context.Context, repositories []string) (map[string]string, error) {
	patches, err := z.list(ctx, "list-patches", repositories)
	var names []string
	for _, p := range patches {
		if p.Category == "security" {
			names = append(names, p.Name)
		}
	}
	if err != nil || len(names) == 0 {
		return nil, err
	}
	out := map[string]string{}
	severity := ""
	return out, z.query(ctx, lines(func(line []byte) {
		switch f := strings.Fields(string(line)); {
		case len(f) == 3 && f[0] == "Severity":
			severity = f[2]
		case len(f) >= 3 && f[len(f)-2] == "<":
			name := f[len(f)-3]
			for _, name := range []string{name, name[:max(0, strings.LastIndex(name, "."))]} { // with and without an architecture
				out[name] = moreUrgent(out[name], severity)
			}
		}
	}), slices.Concat([]string{"info", "--type", "patch"}, repositories, []string{"--"}, names)...)
}

func (z zypper) query(ctx context.Context, parse func(io.Reader) error, args ...string) error {
	m := z.machine
	// As root, zypper takes its lock even to read, and would make an admin's zypper fail.
	m.env = []string{"ZYPP_READONLY_HACK=1", "ZYPP_LOGFILE=/dev/null"}
	return m.run(ctx, parse, "zypper", append([]string{"--non-interactive", "--no-refresh"}, args...)...)
}
