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

// MaxInstalled bounds the machines of one call of Installed, and its programs with a star.
const MaxInstalled = 1000

// Installed implements CatalogService.
func (s service) Installed(ctx context.Context, req *fleetv1.InstalledRequest) (*fleetv1.InstalledResponse, error) {
	wanted := newPrograms(req.GetPrograms())
	if len(req.GetNodes()) > MaxInstalled || len(wanted.starred) > MaxInstalled {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "one customer at a time", "at most %d machines and %[1]d names with a * are compared at once", MaxInstalled)
	}
	select {
	case s.scans <- struct{}{}:
		defer func() { <-s.scans }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	out, scope := &fleetv1.InstalledResponse{}, s.scope(ctx)
	for _, node := range req.GetNodes() {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if !scope.Has(node) {
			continue
		}
		d, err := s.device(node, search.Packages)
		if err != nil {
			return nil, err
		}
		if len(d.Inventory.GetPackages()) == 0 {
			continue
		}
		var found []uint32
		for _, p := range d.Inventory.GetPackages() {
			found = append(found, wanted.matching(p.GetName())...)
			found = append(found, wanted.matching(p.GetBundle())...)
		}
		slices.Sort(found)
		outdated := !search.Known(d.Inventory, string(fleet.Packages), 0)
		out.Machines = append(out.Machines, &fleetv1.InstalledOn{Node: node, Programs: slices.Compact(found), Outdated: outdated})
	}
	return out, nil
}

// programs finds the indexes of the names that an installed program matches.
type programs struct {
	exact map[string][]uint32
	// starred are split at their stars.
	starred map[uint32][]string
	// seen has the answers so far, since most machines have the same programs.
	seen map[string][]uint32
}

func newPrograms(names []string) programs {
	p := programs{map[string][]uint32{}, map[uint32][]string{}, map[string][]uint32{}}
	for i, name := range names {
		if name = plainName(name); strings.Contains(name, "*") {
			p.starred[uint32(i)] = strings.Split(name, "*")
		} else {
			p.exact[name] = append(p.exact[name], uint32(i))
		}
	}
	return p
}

// plainName is in lower case, with one space between words.
func plainName(name string) string {
	return strings.Join(strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return unicode.IsSpace(r) || r == '-' || r == '_' }), " ")
}

func (p programs) matching(installed string) []uint32 {
	found, seen := p.seen[installed]
	if seen {
		return found
	}
	name := plainName(installed)
	for end := 1; end <= len(name); end++ {
		if !isSuffix(name[end:]) {
			continue
		}
		found = append(found, p.exact[name[:end]]...)
		for i, parts := range p.starred {
			if fits(name[:end], parts) {
				found = append(found, i)
			}
		}
	}
	const remembered = 100_000
	if len(p.seen) < remembered {
		p.seen[installed] = found
	}
	return found
}

// isSuffix reports whether the rest of a plain name is nothing, or begins as a version, an edition
// in brackets or an architecture does.
func isSuffix(rest string) bool {
	if rest == "" || strings.HasPrefix(rest, " (") || rest[0] == ':' && !strings.Contains(rest, " ") {
		return true
	}
	rest, spaced := strings.CutPrefix(rest, " ")
	rest = strings.TrimPrefix(strings.TrimPrefix(rest, "version "), "v")
	return spaced && rest != "" && '0' <= rest[0] && rest[0] <= '9'
}

// fits reports whether name consists of at least two parts, with any text between them.
func fits(name string, parts []string) bool {
	name, ok := strings.CutPrefix(name, parts[0])
	for i := 1; ok && i < len(parts)-1; i++ {
		_, name, ok = strings.Cut(name, parts[i])
	}
	return ok && strings.HasSuffix(name, parts[len(parts)-1])
}
