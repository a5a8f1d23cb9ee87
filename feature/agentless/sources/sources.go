package sources

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/feature/agentless/signed"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/records"
	"warren/node/view"
)

// Sources lists and changes sources, which are the signed documents that say what to poll. Each
// method acts with the rights of the local user in its context. The zero value is ready for
// Feature.
type Sources struct {
	view        *view.Cache
	caller      caller.Keys
	documents   *documents.Client
	records     *records.Editor
	controllers *controller.Links
}

// Feature serves SourceService.
func (s *Sources) Feature() host.Feature {
	return host.Feature{
		Open: func(h host.Host) {
			s.view = h.Machine.View
			s.caller = h.Caller
			s.documents = h.Documents
			s.controllers = h.Controllers
			s.records = h.Records
		},
		Local: func(l host.Local) []host.Route {
			return []host.Route{host.Service(rpc.Service(agentlessv1connect.RegisterSourceServiceHandler).Handler(service{s}, l.Options(agentlessv1connect.SourceServiceKindsProcedure)))}
		},
		Offboarding: host.Offboarding{Signed: s.itemsSignedBy},
		Renaming:    s.sourcesOfRenamedSite,
	}
}

// Listed is a source whose signature this machine has verified, with its status from a controller.
type Listed struct {
	*agentlessv1.SourceStatus
	Signed signed.Source
}

// List returns the sources that the caller may read, sorted by name, and verifies each. If name is
// not empty, it returns exactly that source, or an error.
func (s *Sources) List(ctx context.Context, name string) ([]Listed, error) {
	c, err := controller.ClientFor(ctx, s.caller, s.controllers, agentlessv1connect.NewStatusServiceClient)
	if err != nil {
		return nil, err
	}
	res, err := c.Statuses(ctx, &agentlessv1.StatusesRequest{Name: name})
	if err != nil {
		return nil, err
	}

	log := s.view.Now().Log
	shown := s.view.Shown(s.caller.Self)
	usedNames := records.Names(shown)
	var out []Listed
	for _, status := range res.GetSources() {
		source, err := signed.Open(status.GetDocument(), log)
		if err == nil && name != "" && source.GetName() != name {
			err = document.ErrInvalid
		}
		if err != nil {
			return nil, fault.New(fault.Conflict, "a controller sent a source that this machine cannot verify: %w", err).Try("again in a moment, then warren audit verify").
				Says(fault.ControllerWrong)
		}

		v := source.Version
		status.Revision = v.Revision
		status.UniqueRevision = v.UniqueRevision()
		status.Author = v.Author
		status.Time = v.Time.UnixMilli()
		describeSource(status, source.Source, shown)

		if author, _ := log.Technician(v.Signer()); author.Revoked {
			status.Warnings = append(status.Warnings, fmt.Sprintf("its author %s was revoked, so no new poller takes it; sign it again with: warren sources set %s", v.Author, v.Name))
		} else if !author.Admin && !v.DelegatedTo(author) {
			status.Warnings = append(status.Warnings, fmt.Sprintf("no mandate of its author %s covers it any more, so no new poller takes it; sign it again with: warren sources set %s", v.Author, v.Name))
		}
		if usedBy := usedNames[v.Name]; usedBy != "" {
			status.Warnings = append(status.Warnings, fmt.Sprintf("%s has the same name, so a grant on that name covers both", usedBy))
		}
		out = append(out, Listed{status, source})
	}
	if name != "" && len(out) == 0 {
		return nil, fault.New(fault.NotFound, "there is no source %.70q that you may see", name).Try("warren sources").Says(fault.NoSuchName, name)
	}
	return out, nil
}

// describeSource sets the source in a status, without its sealed secrets, and the names of its
// pollers. It removes the encoded document.
func describeSource(status *agentlessv1.SourceStatus, source *agentlessv1.Source, log trust.Shown) {
	status.Document = nil
	status.Pollers = nil
	status.Source = proto.CloneOf(source)
	if secret := status.GetSource().GetSecret(); secret != nil {
		secret.Sealed = nil
	}
	for _, d := range records.Pollers(source, log) {
		status.Pollers = append(status.Pollers, d.Name)
	}
}

// filterByHost keeps the sources that poll an adopted host's address, and that belong to the host's
// site or have a poller there. It filters all in place.
func filterByHost(all []Listed, adopted *directory.Host, log trust.Shown) []Listed {
	return slices.DeleteFunc(all, func(l Listed) bool {
		inSite := trust.SiteLabel(l.Signed.GetSite()) == adopted.Site || slices.ContainsFunc(records.Pollers(l.Signed.Source, log), func(d trust.Device) bool {
			return trust.SiteLabel(d.Site) == adopted.Site
		})
		address := adopted.Address.String()
		pollsAddress := hostOf(l.Signed.Source) == address || l.GetAddress() == address
		return !inSite || !pollsAddress
	})
}

// Taken returns a function that reports whether a name is already in use, so that a new source
// cannot have it.
func (s *Sources) Taken(ctx context.Context) (func(name string) bool, error) {
	all, err := s.List(ctx, "")
	taken := records.Names(s.view.Now().Log)
	for _, l := range all {
		taken[l.Signed.GetName()] = "a source"
	}
	return func(name string) bool { return taken[name] != "" }, err
}

// Remove deletes a source, and returns its last status.
func (s *Sources) Remove(ctx context.Context, name string, dryRun bool) (*agentlessv1.SourceStatus, error) {
	who, err := s.caller.WhoManager(ctx)
	if err != nil {
		return nil, err
	}

	removed, err := s.getByName(ctx, name)
	if err == nil {
		err = checkMayChange(who, removed.Signed.Source)
	}
	if err == nil && !dryRun {
		_, err = s.documents.Delete(ctx, document.Source, name)
	}
	return removed.SourceStatus, err
}

// getByName returns the source with the given name, or an error.
func (s *Sources) getByName(ctx context.Context, name string) (Listed, error) {
	if strings.TrimSpace(name) == "" {
		return Listed{}, fault.New(fault.Invalid, "the name of the source is missing").Try("warren sources")
	}
	found, err := s.List(ctx, name)
	if err != nil {
		return Listed{}, err
	}
	return found[0], nil
}
