package inventory

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// A package is foreign if the distribution's advisories do not apply to it, because it is a
// backport or comes from a PPA or a vendor. There are two signs of that: a mark in the package's
// version, or a repository of another origin that offers exactly this version.
//
// A version that no repository offers proves nothing, since superseded versions leave the mirrors.
// So only the lists of other origins are read, which are few and small.

// hasForeignMark reports whether a version has a mark that is typical of backports, PPAs,
// PostgreSQL's and Ondřej Surý's repositories, Raspberry Pi's builds or Ubuntu's FIPS builds.
func hasForeignMark(version string) bool {
	version = strings.ToLower(version)
	marks := []string{"~bpo", "+bpo", "ppa", "pgdg", "sury.org", "+rpt", "fips"}
	return slices.ContainsFunc(marks, func(mark string) bool { return strings.Contains(version, mark) })
}

// originOffers lists the installed packages that the repositories of one origin offer.
type originOffers struct {
	installed []*fleetv1.InstalledPackage
	// isMirror is true if these repositories offer the package base-files. They are then a copy of
	// the distribution, such as a firm's own mirror, and their packages are not foreign.
	isMirror bool
}

// markForeign sets Foreign on the installed packages that are foreign.
func (a apt) markForeign(ctx context.Context, all []*fleetv1.InstalledPackage) {
	byName := map[string][]*fleetv1.InstalledPackage{}
	for _, p := range all {
		p.Foreign = hasForeignMark(p.GetVersion())
		name, _, _ := strings.Cut(p.GetName(), ":")
		byName[name] = append(byName[name], p)
	}

	byOrigin := map[string]*originOffers{}
	for _, release := range a.glob(aptLists + "/*Release") {
		origin := foreignOrigin(release)
		if origin == "" {
			continue
		}
		if byOrigin[origin] == nil {
			byOrigin[origin] = &originOffers{}
		}
		for _, index := range a.indexesOf(release) {
			a.readOffers(ctx, index, byName, byOrigin[origin])
		}
	}

	for _, offered := range byOrigin {
		for _, p := range offered.installed {
			p.Foreign = p.GetForeign() || !offered.isMirror
		}
	}
}

// foreignOrigin returns the origin that a release file names; backports count as a separate origin.
// It returns "" for the distribution's own origin, for a copy of a security suite, and if the file
// names no origin, as in a plain folder of packages.
func foreignOrigin(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, 4<<10)) // after an error, the part that was read is used

	origin := findSetting(string(head), "Origin", ":")
	suite := findSetting(string(head), "Suite", ":") + " " + findSetting(string(head), "Codename", ":")
	switch {
	case strings.Contains(suite, "-backports"):
		return origin + " backports"
	case origin == "Debian", strings.HasPrefix(origin, "Ubuntu"), isSecuritySuite(suite):
		// The prefix also covers Ubuntu Pro, whose origin is UbuntuESM.
		return ""
	}
	return origin
}

// indexesOf returns the paths of the package lists that belong to a release file.
func (a apt) indexesOf(release string) []string {
	prefix := strings.TrimSuffix(strings.TrimSuffix(release, "Release"), "In")
	return slices.DeleteFunc(a.glob(aptLists+"/*_Packages*"), func(path string) bool {
		return !strings.HasPrefix(path, prefix) || strings.HasSuffix(filepath.Base(path), "_Index")
	})
}

// readOffers adds to offers the installed packages that a package list has in exactly their
// version. An unreadable list adds none, so its packages are still compared with the advisories.
func (a apt) readOffers(ctx context.Context, path string, installed map[string][]*fleetv1.InstalledPackage, offers *originOffers) {
	var candidates []*fleetv1.InstalledPackage
	parse := lineParser(func(line []byte) {
		if name, isName := bytes.CutPrefix(line, []byte("Package: ")); isName {
			candidates = installed[string(name)]
			offers.isMirror = offers.isMirror || string(name) == "base-files" && !strings.Contains(path, "-backports")
		}
		for _, p := range candidates {
			if version, isVersion := bytes.CutPrefix(line, []byte("Version: ")); isVersion && string(version) == p.GetVersion() {
				offers.installed = append(offers.installed, p)
			}
		}
	})

	if !strings.HasSuffix(path, "_Packages") { // apt has compressed it
		_ = a.runProgram(ctx, parse, "/usr/lib/apt/apt-helper", "cat-file", path)
	} else if f, err := os.Open(path); err == nil {
		defer f.Close()
		_ = parse(f)
	}
}
