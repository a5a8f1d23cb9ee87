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
	"warren/node/fault"
)

// Names says, for each name that a policy or a selector could mean, what has it.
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

// OthersHave tells that a name is taken by a member, a source or an adopted host that does not
// belong to the customer with that code, and by none that does. Hosts do not count for another
// host, since the site tells them apart.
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
	stored, _ := e.Documents.ReadAsMachine(ctx, document.Source, &name) // signing says what is wrong
	if s := (&agentlessv1.Source{}); stored.InForce() != nil && proto.Unmarshal(stored.InForce().GetBody(), s) == nil {
		owners = append(owners, identity.CustomerCode(s.GetCustomer()))
	}
	return len(owners) > 0 && !slices.Contains(owners, code)
}
