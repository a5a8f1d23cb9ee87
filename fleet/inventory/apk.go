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
	// apkKeptLists are there where the machine keeps a cache of packages.
	apkKeptLists = "/etc/apk/cache/APKINDEX.*"
)

func (apk) name() string { return "apk" }

func (apk) database() []string { return []string{apkInstalled, apkWorld} }

func (apk) lists() []string { return []string{apkLists, apkKeptLists} }

func (a apk) installed(context.Context) (all []*fleetv1.InstalledPackage, err error) {
	err = a.parseFile(apkInstalled, lines(func(line []byte) {
		switch key, value, _ := bytes.Cut(line, []byte(":")); {
		case string(key) == "P":
			all = append(all, &fleetv1.InstalledPackage{Name: string(value)})
		case string(key) == "V" && len(all) > 0:
			all[len(all)-1].Version = string(value)
		}
	}))
	return all, err
}

// pending reads lines such as "musl-1.2.4-r0   < 1.2.4-r2".
func (a apk) pending(ctx context.Context) (*fleetv1.Updates, error) {
	u := &fleetv1.Updates{ListsTime: max(a.stalest(apkLists), a.stalest(apkKeptLists))}
	if u.ListsTime == 0 {
		return nil, lacking("the machine has no package lists; apk update fetches them")
	}
	err := a.run(ctx, lines(func(line []byte) {
		old, newer, _ := strings.Cut(string(line), "<")
		name, version, ok := splitRelease(strings.TrimSpace(old))
		if f := strings.Fields(newer); ok && len(f) > 0 {
			u.Packages = append(u.Packages, &fleetv1.PendingUpdate{Name: name, Installed: version, Available: f[0]})
		}
	}), "apk", "version", "--no-network", "-l", "<")
	if err != nil {
		return nil, err
	}
	pinned, err := a.pinned(ctx, u.Packages)
	u.Packages = slices.DeleteFunc(u.Packages, func(p *fleetv1.PendingUpdate) bool { return pinned[p.Name] })
	doubtUnclassified(u, "apk")
	return u, err
}

// stalest is when the oldest list in use was fetched. Their names are hashes, and those
// of an earlier release stay behind, so the newest count: one for each remote repository.
func (a apk) stalest(pattern string) int64 {
	var times []int64
	for _, path := range a.glob(pattern) {
		if info, err := os.Stat(path); err == nil {
			times = append(times, info.ModTime().UnixMilli())
		}
	}
	remote := map[string]bool{}
	for _, path := range append(a.glob("/etc/apk/repositories.d/*.list"), a.path("/etc/apk/repositories")) {
		text, _ := os.ReadFile(path) // without it, all lists count
		for line := range strings.Lines(string(text)) {
			if line, _, _ = strings.Cut(line, "#"); strings.Contains(line, "://") && !strings.Contains(line, "file://") {
				remote[strings.TrimSpace(line)] = true
			}
		}
	}
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[pick(len(remote) > 0, max(0, len(times)-len(remote)), 0)]
}

// pinned returns the packages that an upgrade leaves alone, which "apk version" lists
// all the same: those whose new version the world rules out (apk-world(5)), and those
// that an exact dependency ties to one of them.
func (a apk) pinned(ctx context.Context, updates []*fleetv1.PendingUpdate) (map[string]bool, error) {
	var held []string
	for _, constraint := range strings.Fields(a.text(apkWorld)) {
		name, operator, version := splitConstraint(constraint)
		i := slices.IndexFunc(updates, func(p *fleetv1.PendingUpdate) bool { return p.Name == name })
		if i < 0 || operator == "" {
			continue
		}
		order := ""
		available := updates[i].Available
		if err := a.run(ctx, lines(func(line []byte) { order = string(line) }), "apk", "version", "--test", available, version); err != nil {
			return nil, err
		}
		rest, begins := strings.CutPrefix(available, version)
		near := strings.Contains(operator, "~") && begins && strings.TrimLeft(rest, "0123456789") == rest
		if allowed := near || order != "" && strings.Contains(operator, order); !allowed || operator == "><" { // "><" pins a checksum
			held = append(held, name)
		}
	}
	if len(held) == 0 {
		return nil, nil
	}
	tied := map[string][]string{}
	var current string
	err := a.parseFile(apkInstalled, lines(func(line []byte) {
		switch key, value, _ := strings.Cut(string(line), ":"); key {
		case "P":
			current = value
		case "D":
			for _, dependency := range strings.Fields(value) {
				if name, operator, _ := splitConstraint(dependency); operator == "=" {
					tied[current], tied[name] = append(tied[current], name), append(tied[name], current)
				}
			}
		}
	}))
	out := map[string]bool{}
	for ; len(held) > 0; held = held[1:] {
		if name := held[0]; !out[name] {
			out[name] = true
			held = append(held, tied[name]...)
		}
	}
	return out, err
}

// splitConstraint reads "name", "name@tag" and either with an operator and a version.
func splitConstraint(s string) (name, operator, version string) {
	const operators = "<>=~"
	at := strings.IndexAny(s+"=", operators)
	name, _, _ = strings.Cut(s[:at], "@")
	version = strings.TrimLeft(s[at:], operators)
	return name, s[at : len(s)-len(version)], version
}
