package records

import (
	"context"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/directory"
	"warren/node/documents"
	"warren/node/fault"
)

// Members, sites, and a site's routes (LANs), adopted hosts (named LAN addresses) and exit (to the
// internet) are named in the trust log. Sources, the switches or cloud accounts that warren polls,
// are named in documents on the controllers. The policy refers to all of them by bare name, so this
// file checks for clashes between the two stores.

// Names maps each name that a policy or a selector can refer to, to the kind of thing that has the
// name, such as "a site".
func Names(log trust.Records) map[string]string {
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

// SourceLookup returns a function that reports whether a polled source is known to have a name. If
// the caller expects several lookups, the sources are listed once, since a controller limits the
// rate of a member's calls.
func (e *Editor) SourceLookup(ctx context.Context, lookups int) func(name string) bool {
	// read fetches one source, or all if name is nil. The result's TakenNames lists the sources
	// that exist, but are hidden from a technician who manages only some customers.
	read := func(name *string) (documents.Stored, error) {
		ctx, cancel := context.WithTimeout(ctx, directory.OptionalWait)
		defer cancel()
		return e.Documents.ReadAsMachine(ctx, document.Source, name)
	}

	if lookups <= 1 {
		return func(name string) bool {
			stored, err := read(&name)
			return err == nil && (stored.InForce() != nil || slices.Contains(stored.TakenNames, name))
		}
	}

	all, _ := read(nil) // if no controller responds, the change itself will fail
	names := map[string]bool{}
	for _, source := range all.Versions {
		names[source.GetName()] = true
	}
	for _, name := range all.TakenNames {
		names[name] = true
	}
	return func(name string) bool { return names[name] }
}

// CheckNames rejects a change that gives something the name of a source, since a grant on that name
// would cover both. If no controller responds, the check passes and the change itself will fail.
// It also rejects the name of a revoked technician who still has grants, which would pass to it.
func (e *Editor) CheckNames(ctx context.Context, before, after *trust.Log) error {
	old := Names(before)
	added := Names(after)
	maps.DeleteFunc(added, func(name, _ string) bool { return old[name] != "" })

	isSource := e.SourceLookup(ctx, len(added))
	for _, name := range slices.Sorted(maps.Keys(added)) {
		if isSource(name) {
			return fault.New(fault.Conflict, "%s cannot be called %q, which is the name of a source", added[name], name).Try("another name").Says(fault.NameInUse, name)
		}
		if t, _ := after.TechnicianByName(name); t.Revoked && e.View.Now().Policy.Names(name) {
			return fault.New(fault.Conflict, "%s called %q would get the grants of the revoked technician of that name", added[name], name).
				Try("another name, or first warren technicians remove %s", name).Says(fault.WouldInherit, name)
		}
	}
	return nil
}

// OthersHave reports whether a name is in use, but only outside the customer with that code. It
// looks at members, sources and adopted hosts. If the name is for a host, other hosts do not count,
// since their sites distinguish them.
func (e *Editor) OthersHave(ctx context.Context, name, code string, forHost bool) bool {
	log := e.View.Now().Log
	var owners []string
	if d, ok := log.DeviceByName(name); ok && !d.Revoked {
		owners = append(owners, identity.CustomerCode(d.Customer))
	}

	sites := SitesOf(log)
	for _, s := range log.Sites() {
		if _, ok := s.Host(name); ok && !forHost {
			owners = append(owners, sites[s.Label].Customer)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, directory.OptionalWait)
	defer cancel()
	stored, _ := e.Documents.ReadAsMachine(ctx, document.Source, &name) // signing will report the error
	if s := (&agentlessv1.Source{}); stored.InForce() != nil && proto.Unmarshal(stored.InForce().GetBody(), s) == nil {
		owners = append(owners, identity.CustomerCode(s.GetCustomer()))
	}

	return len(owners) > 0 && !slices.Contains(owners, code)
}
