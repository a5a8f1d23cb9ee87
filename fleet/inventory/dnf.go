package inventory

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/exitcode"
)

// dnf is the package manager of Fedora, Red Hat and their relatives.
type dnf struct{ rpm }

// dnfLists matches the lists in a cache.
const dnfLists = "/*/repodata/*"

// dnfLocks is the list of dnf 4's plug-in versionlock.
const dnfLocks = "/etc/dnf/plugins/versionlock.list"

func (dnf) name() string { return "dnf" }

// caches returns the cache folders of dnf 4 and dnf 5, and one that is configured. dnf5daemon has
// another, which dnf neither reads nor refreshes.
func (d dnf) caches() []string {
	all := []string{"/var/cache/dnf", "/var/cache/libdnf5"}
	for _, key := range []string{"cachedir", "system_cachedir"} {
		if folder := setting(d.text("/etc/dnf/dnf.conf"), key, "="); folder != "" {
			all = append(all, folder)
		}
	}
	return all
}

func (d dnf) lists() []string {
	all := []string{"/etc/yum.repos.d/*", "/etc/dnf/versionlock.toml", dnfLocks}
	for _, cache := range d.caches() {
		all = append(all, cache+dnfLists)
	}
	return all
}

func (d dnf) pending(ctx context.Context) (*fleetv1.Updates, error) {
	all, err := d.installed(ctx)
	if err != nil {
		return nil, err
	}
	// An upgrade from dnf 4 to dnf 5 leaves the old cache behind.
	cache := slices.MaxFunc(d.caches(), func(a, b string) int { return cmp.Compare(d.modified(a+dnfLists), d.modified(b+dnfLists)) })
	if d.modified(cache+dnfLists) == 0 {
		return nil, lacking("the machine has no package lists of dnf; dnf makecache fetches them")
	}
	// dnf insists on writing locks and logs beside its cache, which is read-only for
	// a service. It gets a scratch folder with links to the cache.
	scratch, err := os.MkdirTemp("", "warren-dnf-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	for _, path := range d.glob(cache + "/*") {
		if ext := filepath.Ext(path); ext == ".pid" || ext == ".json" {
			continue
		}
		if err := os.Symlink(path, filepath.Join(scratch, filepath.Base(path))); err != nil {
			return nil, err
		}
	}
	sources, err := d.sources(ctx, scratch, cache)
	if err != nil {
		return nil, err
	}
	u := repositoryUpdates(sources)
	if u.ListsTime == 0 {
		return nil, lacking("no enabled repository of dnf has a package list; dnf makecache fetches them")
	}
	available, err := d.upgrades(ctx, scratch)
	var security, unlocked map[string]dnfUpgrade
	if err == nil && len(available) > 0 && !u.SecurityUnknown {
		security, err = d.upgrades(ctx, scratch, "--security")
	}
	if err == nil && !u.SecurityUnknown && d.text(dnfLocks) != "" {
		unlocked, err = d.upgrades(ctx, scratch, "--security", "--disableplugin=versionlock")
	}
	if err == nil && !u.SecurityUnknown {
		err = d.doubtUnadvised(ctx, scratch, u, sources, available)
	}
	if err != nil {
		return nil, err
	}
	installed := versions(packageList(all))
	var urgency map[string]string
	if len(security) > 0 {
		urgency = d.urgencies(ctx, scratch)
	}
	for name, upgrade := range available {
		if installed[name] == "" {
			continue // a plug-in has printed it
		}
		u.Packages = append(u.Packages, &fleetv1.PendingUpdate{
			Name: name, Installed: installed[name], Available: upgrade.version, Security: security[name].version != "", Urgency: urgency[name],
		})
	}
	for name := range unlocked {
		if installed[name] != "" {
			holdBack(u, name)
		}
	}
	for _, s := range sources {
		doubtUnfetched(u, s)
	}
	return u, nil
}

func (d dnf) repositories(ctx context.Context) ([]string, error) { return d.enabled(ctx) }

// enabled reads the table of repositories, which begins with "repo id".
func (d dnf) enabled(ctx context.Context, options ...string) (ids []string, err error) {
	var inTable bool
	err = d.run(ctx, lines(func(line []byte) {
		if id, _, _ := strings.Cut(string(line), " "); inTable && id != "" {
			ids = append(ids, id)
		}
		inTable = inTable || strings.HasPrefix(string(line), "repo id")
	}), "dnf", append(options, "--quiet", "--cacheonly", "repolist")...)
	return ids, err
}

// sources finds each repository in a folder "ID-HASH". Those of its earlier addresses
// stay behind.
func (d dnf) sources(ctx context.Context, scratch, cache string) ([]packageSource, error) {
	ids, err := d.enabled(ctx, dnfOptions(scratch)...)
	all := make([]packageSource, len(ids))
	for i, id := range ids {
		all[i].name = id
		for _, folder := range d.glob(cache + "/" + id + "-" + strings.Repeat("[0-9a-f]", 16)) {
			if s := cachedRepository(id, folder); s.fetched > all[i].fetched {
				all[i] = s
			}
		}
	}
	return all, err
}

// doubtUnadvised finds out whether only an added repository has advisories, as EPEL does on CentOS
// Stream. A repository belongs to the system if it has the core packages or, when none has them, if
// updates wait in it.
func (d dnf) doubtUnadvised(ctx context.Context, scratch string, u *fleetv1.Updates, sources []packageSource, available map[string]dnfUpgrade) error {
	if !slices.ContainsFunc(sources, func(s packageSource) bool { return !s.security }) {
		return nil
	}
	var system []string
	err := d.query(ctx, scratch, func(f []string) {
		if len(f) == 2 && f[0] == "core" && f[1] != "@System" {
			system = append(system, f[1])
		}
	}, "repoquery", "--queryformat", "core %{repoid}\n", "glibc", "kernel", "systemd", "rpm", "openssl", "curl", "tzdata")
	if len(system) == 0 {
		for _, upgrade := range available {
			system = append(system, upgrade.repository)
		}
	}
	if len(system) > 0 && !slices.ContainsFunc(sources, func(s packageSource) bool { return s.security && slices.Contains(system, s.name) }) {
		doubt(u, "the repository "+slices.Min(system)+" has no advisories (updateinfo)")
	}
	return err
}

type dnfUpgrade struct{ version, repository string }

// upgrades are by package name. Unlike repoquery, check-update heeds versionlock and the
// priorities of repositories, as an upgrade does. It exits with 100 if it has printed any:
//
//	nginx.x86_64   1:1.24-1.el9   appstream
func (d dnf) upgrades(ctx context.Context, scratch string, filter ...string) (map[string]dnfUpgrade, error) {
	out := map[string]dnfUpgrade{}
	var row []string
	var ended bool
	err := d.query(ctx, scratch, func(f []string) {
		ended = ended || len(f) > 0 && f[0] == "Obsoleting"
		if len(row)+len(f) > 3 || len(row) > 0 && !strings.Contains(row[0], ".") {
			row = nil // it was no row that a long name had wrapped
		}
		if row = append(row, f...); len(row) != 3 || ended {
			return
		}
		if dot := strings.LastIndex(row[0], "."); dot > 0 && row[0][dot:] != ".src" {
			out[row[0][:dot]] = dnfUpgrade{row[1], row[2]}
		}
	}, append([]string{"check-update"}, filter...)...)
	return out, pick(exitcode.Of(err) == 100, nil, err)
}

// urgencies are by package name, as far as dnf tells them. In dnf 4 and in dnf 5:
//
//	RHSA-1 Important/Sec. nginx-1:1.24-1.el9.x86_64
//	FEDORA-1 security Important nginx-1:1.24-1.fc41.x86_64 2025-01-01 01:00:00
func (d dnf) urgencies(ctx context.Context, scratch string) map[string]string {
	out := map[string]string{}
	_ = d.query(ctx, scratch, func(f []string) { // the updates are known without it
		for i := 2; i < len(f); i++ {
			name, _, _ := splitRelease(f[i])
			if urgency := moreUrgent(out[name], strings.TrimSuffix(f[i-1], "/Sec.")); urgency != "" {
				out[name] = urgency
			}
		}
	}, "updateinfo", "list", "--security")
	return out
}

func (d dnf) query(ctx context.Context, scratch string, each func(fields []string), command ...string) error {
	// A repository without a list must not hide the updates of the others.
	args := append(dnfOptions(scratch), "--quiet", "--cacheonly", "--setopt=*.skip_if_unavailable=True")
	return d.run(ctx, lines(func(line []byte) { each(strings.Fields(string(line))) }), "dnf", append(args, command...)...)
}

func dnfOptions(scratch string) (args []string) {
	for _, option := range []string{"cachedir", "system_cachedir", "logdir", "persistdir"} {
		args = append(args, "--setopt="+option+"="+scratch)
	}
	return args
}
