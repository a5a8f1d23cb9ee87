package inventory

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"os"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/debver"
)

// apt is the package manager of Debian and its derivatives.
type apt struct{ machine }

const (
	dpkgStatus = "/var/lib/dpkg/status"
	aptLists   = "/var/lib/apt/lists"
)

func (apt) name() string { return "apt" }

func (apt) database() []string { return []string{dpkgStatus} }

func (apt) lists() []string {
	return []string{aptLists, aptLists + "/*Release", "/etc/apt/sources.list", "/etc/apt/preferences", "/etc/apt/*.d/*", "/var/lib/apt/extended_states"}
}

func (a apt) pending(ctx context.Context) (*fleetv1.Updates, error) {
	lists := a.listsFolder(ctx)
	if !hasAptIndex(lists) {
		return nil, lacking("the machine has no package lists; apt-get update fetches them")
	}
	defer takeTurn(ctx, lists)() // apt takes some 100 MB
	sources, err := a.sources(ctx)
	if err != nil {
		return nil, err
	}
	u := updatesAsOf(datable(sources))
	if info, err := os.Stat(lists); err == nil {
		u.ListsTime = cmp.Or(u.ListsTime, info.ModTime().UnixMilli())
	}
	var kept []*fleetv1.PendingUpdate // held packages are among them
	var inKept bool
	err = a.simulate(ctx, func(line []byte) {
		if inKept && bytes.HasPrefix(line, []byte("  ")) {
			// With Show-Versions, each name is followed by "(1 => 2)".
			names, _, _ := strings.Cut(string(line), "(")
			for name := range strings.FieldsSeq(names) {
				kept = append(kept, &fleetv1.PendingUpdate{Name: name})
			}
			return
		}
		inKept = bytes.HasSuffix(line, []byte("have been kept back:"))
		if p := parseAptLine(string(line)); p != nil {
			u.Packages = append(u.Packages, p)
		}
	}, "dist-upgrade")
	if err == nil {
		err = a.markSuperseded(ctx, slices.Concat(u.Packages, kept))
	}
	for _, p := range kept {
		if p.Security {
			holdBack(u, p.Name)
		}
	}
	sources = slices.DeleteFunc(sources, func(s aptSource) bool { return !s.security })
	if len(sources) == 0 && !slices.ContainsFunc(u.Packages, (*fleetv1.PendingUpdate).GetSecurity) {
		doubt(u, "no package source is a security suite")
	}
	for _, s := range sources {
		doubtUnfetched(u, s.packageSource)
	}
	u.OldKernels = a.oldKernels(ctx)
	return u, pick(causeOf(err) == unsupported && len(u.Packages) > 0, nil, err)
}

// listsFolder is the full path of apt's package lists, which its configuration may move.
func (a apt) listsFolder(ctx context.Context) string {
	var answer string
	err := a.run(ctx, lines(func(line []byte) { answer = string(line) }), "apt-config", "shell", "LISTS", "Dir::State::lists/d")
	if folder := setting(answer, "LISTS", "="); err == nil && folder != "" {
		return folder
	}
	return a.path(aptLists)
}

func hasAptIndex(folder string) bool {
	entries, _ := os.ReadDir(folder) // a folder that cannot be read has none
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return strings.Contains(e.Name(), "_Packages") })
}

func (a apt) simulate(ctx context.Context, each func(line []byte), command string) error {
	return a.run(ctx, lines(each), "apt-get", "--simulate", "--quiet", "-o", "Debug::NoLocking=true", "-o", "Dir::Log::Planner=", command)
}

// downgrade tells that a pin asks for an older version, which fixes nothing.
func downgrade(p *fleetv1.PendingUpdate) bool { return debver.Compare(p.Available, p.Installed) < 0 }

// markSuperseded finds the security updates that a later version from another suite
// has replaced, and those of packages that are known by name only. apt lists a package's
// versions from the newest down:
//
//	nginx:
//	  Candidate: 1.24
//	  Version table:
//	     1.24 500
//	        500 http://deb.debian.org/debian-security bookworm-security/main amd64 Packages
//	 *** 1.22 100
func (a apt) markSuperseded(ctx context.Context, all []*fleetv1.PendingUpdate) error {
	others := map[string]*fleetv1.PendingUpdate{}
	for _, p := range all {
		if !p.Security && !downgrade(p) {
			others[p.Name] = p
		}
	}
	if len(others) == 0 {
		return nil
	}
	var current *fleetv1.PendingUpdate
	var offered bool // the version is the one on offer, or below it
	return a.run(ctx, lines(func(line []byte) {
		switch f := strings.Fields(string(line)); {
		case len(f) == 1 && line[0] != ' ':
			current = others[strings.TrimSuffix(f[0], ":")]
			offered = false
		case current == nil || len(f) < 2:
		case f[0] == "Candidate:":
			current.Available = cmp.Or(current.Available, f[1])
		case f[0] == "***":
			current = nil
		case !bytes.HasPrefix(line, []byte("      ")):
			offered = offered || f[0] == current.Available
		case offered && len(f) > 2 && strings.Contains(f[2], "-security/"):
			current.Security = true
		}
	}), "apt-cache", slices.AppendSeq([]string{"policy", "--"}, maps.Keys(others))...)
}

// parseAptLine reads an upgrade, and gives nil for any other line:
//
//	Inst nginx [1.22] (1.24 Debian:12.5/stable, Debian-Security:12/stable-security [amd64])
func parseAptLine(line string) *fleetv1.PendingUpdate {
	f := strings.SplitN(line, " ", 5)
	if len(f) < 5 || f[0] != "Inst" || !strings.HasPrefix(f[2], "[") {
		return nil
	}
	origins, _, _ := strings.Cut(f[4], "[")
	p := &fleetv1.PendingUpdate{Name: f[1], Installed: strings.Trim(f[2], "[]"), Available: strings.TrimPrefix(f[3], "(")}
	p.Security = securitySuite(origins) && !downgrade(p)
	return p
}
