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

// A package is foreign if the distribution's advisories do not apply to it: a backport, a PPA's, or a
// vendor's build. Two things show that. One is a mark in its version. The other is that a repository of
// another origin offers this very version. That no repository offers it shows nothing, since superseded
// versions leave the mirrors. Only the lists of other origins are read, which are few and small.

// hasForeignMark reports whether a version has what backports, PPAs, PostgreSQL's and Ondřej Surý's
// repositories, Raspberry Pi and Ubuntu's FIPS builds put into theirs.
func hasForeignMark(version string) bool {
	version = strings.ToLower(version)
	marks := []string{"~bpo", "+bpo", "ppa", "pgdg", "sury.org", "+rpt", "fips"}
	return slices.ContainsFunc(marks, func(mark string) bool { return strings.Contains(version, mark) })
}

// offers is what the repositories of one origin have of a machine's packages.
type offers struct {
	installed []*fleetv1.InstalledPackage
	// isMirror is true if they have the distribution's base, as a firm's own copy of it does.
	isMirror bool
}

func (a apt) markForeign(ctx context.Context, all []*fleetv1.InstalledPackage) {
	byName := map[string][]*fleetv1.InstalledPackage{}
	for _, p := range all {
		p.Foreign = hasForeignMark(p.GetVersion())
		name, _, _ := strings.Cut(p.GetName(), ":")
		byName[name] = append(byName[name], p)
	}

	byOrigin := map[string]*offers{}
	for _, release := range a.glob(aptLists + "/*Release") {
		origin := otherOrigin(release)
		if origin == "" {
			continue
		}
		if byOrigin[origin] == nil {
			byOrigin[origin] = &offers{}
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

// otherOrigin returns the origin that a release file names, unless it is the distribution's own. It is
// empty also where none is named, as in a plain folder of packages, and for a copy of a security suite.
func otherOrigin(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, 4<<10)) // what it has read counts

	origin := setting(string(head), "Origin", ":")
	suite := setting(string(head), "Suite", ":") + " " + setting(string(head), "Codename", ":")
	switch {
	case strings.Contains(suite, "-backports"):
		return origin + " backports"
	case origin == "Debian", strings.HasPrefix(origin, "Ubuntu"), securitySuite(suite): // Ubuntu Pro's is UbuntuESM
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

// readOffers adds the installed packages that a list has in their very version. A list that cannot be read
// has none, so that its packages are compared with the advisories.
func (a apt) readOffers(ctx context.Context, path string, installed map[string][]*fleetv1.InstalledPackage, to *offers) {
	var candidates []*fleetv1.InstalledPackage
	parse := lines(func(line []byte) {
		if name, isName := bytes.CutPrefix(line, []byte("Package: ")); isName {
			candidates = installed[string(name)]
			to.isMirror = to.isMirror || string(name) == "base-files" && !strings.Contains(path, "-backports")
		}
		for _, p := range candidates {
			if version, isVersion := bytes.CutPrefix(line, []byte("Version: ")); isVersion && string(version) == p.GetVersion() {
				to.installed = append(to.installed, p)
			}
		}
	})

	if !strings.HasSuffix(path, "_Packages") { // apt has compressed it
		_ = a.run(ctx, parse, "/usr/lib/apt/apt-helper", "cat-file", path)
	} else if f, err := os.Open(path); err == nil {
		defer f.Close()
		_ = parse(f)
	}
}
