package inventory

import (
	"bytes"
	"context"
	"os"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// apk is the package manager of Alpine.
type apk struct{ machine }

const (
	apkInstalled = "/lib/apk/db/installed"
	apkWorld     = "/etc/apk/world"
	apkLists     = "/var/cache/apk/APKINDEX.*"
	// apkCacheLists matches the package lists on a machine that keeps a package cache.
	apkCacheLists = "/etc/apk/cache/APKINDEX.*"
)

func (apk) name() string { return "apk" }

func (apk) databaseFiles() []string { return []string{apkInstalled, apkWorld} }

func (apk) packageListFiles() []string { return []string{apkLists, apkCacheLists} }

// installedPackages reads apk's database, where "P:" starts a package's name and "V:" its version.
func (a apk) installedPackages(context.Context) (all []*fleetv1.InstalledPackage, err error) {
	err = a.parseFile(apkInstalled, lineParser(func(line []byte) {
		switch key, value, _ := bytes.Cut(line, []byte(":")); {
		case string(key) == "P":
			all = append(all, &fleetv1.InstalledPackage{Name: string(value)})
		case string(key) == "V" && len(all) > 0:
			all[len(all)-1].Version = string(value)
		}
	}))
	return all, err
}

// pendingUpdates parses the lines of "apk version", such as "musl-1.2.4-r0 < 1.2.4-r2".
func (a apk) pendingUpdates(ctx context.Context) (*fleetv1.Updates, error) {
	u := &fleetv1.Updates{ListsTime: max(a.oldestListTime(apkLists), a.oldestListTime(apkCacheLists))}
	if u.ListsTime == 0 {
		return nil, unsupportedErrorf("the machine has no package lists; apk update fetches them")
	}

	err := a.runProgram(ctx, lineParser(func(line []byte) {
		installed, newer, _ := strings.Cut(string(line), "<")
		name, version, ok := splitNameVersion(strings.TrimSpace(installed))
		if fields := strings.Fields(newer); ok && len(fields) > 0 {
			u.Packages = append(u.Packages, &fleetv1.PendingUpdate{Name: name, Installed: version, Available: fields[0]})
		}
	}), "apk", "version", "--no-network", "-l", "<")
	if err != nil {
		return nil, err
	}

	pinned, err := a.pinnedPackages(ctx, u.Packages)
	u.Packages = slices.DeleteFunc(u.Packages, func(p *fleetv1.PendingUpdate) bool { return pinned[p.Name] })
	markUnclassified(u, "apk")
	return u, err
}

// oldestListTime returns when the oldest package list in use was fetched, in Unix milliseconds, or
// 0 if there is none. The lists' names are hashes, and the lists of an earlier release stay behind.
// So with n remote repositories, the n newest lists are taken to be in use.
func (a apk) oldestListTime(pattern string) int64 {
	var times []int64
	for _, path := range a.glob(pattern) {
		if info, err := os.Stat(path); err == nil {
			times = append(times, info.ModTime().UnixMilli())
		}
	}

	remoteRepos := map[string]bool{}
	for _, path := range append(a.glob("/etc/apk/repositories.d/*.list"), a.fullPath("/etc/apk/repositories")) {
		text, _ := os.ReadFile(path) // if no repository is found, all lists count
		for line := range strings.Lines(string(text)) {
			if line, _, _ = strings.Cut(line, "#"); strings.Contains(line, "://") && !strings.Contains(line, "file://") {
				remoteRepos[strings.TrimSpace(line)] = true
			}
		}
	}

	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[ifElse(len(remoteRepos) > 0, max(0, len(times)-len(remoteRepos)), 0)]
}

// pinnedPackages returns the packages that "apk version" lists although an upgrade would leave them
// alone. A package is pinned if a constraint in apk-world(5) rules out its new version, or if an
// exact dependency ties it to a pinned package.
func (a apk) pinnedPackages(ctx context.Context, updates []*fleetv1.PendingUpdate) (map[string]bool, error) {
	var held []string
	for _, constraint := range strings.Fields(a.readText(apkWorld)) {
		name, operator, version := splitConstraint(constraint)
		i := slices.IndexFunc(updates, func(p *fleetv1.PendingUpdate) bool { return p.Name == name })
		if i < 0 || operator == "" {
			continue
		}

		// apk compares the two versions, and prints "<", "=" or ">".
		order := ""
		available := updates[i].Available
		if err := a.runProgram(ctx, lineParser(func(line []byte) { order = string(line) }), "apk", "version", "--test", available, version); err != nil {
			return nil, err
		}
		rest, hasPrefix := strings.CutPrefix(available, version)
		// The operator "~" allows a version that begins with the given one, unless further digits
		// follow. Any other operator must contain the result of the comparison.
		isFuzzyMatch := strings.Contains(operator, "~") && hasPrefix && strings.TrimLeft(rest, "0123456789") == rest
		if allowed := isFuzzyMatch || order != "" && strings.Contains(operator, order); !allowed || operator == "><" { // "><" pins a checksum
			held = append(held, name)
		}
	}
	if len(held) == 0 {
		return nil, nil
	}

	// Link the packages that depend on an exact version of each other. In the database, "P:" starts
	// a package's name and "D:" its dependencies.
	tiedTo := map[string][]string{}
	var current string
	err := a.parseFile(apkInstalled, lineParser(func(line []byte) {
		switch key, value, _ := strings.Cut(string(line), ":"); key {
		case "P":
			current = value
		case "D":
			for _, dependency := range strings.Fields(value) {
				if name, operator, _ := splitConstraint(dependency); operator == "=" {
					tiedTo[current], tiedTo[name] = append(tiedTo[current], name), append(tiedTo[name], current)
				}
			}
		}
	}))

	// Follow these links from the held packages.
	pinned := map[string]bool{}
	for ; len(held) > 0; held = held[1:] {
		if name := held[0]; !pinned[name] {
			pinned[name] = true
			held = append(held, tiedTo[name]...)
		}
	}
	return pinned, err
}

// splitConstraint parses "name" or "name@tag", optionally followed by an operator and a version.
func splitConstraint(s string) (name, operator, version string) {
	const operators = "<>=~"
	nameEnd := strings.IndexAny(s+"=", operators)
	name, _, _ = strings.Cut(s[:nameEnd], "@")
	version = strings.TrimLeft(s[nameEnd:], operators)
	return name, s[nameEnd : len(s)-len(version)], version
}
