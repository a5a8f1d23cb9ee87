package directory

import (
	"context"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/search"
	"warren/mesh/identity"
	"warren/node/client"
)

// Service implements SearchService for this node's CLI and web console. It finds and describes
// devices, and manages saved searches: named queries that controllers store as signed documents.
//
// A device is a member of the mesh, or is agentless: polled from a source such as a cloud account.
// Each request uses one Finder, which records a failed call to a controller in controllerErr.
type Service struct {
	// Devices is called with the context of each request, except for Fields.
	Devices func(context.Context) *Devices
}

// Search implements SearchService.
func (s Service) Search(ctx context.Context, req *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) {
	found, err := s.Devices(ctx).SearchAll(ctx, req)
	if req.GetBrief() {
		for i, hit := range found.GetHits() {
			found.Hits[i] = briefHit(hit)
		}
	}
	return found, err
}

// briefHit keeps what SearchRequest.brief promises. The summary's node names the device.
func briefHit(hit *fleetv1.SearchHit) *fleetv1.SearchHit {
	whole := hit.GetSummary()
	if whole == nil {
		return &fleetv1.SearchHit{}
	}

	brief := &fleetv1.DeviceSummary{Node: hit.GetRecord().GetId(), LastSeen: whole.GetLastSeen(), Users: whole.GetUsers()}
	if readings := whole.GetReadings(); readings != nil {
		brief.Readings = &fleetv1.LatestReadings{Time: readings.GetTime(), FullestDisk: readings.GetFullestDisk()}
	}
	if inventory := whole.GetInventory(); inventory != nil {
		brief.Inventory = &fleetv1.Inventory{Os: inventory.GetOs(), Updates: inventory.GetUpdates()}
	}
	return &fleetv1.SearchHit{Summary: brief}
}

// Fields implements SearchService.
func (Service) Fields(context.Context, *fleetv1.SearchFieldsRequest) (*fleetv1.SearchFieldsResponse, error) {
	return &fleetv1.SearchFieldsResponse{Fields: search.Fields()}, nil
}

// Describe returns one device with its inventory. If no controller responds, it still returns the
// device's record, and says why the inventory is missing.
func (s Service) Describe(ctx context.Context, req *fleetv1.DescribeRequest) (*fleetv1.DescribeResponse, error) {
	dir := s.Devices(ctx)
	finder := dir.Finder(ctx)
	record, err := finder.findRecord(ctx, req.GetDevice())
	if err != nil {
		return nil, err
	}

	device := search.Device{Record: record}
	out := &fleetv1.DescribeResponse{}
	if record.GetAgentless() != nil {
		_, out.IsSource = finder.findSource(record.GetId(), finder.Sources(ctx))
	}

	// Revoked machines and stock WireGuard clients have no inventory to fetch.
	if !record.GetRevoked() && record.GetRole() != client.RoleClient {
		finder.callController(ctx, responseOptional, func(ctx context.Context) error {
			res, err := finder.catalog.Inventory(ctx, &fleetv1.InventoryRequest{Node: device.Record.GetId()})
			device.Summary = res.GetSummary()
			device.Inventory = res.GetInventory()
			out.Linked = res.GetHost() // the polled virtual machine that this member runs on
			return err
		})
	}

	// Conversely, link a polled virtual machine to the member that runs on it.
	if id, err := identity.ParseNodeID(record.GetAgentless().GetMember()); err == nil {
		if member, ok := dir.visibleLog().Device(id); ok {
			dir.Peers.LookFirst(ctx) // finds out who is online
			out.Linked = searchRecord(dir.visibleLog(), member, dir.Peers.Sight())
		}
	}

	isReadable := finder.controllerErr == nil
	out.Hit = finder.buildHit(device, isReadable)
	out.NoInventory = finder.noInventoryReason()
	if out.GetHit().GetInventoryState() != fleetv1.InventoryState_INVENTORY_STATE_REPORTED {
		return out, nil
	}

	out.Inventory = device.Inventory
	if req.GetJson() {
		out.Hit.InventoryJson, err = search.NewEncoder(search.Packages).Encode(&device)
	}
	return out, err
}

// Events implements SearchService.
func (s Service) Events(ctx context.Context, req *fleetv1.EventsRequest) (out *fleetv1.EventsResponse, _ error) {
	finder := s.Devices(ctx).Finder(ctx)
	finder.callController(ctx, responseRequired, func(ctx context.Context) (err error) {
		out, err = finder.catalog.Events(ctx, req)
		return err
	})
	return out, finder.controllerErr
}
