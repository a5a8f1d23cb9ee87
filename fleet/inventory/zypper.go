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

func (zypper) packageListFiles() []string {
	return []string{zypperCache + "*/repodata/repomd.xml", "/etc/zypp/repos.d/*", "/etc/zypp/locks"}
}

func (z zypper) pendingUpdates(ctx context.Context) (*fleetv1.Updates, error) {
	aliases, err := z.repositories(ctx)
	if err != nil {
		return nil, err
	}

	// Ask only about the repositories that have a cached list. For any other, zypper would try to
	// fetch the list, and exit with 106.
	var sources []packageSource
	var repoOptions []string
	for _, alias := range aliases {
		s := readCachedRepository(alias, z.fullPath(zypperCache+strings.ReplaceAll(alias, "/", "_")))
		sources = append(sources, s)
		if s.fetched > 0 {
			repoOptions = append(repoOptions, "--repo="+alias)
		}
	}
	if len(repoOptions) == 0 {
		return nil, unsupportedErrorf("the machine has no package lists; zypper refresh fetches them")
	}

	u := newRPMUpdates(sources)
	if id := findSetting(z.osRelease(), "ID", "=") + findSetting(z.osRelease(), "ID_LIKE", "="); strings.Contains(id, "tumbleweed") || strings.Contains(id, "slowroll") {
		markSecurityUnknown(u, "a rolling release has no security patches")
	}

	packages, err := z.listUpdates(ctx, "list-updates", repoOptions)
	var allUpdates []zypperUpdate // includes those that a lock or a dependency keeps back
	if err == nil {
		allUpdates, err = z.listUpdates(ctx, "list-updates", append([]string{"--all"}, repoOptions...))
	}
	var urgencies map[string]string
	if err == nil && len(packages)+len(allUpdates) > 0 {
		urgencies, err = z.securityUrgencies(ctx, repoOptions)
	}

	for _, p := range packages {
		_, isSecurity := urgencies[p.Name]
		u.Packages = append(u.Packages, &fleetv1.PendingUpdate{Name: p.Name, Installed: p.Old, Available: p.New, Security: isSecurity, Urgency: urgencies[p.Name]})
	}
	// addHeldSecurity skips the pending security updates, so this records only those that are kept
	// back.
	for _, p := range allUpdates {
		if _, isSecurity := urgencies[p.Name]; isSecurity {
			addHeldSecurity(u, p.Name)
		}
	}
	for _, s := range sources {
		markIfNeverFetched(u, s)
	}
	return u, err
}

func (z zypper) repositories(ctx context.Context) (aliases []string, err error) {
	const exitNoRepositories = 6
	var stream struct {
		All []struct {
			Alias   string `xml:"alias,attr"`
			Enabled bool   `xml:"enabled,attr"`
		} `xml:"repo-list>repo"`
	}
	err = z.runZypper(ctx, func(r io.Reader) error { return xml.NewDecoder(r).Decode(&stream) }, "--xmlout", "repos")
	for _, repository := range stream.All {
		if repository.Enabled {
			aliases = append(aliases, repository.Alias)
		}
	}
	return aliases, ifElse(exitcode.Of(err) == exitNoRepositories, nil, err)
}

// zypperUpdate is a package update or a patch in zypper's XML output.
type zypperUpdate struct {
	Name     string `xml:"name,attr"`
	Old      string `xml:"edition-old,attr"`
	New      string `xml:"edition,attr"`
	Category string `xml:"category,attr"`
}

// listUpdates runs zypper's command list-updates or list-patches.
func (z zypper) listUpdates(ctx context.Context, command string, options []string) ([]zypperUpdate, error) {
	var stream struct {
		Now []zypperUpdate `xml:"update-status>update-list>update"`
		// Later has the updates that wait for an update of zypper itself.
		Later []zypperUpdate `xml:"update-status>blocked-update-list>update"`
	}
	err := z.runZypper(ctx, func(r io.Reader) error { return xml.NewDecoder(r).Decode(&stream) }, append([]string{"--xmlout", command}, options...)...)
	return append(stream.Now, stream.Later...), err
}

// securityUrgencies returns the urgency of each package that a needed security patch names. It
// parses these lines of "zypper info":
//
//	Severity    : important
//	Conflicts   : [2]
//	    nginx.x86_64 < 1.24-1
func (z zypper) securityUrgencies(ctx context.Context, repoOptions []string) (map[string]string, error) {
	patches, err := z.listUpdates(ctx, "list-patches", repoOptions)
	var names []string
	for _, p := range patches {
		if p.Category == "security" {
			names = append(names, p.Name)
		}
	}
	if err != nil || len(names) == 0 {
		return nil, err
	}

	urgencies := map[string]string{}
	severity := ""
	return urgencies, z.runZypper(ctx, lineParser(func(line []byte) {
		switch fields := strings.Fields(string(line)); {
		case len(fields) == 3 && fields[0] == "Severity":
			severity = fields[2]
		case len(fields) >= 3 && fields[len(fields)-2] == "<":
			name := fields[len(fields)-3]
			for _, name := range []string{name, name[:max(0, strings.LastIndex(name, "."))]} { // with and without an architecture
				urgencies[name] = maxUrgency(urgencies[name], severity)
			}
		}
	}), slices.Concat([]string{"info", "--type", "patch"}, repoOptions, []string{"--"}, names)...)
}

// runZypper runs zypper without refreshing its lists, and passes the output to parse.
func (z zypper) runZypper(ctx context.Context, parse func(io.Reader) error, args ...string) error {
	m := z.machine
	// As root, zypper takes its lock even to read, which would make an admin's own zypper command
	// fail.
	m.extraEnv = []string{"ZYPP_READONLY_HACK=1", "ZYPP_LOGFILE=/dev/null"}
	return m.runProgram(ctx, parse, "zypper", append([]string{"--non-interactive", "--no-refresh"}, args...)...)
}
