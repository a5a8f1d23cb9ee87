package inventory

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// dnf is the package manager of Fedora, Red Hat and their relatives.
type dnf struct{ machine }

// dnfCache matches the caches of dnf 4 ("dnf") and dnf 5 ("libdnf5").
const (
	dnfCache = "/var/cache/*dnf*"
	dnfLists = dnfCache + "/*/repodata/repomd.xml"
)

func (dnf) database() []string {
	return []string{"/var/lib/rpm/rpmdb.sqlite", "/var/lib/rpm/Packages*"}
}

func (dnf) lists() []string { return []string{dnfLists} }

func (d dnf) installed(ctx context.Context) (all []*fleetv1.InstalledPackage, err error) {
	err = d.run(ctx, lines(func(line []byte) {
		if name, version, ok := strings.Cut(string(line), " "); ok && name != "gpg-pubkey" {
			all = append(all, &fleetv1.InstalledPackage{Name: name, Version: version})
		}
	}), "rpm", "--query", "--all", "--queryformat", `%{NAME} %{EVR}\n`)
	if causeOf(err) == unsupported || err == nil && len(all) == 0 {
		return nil, lacking("the machine uses neither dpkg nor rpm")
	}
	return all, err
}

func (d dnf) pending(ctx context.Context) (*fleetv1.Updates, error) {
	all, err := d.installed(ctx)
	if err != nil {
		return nil, err
	}
	u := &fleetv1.Updates{ListsTime: d.modified(dnfLists)}
	if u.ListsTime == 0 {
		return nil, lacking("the machine has no package lists of dnf; dnf makecache fetches them")
	}
	// dnf insists on writing locks and logs beside its cache, which is read-only for
	// a service. It gets a scratch folder with links to the cache.
	scratch, err := os.MkdirTemp("", "warren-dnf-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	for _, path := range d.glob(dnfCache + "/*") {
		if ext := filepath.Ext(path); ext == ".pid" || ext == ".json" {
			continue
		}
		if err := os.Symlink(path, filepath.Join(scratch, filepath.Base(path))); err != nil && !errors.Is(err, os.ErrExist) {
			return nil, err
		}
	}
	available, err := d.upgrades(ctx, scratch, "--latest-limit=1")
	if err != nil {
		return nil, err
	}
	security, err := d.upgrades(ctx, scratch, "--security")
	if err != nil {
		return nil, err
	}
	installed := versions(packageList(all))
	for name, version := range available {
		u.Packages = append(u.Packages, &fleetv1.PendingUpdate{Name: name, Installed: installed[name], Available: version, Security: security[name] != ""})
	}
	return u, nil
}

// upgrades gives newer versions by package name.
func (d dnf) upgrades(ctx context.Context, scratch, filter string) (map[string]string, error) {
	args := []string{"--quiet", "--cacheonly"}
	for _, option := range []string{"cachedir", "system_cachedir", "logdir", "persistdir"} {
		args = append(args, "--setopt="+option+"="+scratch)
	}
	out := map[string]string{}
	return out, d.run(ctx, lines(func(line []byte) {
		if f := strings.Fields(string(line)); len(f) == 3 && f[0] == "upgrade" { // plug-ins print too
			out[f[1]] = f[2]
		}
	}), "dnf", append(args, "repoquery", "--upgrades", filter, "--queryformat", "upgrade %{name} %{evr}\n")...)
}
