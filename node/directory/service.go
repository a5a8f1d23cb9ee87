package directory

import (
	"context"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/fleet"
	"warren/fleet/search"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
)

// Service implements SearchService, which finds and describes devices and manages saved searches.
type Service struct {
	// Devices is called with the context of each request, except for Fields.
	Devices func(context.Context) *Devices
}

// Search implements SearchService.
func (s Service) Search(ctx context.Context, req *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) {
	return s.Devices(ctx).SearchAll(ctx, req)
}

// Fields implements SearchService.
func (Service) Fields(context.Context, *fleetv1.SearchFieldsRequest) (*fleetv1.SearchFieldsResponse, error) {
	return &fleetv1.SearchFieldsResponse{Fields: search.Fields()}, nil
}

// Describe implements SearchService.
func (s Service) Describe(ctx context.Context, req *fleetv1.DescribeRequest) (*fleetv1.DescribeResponse, error) {
	x := s.Devices(ctx)
	f := x.Finder(ctx)
	record, err := f.findRecord(ctx, req.GetDevice())
	if err != nil {
		return nil, err
	}

	d := search.Device{Record: record}
	out := &fleetv1.DescribeResponse{}
	if record.GetAgentless() != nil {
		_, out.IsSource = f.setSourceOf(record.GetId(), f.Sources(ctx))
	}

	if !record.GetRevoked() && record.GetRole() != client.RoleClient {
		f.callController(ctx, false, func(ctx context.Context) error {
			res, err := f.catalog.Inventory(ctx, &fleetv1.InventoryRequest{Node: d.Record.GetId()})
			d.Summary = res.GetSummary()
			d.Inventory = res.GetInventory()
			out.Linked = res.GetHost()
			return err
		})
	}

	if id, err := identity.ParseNodeID(record.GetAgentless().GetMember()); err == nil {
		if member, ok := x.visibleLog().Device(id); ok {
			x.Peers.LookFirst(ctx)
			out.Linked = searchRecord(x.visibleLog(), member, x.Peers.Sight())
		}
	}

	out.Hit = f.buildHit(d, f.controllerErr == nil)
	out.NoInventory = f.noInventoryReason()
	if out.GetHit().GetInventoryState() != fleetv1.InventoryState_INVENTORY_STATE_REPORTED {
		return out, nil
	}

	out.Inventory = d.Inventory
	if req.GetJson() {
		out.Hit.InventoryJson, err = search.NewEncoder(search.Packages).Encode(&d)
	}
	return out, err
}

// Events implements SearchService.
func (s Service) Events(ctx context.Context, req *fleetv1.EventsRequest) (out *fleetv1.EventsResponse, _ error) {
	f := s.Devices(ctx).Finder(ctx)
	f.callController(ctx, true, func(ctx context.Context) (err error) {
		out, err = f.catalog.Events(ctx, req)
		return err
	})
	return out, f.controllerErr
}

// SavedSearches implements SearchService.
func (s Service) SavedSearches(ctx context.Context, _ *fleetv1.SavedSearchesRequest) (*fleetv1.SavedSearchesResponse, error) {
	versions, err := s.Devices(ctx).Documents.List(ctx, fleet.SearchDocument)
	out := &fleetv1.SavedSearchesResponse{}
	for _, v := range versions {
		out.Searches = append(out.Searches, savedSearch(v))
	}
	return out, err
}

// SaveSearch implements SearchService. It runs the query first, since a mistyped
// field shows only then.
func (s Service) SaveSearch(ctx context.Context, req *fleetv1.SaveSearchRequest) (*fleetv1.SavedSearch, error) {
	x := s.Devices(ctx)
	f := x.Finder(ctx)
	name := req.GetName()
	query := strings.TrimSpace(req.GetQuery())

	switch _, lookupErr := f.devices.Live(name); {
	case !isSearchName(name):
		return nil, fault.New(fault.Invalid, "a search cannot be called %.70q", name).Try("1 to %d of a-z, 0-9 and -, such as low-disk", identity.MaxName)
	case lookupErr == nil:
		return nil, fault.New(fault.Invalid, "%q is a device", name).Try("another name for the search")
	case query == "":
		return nil, fault.New(fault.Invalid, "the search is empty").Try("true, to match every machine")
	}

	all, _ := f.WithAgentless(ctx, f.All(ctx))
	if _, ok := f.agentlessByName(name, all); ok {
		return nil, fault.New(fault.Invalid, "%q is a device", name).Try("another name for the search")
	}
	if source, _ := f.setSourceOf(name, f.Sources(ctx)); source != nil {
		return nil, fault.New(fault.Invalid, "%q is a source", name).Try("another name for the search")
	}

	if _, err := f.matchQuery(ctx, query, all); err != nil {
		return nil, err
	}
	if len(f.Sources(ctx)) > 0 {
		if _, err := f.findOnController(ctx, &fleetv1.FindRequest{Query: query, RecordsOnly: true, Limit: 1}); err != nil {
			return nil, err
		}
	}

	stored, err := x.Documents.Read(ctx, fleet.SearchDocument, &name)
	if err != nil {
		return nil, x.Documents.Refused(err)
	}
	draft := document.Draft{Kind: fleet.SearchDocument, Name: name, Body: []byte(query)}
	if draft.Customer, err = x.Documents.CustomerFor(ctx, req.Customer, stored.InForce()); err != nil {
		return nil, err
	}

	v, err := x.Documents.Write(ctx, draft)
	return savedSearch(v), err
}

// RemoveSearch implements SearchService.
func (s Service) RemoveSearch(ctx context.Context, req *fleetv1.RemoveSearchRequest) (*fleetv1.SavedSearch, error) {
	x := s.Devices(ctx)
	v, err := x.Documents.Get(ctx, fleet.SearchDocument, req.GetName())
	switch {
	case fault.KindOf(err) == fault.NotFound:
		err = fault.Of(err).Try("warren searches")
	case err == nil && !req.GetDryRun():
		_, err = x.Documents.Delete(ctx, fleet.SearchDocument, req.GetName())
	}
	return savedSearch(v), err
}

func savedSearch(v *fleetv1.DocumentVersion) *fleetv1.SavedSearch {
	return &fleetv1.SavedSearch{Name: v.GetName(), Query: string(v.GetBody()), Author: v.GetAuthor(), Time: v.GetTime(), Customer: v.GetCustomer()}
}
