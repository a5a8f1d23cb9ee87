package client

import (
	"context"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/fleet"
	"warren/fleet/search"
)

// SearchFields lists the fields that search expressions can use. It needs no node.
func SearchFields() []*fleetv1.SearchField { return search.Fields() }

// SearchWarnings returns warnings about parts of a query that are valid but probably mistakes. It
// needs no node.
func SearchWarnings(query string) []string { return search.Warnings(query) }

// EventsMissingUntil is fleet.EventsMissingUntil.
func EventsMissingUntil(list *fleetv1.EventsResponse) int64 { return fleet.EventsMissingUntil(list) }

// DeviceRecord converts a device to the record that searches use.
func DeviceRecord(d *warrenv1.Device) *fleetv1.DeviceRecord {
	return &fleetv1.DeviceRecord{
		Id: d.GetId(), Name: d.GetName(), Role: d.GetRole(), Addresses: d.GetAddresses(), Tags: d.GetTags(), Support: d.GetSupport(),
		Site: d.GetSite(), Customer: d.GetCustomer(), Ownership: d.GetOwnership(), Owner: d.GetOwner(), Routes: d.GetRoutes(),
		Online: d.GetOnline(), Revoked: d.GetRevoked(), Joined: d.GetJoined() * 1000, Expires: d.GetExpires() * 1000, State: d.GetState(),
		Asleep: d.GetAsleep(), Final: d.GetFinal(), Unconfirmed: d.GetUnconfirmed(), Removed: d.GetRemoved(),
	}
}

const olderNode = "the running node is an older version of warren"

// searchClient falls back to NodeService if the node has no SearchService, as happens between an
// upgrade and the node's restart.
type searchClient struct {
	fleetv1connect.SearchServiceClient
	node warrenv1connect.NodeServiceClient
}

func newSearchClient(c *connect.Client) searchClient {
	return searchClient{fleetv1connect.NewSearchServiceClient(c), warrenv1connect.NewNodeServiceClient(c)}
}

func (c searchClient) Search(ctx context.Context, req *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) {
	out, searchErr := c.SearchServiceClient.Search(ctx, req)
	isOlderNode := connect.CodeOf(searchErr) == connect.CodeUnimplemented
	if !isOlderNode || len(req.GetSelector()) > 0 { // the fallback supports no selectors
		return out, searchErr
	}

	r, err := c.node.Devices(ctx, &warrenv1.DevicesRequest{Filter: req.GetQuery()})
	if err != nil {
		return nil, err
	}
	out = &fleetv1.SearchResponse{Total: uint32(len(r.GetDevices())), NoInventory: olderNode}
	if req.GetCountBy() == "" {
		for _, d := range r.GetDevices() {
			out.Hits = append(out.Hits, recordOnly(d))
		}
		return out, nil
	}

	counter, err := search.NewCounter(req.GetCountBy())
	if err != nil {
		return nil, err
	}
	if counter.Needs() > search.Record { // the field is in the inventory, which the fallback lacks
		return nil, searchErr
	}

	for _, d := range r.GetDevices() {
		counter.Add(&search.Device{Record: DeviceRecord(d)})
	}
	out.Counts = counter.Counts()
	return out, nil
}

func (c searchClient) Describe(ctx context.Context, req *fleetv1.DescribeRequest) (*fleetv1.DescribeResponse, error) {
	out, err := c.SearchServiceClient.Describe(ctx, req)
	if connect.CodeOf(err) != connect.CodeUnimplemented {
		return out, err
	}

	r, err := c.node.Device(ctx, &warrenv1.DeviceRequest{Device: req.GetDevice()})
	if err != nil {
		return nil, err
	}
	return &fleetv1.DescribeResponse{Hit: recordOnly(r.GetDevice()), NoInventory: olderNode}, nil
}

// recordOnly returns a search hit that has the device's record, but no inventory.
func recordOnly(d *warrenv1.Device) *fleetv1.SearchHit {
	return &fleetv1.SearchHit{Record: DeviceRecord(d), InventoryState: fleetv1.InventoryState_INVENTORY_STATE_NO_CONTROLLER}
}
