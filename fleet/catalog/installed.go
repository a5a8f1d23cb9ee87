package catalog

import (
	"context"
	"slices"
	"strings"
	"unicode"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/search"
	"warren/internal/rpc"
)

// MaxInstalled bounds the machines in one call of Installed, and also the program names that
// contain a "*".
const MaxInstalled = 1000

// Installed implements CatalogService. It reports which of the requested programs are installed on
// each machine.
func (s service) Installed(ctx context.Context, req *fleetv1.InstalledRequest) (*fleetv1.InstalledResponse, error) {
	matcher := newProgramMatcher(req.GetPrograms())
	if len(req.GetNodes()) > MaxInstalled || len(matcher.wildcards) > MaxInstalled {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "one customer at a time", "at most %d machines and %[1]d names with a * are compared at once", MaxInstalled)
	}

	select {
	case s.scanSlots <- struct{}{}:
		defer func() { <-s.scanSlots }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	out, scope := &fleetv1.InstalledResponse{}, s.callerScope(ctx)
	for _, node := range req.GetNodes() {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if !scope.Has(node) {
			continue
		}

		d, err := s.readDevice(node, search.Packages)
		if err != nil {
			return nil, err
		}
		if len(d.Inventory.GetPackages()) == 0 {
			continue
		}

		var found []uint32
		for _, p := range d.Inventory.GetPackages() {
			found = append(found, matcher.findMatches(p.GetName())...)
			found = append(found, matcher.findMatches(p.GetBundle())...)
		}
		slices.Sort(found)
		// With a length of 0, IsListKnown is false if the packages are noted as unread. The stored
		// list is then an earlier one.
		outdated := !search.IsListKnown(d.Inventory, string(fleet.Packages), 0)
		out.Machines = append(out.Machines, &fleetv1.InstalledOn{Node: node, Programs: slices.Compact(found), Outdated: outdated})
	}
	return out, nil
}

// programMatcher matches the names of installed programs against a list of requested names. It
// identifies a requested name by its index in that list.
type programMatcher struct {
	// exact maps a normalised name without a "*" to its indexes.
	exact map[string][]uint32
	// wildcards maps the index of a name with a "*" to the parts between its stars.
	wildcards map[uint32][]string
	// cache holds the earlier results of findMatches, since most machines have the same programs.
	cache map[string][]uint32
}

func newProgramMatcher(names []string) programMatcher {
	p := programMatcher{map[string][]uint32{}, map[uint32][]string{}, map[string][]uint32{}}
	for i, name := range names {
		if name = normaliseName(name); strings.Contains(name, "*") {
			p.wildcards[uint32(i)] = strings.Split(name, "*")
		} else {
			p.exact[name] = append(p.exact[name], uint32(i))
		}
	}
	return p
}

// normaliseName returns name in lower case, with one space between words. "-" and "_" count as
// spaces.
func normaliseName(name string) string {
	return strings.Join(strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return unicode.IsSpace(r) || r == '-' || r == '_' }), " ")
}

// findMatches returns the indexes of the requested names that an installed program matches. The
// program's name may end in a version, an edition or an architecture that the requested name lacks.
func (p programMatcher) findMatches(installed string) []uint32 {
	found, isCached := p.cache[installed]
	if isCached {
		return found
	}

	name := normaliseName(installed)
	for end := 1; end <= len(name); end++ {
		if !isIgnorableSuffix(name[end:]) {
			continue
		}
		found = append(found, p.exact[name[:end]]...)
		for i, parts := range p.wildcards {
			if matchesWildcard(name[:end], parts) {
				found = append(found, i)
			}
		}
	}

	const maxCached = 100_000
	if len(p.cache) < maxCached {
		p.cache[installed] = found
	}
	return found
}

// isIgnorableSuffix reports whether the rest of a normalised name is empty, or begins like a
// version (" 1.2"), an edition in brackets (" (x64)") or an architecture (":amd64").
func isIgnorableSuffix(rest string) bool {
	if rest == "" || strings.HasPrefix(rest, " (") || rest[0] == ':' && !strings.Contains(rest, " ") {
		return true
	}
	rest, hasSpace := strings.CutPrefix(rest, " ")
	rest = strings.TrimPrefix(strings.TrimPrefix(rest, "version "), "v")
	return hasSpace && rest != "" && '0' <= rest[0] && rest[0] <= '9'
}

// matchesWildcard reports whether name consists of parts, in order, with any text between them.
// parts must have at least two elements.
func matchesWildcard(name string, parts []string) bool {
	name, ok := strings.CutPrefix(name, parts[0])
	for i := 1; ok && i < len(parts)-1; i++ {
		_, name, ok = strings.Cut(name, parts[i])
	}
	return ok && strings.HasSuffix(name, parts[len(parts)-1])
}
