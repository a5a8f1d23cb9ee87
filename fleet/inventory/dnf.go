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

// dnfLists is the pattern of the package lists within a cache folder.
const dnfLists = "/*/repodata/*"

// dnfLocks is the file in which dnf 4's versionlock plug-in lists the locked packages.
const dnfLocks = "/etc/dnf/plugins/versionlock.list"

func (dnf) name() string { return "dnf" }

// cacheFolders returns the cache folders of dnf 4 and dnf 5, and any that dnf.conf names. It leaves
// out dnf5daemon's cache, which dnf neither reads nor refreshes.
func (d dnf) cacheFolders() []string {
	all := []string{"/var/cache/dnf", "/var/cache/libdnf5"}
	for _, key := range []string{"cachedir", "system_cachedir"} {
		if folder := findSetting(d.readText("/etc/dnf/dnf.conf"), key, "="); folder != "" {
			all = append(all, folder)
		}
	}
	return all
}

func (d dnf) packageListFiles() []string {
	all := []string{"/etc/yum.repos.d/*", "/etc/dnf/versionlock.toml", dnfLocks}
	for _, cache := range d.cacheFolders() {
		all = append(all, cache+dnfLists)
	}
	return all
}

func (d dnf) pendingUpdates(ctx context.Context) (*fleetv1.Updates, error) {
	packages, err := d.installedPackages(ctx)
	if err != nil {
		return nil, err
	}

	// Use the cache with the newest lists, because an upgrade from dnf 4 to dnf 5 leaves the old
	// cache behind.
	cache := slices.MaxFunc(d.cacheFolders(), func(a, b string) int { return cmp.Compare(d.newestModTime(a+dnfLists), d.newestModTime(b+dnfLists)) })
	if d.newestModTime(cache+dnfLists) == 0 {
		return nil, unsupportedErrorf("the machine has no package lists of dnf; dnf makecache fetches them")
	}

	// dnf insists on writing locks and logs beside its cache, which is read-only for the service.
	// So dnf gets a scratch folder with links to the cache's contents.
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

	sources, err := d.cachedSources(ctx, scratch, cache)
	if err != nil {
		return nil, err
	}
	u := newRPMUpdates(sources)
	if u.ListsTime == 0 {
		return nil, unsupportedErrorf("no enabled repository of dnf has a package list; dnf makecache fetches them")
	}

	// Ask for all upgrades, for the security upgrades, and for the security upgrades that there
	// would be without version locks.
	available, err := d.listUpgrades(ctx, scratch)
	var security, securityIgnoringLocks map[string]dnfUpgrade
	if err == nil && len(available) > 0 && !u.SecurityUnknown {
		security, err = d.listUpgrades(ctx, scratch, "--security")
	}
	if err == nil && !u.SecurityUnknown && d.readText(dnfLocks) != "" {
		securityIgnoringLocks, err = d.listUpgrades(ctx, scratch, "--security", "--disableplugin=versionlock")
	}
	if err == nil && !u.SecurityUnknown {
		err = d.checkSystemAdvisories(ctx, scratch, u, sources, available)
	}
	if err != nil {
		return nil, err
	}

	installed := versionsByName(newPackageList(packages))
	var urgencies map[string]string
	if len(security) > 0 {
		urgencies = d.listUrgencies(ctx, scratch)
	}
	for name, upgrade := range available {
		if installed[name] == "" {
			continue // not a package, but a line from a plug-in
		}
		u.Packages = append(u.Packages, &fleetv1.PendingUpdate{
			Name: name, Installed: installed[name], Available: upgrade.version, Security: security[name].version != "", Urgency: urgencies[name],
		})
	}

	// addHeldSecurity records the security updates that only a version lock keeps back.
	for name := range securityIgnoringLocks {
		if installed[name] != "" {
			addHeldSecurity(u, name)
		}
	}
	for _, s := range sources {
		markIfNeverFetched(u, s)
	}
	return u, nil
}

func (d dnf) repositories(ctx context.Context) ([]string, error) { return d.enabledRepositories(ctx) }

// enabledRepositories returns the IDs from the table of "dnf repolist", whose heading begins with
// "repo id".
func (d dnf) enabledRepositories(ctx context.Context, options ...string) (ids []string, err error) {
	var inTable bool
	err = d.runProgram(ctx, lineParser(func(line []byte) {
		if id, _, _ := strings.Cut(string(line), " "); inTable && id != "" {
			ids = append(ids, id)
		}
		inTable = inTable || strings.HasPrefix(string(line), "repo id")
	}), "dnf", append(options, "--quiet", "--cacheonly", "repolist")...)
	return ids, err
}

// cachedSources describes each enabled repository from its folder "ID-HASH" in the cache. It uses
// the newest such folder, because the folders of a repository's earlier addresses stay behind.
func (d dnf) cachedSources(ctx context.Context, scratch, cache string) ([]packageSource, error) {
	ids, err := d.enabledRepositories(ctx, dnfScratchOptions(scratch)...)
	all := make([]packageSource, len(ids))
	for i, id := range ids {
		all[i].name = id
		for _, folder := range d.glob(cache + "/" + id + "-" + strings.Repeat("[0-9a-f]", 16)) {
			if s := readCachedRepository(id, folder); s.fetched > all[i].fetched {
				all[i] = s
			}
		}
	}
	return all, err
}

// checkSystemAdvisories marks the count of security updates as unknown if none of the system's own
// repositories has advisories. That happens on CentOS Stream, where only the added EPEL has them. A
// repository belongs to the system if it offers one of the core packages. If none does, the
// repositories with pending updates count as the system's.
func (d dnf) checkSystemAdvisories(ctx context.Context, scratch string, u *fleetv1.Updates, sources []packageSource, available map[string]dnfUpgrade) error {
	// If every repository has advisories, so do the system's own.
	if !slices.ContainsFunc(sources, func(s packageSource) bool { return !s.security }) {
		return nil
	}

	var systemRepos []string
	err := d.runDnf(ctx, scratch, func(fields []string) {
		if len(fields) == 2 && fields[0] == "core" && fields[1] != "@System" {
			systemRepos = append(systemRepos, fields[1])
		}
	}, "repoquery", "--queryformat", "core %{repoid}\n", "glibc", "kernel", "systemd", "rpm", "openssl", "curl", "tzdata")
	if len(systemRepos) == 0 {
		for _, upgrade := range available {
			systemRepos = append(systemRepos, upgrade.repository)
		}
	}

	if len(systemRepos) > 0 && !slices.ContainsFunc(sources, func(s packageSource) bool { return s.security && slices.Contains(systemRepos, s.name) }) {
		markSecurityUnknown(u, "the repository "+slices.Min(systemRepos)+" has no advisories (updateinfo)")
	}
	return err
}

type dnfUpgrade struct{ version, repository string }

// listUpgrades returns the available upgrades by package name. It runs check-update because, unlike
// repoquery, that command heeds versionlock and the priorities of repositories, as an upgrade does.
// check-update exits with 100 if there are upgrades, and prints a row for each:
//
//	nginx.x86_64   1:1.24-1.el9   appstream
func (d dnf) listUpgrades(ctx context.Context, scratch string, filter ...string) (map[string]dnfUpgrade, error) {
	upgrades := map[string]dnfUpgrade{}
	var row []string
	var tableEnded bool
	err := d.runDnf(ctx, scratch, func(fields []string) {
		tableEnded = tableEnded || len(fields) > 0 && fields[0] == "Obsoleting"

		// A long name wraps a row over two lines, so row collects fields until it has three.
		if len(row)+len(fields) > 3 || len(row) > 0 && !strings.Contains(row[0], ".") {
			row = nil // the collected fields were not the start of a wrapped row
		}
		if row = append(row, fields...); len(row) != 3 || tableEnded {
			return
		}
		if dot := strings.LastIndex(row[0], "."); dot > 0 && row[0][dot:] != ".src" {
			upgrades[row[0][:dot]] = dnfUpgrade{row[1], row[2]}
		}
	}, append([]string{"check-update"}, filter...)...)
	return upgrades, ifElse(exitcode.Of(err) == 100, nil, err)
}

// listUrgencies returns the urgency of security updates by package name, where dnf shows one. The
// rows of dnf 4 and of dnf 5 look like this:
//
//	RHSA-1 Important/Sec. nginx-1:1.24-1.el9.x86_64
//	FEDORA-1 security Important nginx-1:1.24-1.fc41.x86_64 2025-01-01 01:00:00
func (d dnf) listUrgencies(ctx context.Context, scratch string) map[string]string {
	urgencies := map[string]string{}
	_ = d.runDnf(ctx, scratch, func(fields []string) { // the updates are useful even without urgencies
		for i := 2; i < len(fields); i++ {
			name, _, _ := splitNameVersion(fields[i])
			if urgency := maxUrgency(urgencies[name], strings.TrimSuffix(fields[i-1], "/Sec.")); urgency != "" {
				urgencies[name] = urgency
			}
		}
	}, "updateinfo", "list", "--security")
	return urgencies
}

// runDnf runs a dnf command without using the network, and calls onLine with the words of each line
// of output.
func (d dnf) runDnf(ctx context.Context, scratch string, onLine func(fields []string), command ...string) error {
	// A repository without a list must not hide the updates of the others.
	args := append(dnfScratchOptions(scratch), "--quiet", "--cacheonly", "--setopt=*.skip_if_unavailable=True")
	return d.runProgram(ctx, lineParser(func(line []byte) { onLine(strings.Fields(string(line))) }), "dnf", append(args, command...)...)
}

// dnfScratchOptions returns the options that keep dnf's cache, logs and state in the scratch
// folder.
func dnfScratchOptions(scratch string) (args []string) {
	for _, option := range []string{"cachedir", "system_cachedir", "logdir", "persistdir"} {
		args = append(args, "--setopt="+option+"="+scratch)
	}
	return args
}
