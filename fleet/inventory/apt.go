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

func (apt) databaseFiles() []string { return []string{dpkgStatus} }

func (apt) packageListFiles() []string {
	return []string{aptLists, aptLists + "/*Release", "/etc/apt/sources.list", "/etc/apt/preferences", "/etc/apt/*.d/*", "/var/lib/apt/extended_states"}
}

// pendingUpdates simulates an upgrade. It marks the count of security updates as unknown if the
// machine has no security suite, or has never fetched the list of one.
func (a apt) pendingUpdates(ctx context.Context) (*fleetv1.Updates, error) {
	listsDir := a.listsFolder(ctx)
	if !hasAptIndex(listsDir) {
		return nil, unsupportedErrorf("the machine has no package lists; apt-get update fetches them")
	}

	defer waitForFolderLock(ctx, listsDir)() // apt needs about 100 MB of memory
	sources, err := a.configuredSources(ctx)
	if err != nil {
		return nil, err
	}
	u := newUpdates(sourcesForListAge(sources))
	if info, err := os.Stat(listsDir); err == nil {
		u.ListsTime = cmp.Or(u.ListsTime, info.ModTime().UnixMilli())
	}

	// The output names the packages that are kept back, including held ones, on indented lines
	// below a heading.
	var keptBack []*fleetv1.PendingUpdate
	var inKeptBackList bool
	err = a.simulate(ctx, func(line []byte) {
		if inKeptBackList && bytes.HasPrefix(line, []byte("  ")) {
			// With Show-Versions, each name is followed by "(1 => 2)".
			names, _, _ := strings.Cut(string(line), "(")
			for name := range strings.FieldsSeq(names) {
				keptBack = append(keptBack, &fleetv1.PendingUpdate{Name: name})
			}
			return
		}
		inKeptBackList = bytes.HasSuffix(line, []byte("have been kept back:"))
		if p := parseAptLine(string(line)); p != nil {
			u.Packages = append(u.Packages, p)
		}
	}, "dist-upgrade")

	if err == nil {
		err = a.markHiddenSecurityUpdates(ctx, slices.Concat(u.Packages, keptBack))
	}
	for _, p := range keptBack {
		if p.Security {
			addHeldSecurity(u, p.Name)
		}
	}

	// From here on, sources holds only the security suites.
	sources = slices.DeleteFunc(sources, func(s aptSource) bool { return !s.security })
	if len(sources) == 0 && !slices.ContainsFunc(u.Packages, (*fleetv1.PendingUpdate).GetSecurity) {
		markSecurityUnknown(u, "no package source is a security suite")
	}
	for _, s := range sources {
		markIfNeverFetched(u, s.packageSource)
	}

	u.OldKernels = a.countOldKernels(ctx)
	// A missing apt-cache is tolerated if the simulation has found updates.
	return u, ifElse(causeOf(err) == causeUnsupported && len(u.Packages) > 0, nil, err)
}

// listsFolder returns the full path of the folder with apt's package lists, which apt's
// configuration can move.
func (a apt) listsFolder(ctx context.Context) string {
	var answer string
	err := a.runProgram(ctx, lineParser(func(line []byte) { answer = string(line) }), "apt-config", "shell", "LISTS", "Dir::State::lists/d")
	if folder := findSetting(answer, "LISTS", "="); err == nil && folder != "" {
		return folder
	}
	return a.fullPath(aptLists)
}

func hasAptIndex(folder string) bool {
	entries, _ := os.ReadDir(folder) // an unreadable folder counts as empty
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return strings.Contains(e.Name(), "_Packages") })
}

// simulate does a dry run of an apt-get command, and calls onLine for each line of its output.
func (a apt) simulate(ctx context.Context, onLine func(line []byte), command string) error {
	return a.runProgram(ctx, lineParser(onLine), "apt-get", "--simulate", "--quiet", "-o", "Debug::NoLocking=true", "-o", "Dir::Log::Planner=", command)
}

// isDowngrade reports whether a pin asks for an older version. A downgrade is never a security
// update.
func isDowngrade(p *fleetv1.PendingUpdate) bool { return debver.Compare(p.Available, p.Installed) < 0 }

// markHiddenSecurityUpdates sets Security on the updates that the simulation does not show as
// security updates: those where a later version from another suite supersedes the security fix,
// and kept-back packages, of which only the name is known. It parses "apt-cache policy", which
// lists a package's versions from the newest down, and marks the installed one with "***":
//
//	nginx:
//	  Candidate: 1.24
//	  Version table:
//	     1.24 500
//	        500 http://deb.debian.org/debian-security bookworm-security/main amd64 Packages
//	 *** 1.22 100
func (a apt) markHiddenSecurityUpdates(ctx context.Context, all []*fleetv1.PendingUpdate) error {
	unmarked := map[string]*fleetv1.PendingUpdate{}
	for _, p := range all {
		if !p.Security && !isDowngrade(p) {
			unmarked[p.Name] = p
		}
	}
	if len(unmarked) == 0 {
		return nil
	}

	var current *fleetv1.PendingUpdate
	var reachedCandidate bool // true from the candidate version downwards
	return a.runProgram(ctx, lineParser(func(line []byte) {
		// A line without indentation names the next package. In its version table, each version is
		// followed by more deeply indented lines with its sources. The update is a security update
		// if a security suite offers any version from the candidate down to, but not including, the
		// installed one.
		switch fields := strings.Fields(string(line)); {
		case len(fields) == 1 && line[0] != ' ':
			current = unmarked[strings.TrimSuffix(fields[0], ":")]
			reachedCandidate = false
		case current == nil || len(fields) < 2:
		case fields[0] == "Candidate:":
			current.Available = cmp.Or(current.Available, fields[1])
		case fields[0] == "***":
			current = nil
		case !bytes.HasPrefix(line, []byte("      ")):
			reachedCandidate = reachedCandidate || fields[0] == current.Available
		case reachedCandidate && len(fields) > 2 && strings.Contains(fields[2], "-security/"):
			current.Security = true
		}
	}), "apt-cache", slices.AppendSeq([]string{"policy", "--"}, maps.Keys(unmarked))...)
}

// parseAptLine parses a simulated upgrade of one package, and returns nil for any other line:
//
//	Inst nginx [1.22] (1.24 Debian:12.5/stable, Debian-Security:12/stable-security [amd64])
func parseAptLine(line string) *fleetv1.PendingUpdate {
	fields := strings.SplitN(line, " ", 5)
	if len(fields) < 5 || fields[0] != "Inst" || !strings.HasPrefix(fields[2], "[") {
		return nil
	}

	origins, _, _ := strings.Cut(fields[4], "[")
	p := &fleetv1.PendingUpdate{Name: fields[1], Installed: strings.Trim(fields[2], "[]"), Available: strings.TrimPrefix(fields[3], "(")}
	p.Security = isSecuritySuite(origins) && !isDowngrade(p)
	return p
}
