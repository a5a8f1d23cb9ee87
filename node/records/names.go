package records

import (
	"context"
	"maps"
	"slices"

	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/node/directory"
	"warren/node/fault"
)

// Names says, for each name that a policy or a selector could mean, what has it.
func Names(log *trust.Log) map[string]string {
	out := map[string]string{}
	for d := range log.Devices() {
		if d.Revoked {
			continue
		}
		if d.Site != "" {
			out[trust.SiteLabel(d.Site)] = "a site"
		}
		out[d.Name] = "a member"
	}
	for _, site := range log.Sites() {
		out[site.Label] = "a site"
		for _, r := range site.Routes {
			out[r.Name] = "a route"
		}
		for _, h := range site.Hosts {
			out[h.Name] = "an adopted host"
		}
		if site.Exit != nil {
			out[site.Exit.Name] = "an exit"
		}
	}
	return out
}

// CheckNames refuses a change that gives something the name of a source, since a grant on that
// name would cover both. Where no controller tells, the change itself will say why.
func (e *Editor) CheckNames(ctx context.Context, before, after *trust.Log) error {
	ctx, cancel := context.WithTimeout(ctx, directory.OptionalWait)
	defer cancel()
	old, next := Names(before), Names(after)
	for _, name := range slices.Sorted(maps.Keys(next)) {
		if old[name] != "" {
			continue
		}
		stored, err := e.Documents.ReadAsMachine(ctx, document.Source, &name)
		if err != nil {
			break
		}
		if stored.InForce() != nil {
			return fault.New(fault.Conflict, "%s cannot be called %q, which is the name of a source", next[name], name).Try("another name")
		}
	}
	return nil
}
