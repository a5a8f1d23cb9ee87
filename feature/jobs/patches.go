package jobs

import (
	"context"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/patch"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/controller"
)

// patchService reports which updates are pending, and which ones jobs have installed.
type patchService struct{ jobs *Jobs }

// Pending implements PatchService.
func (s patchService) Pending(ctx context.Context, req *jobv1.PendingPatchesRequest) (*jobv1.PendingPatches, error) {
	catalog, err := controller.ClientFor(ctx, s.jobs.caller, s.jobs.controllers, fleetv1connect.NewCatalogServiceClient)
	if err != nil {
		return nil, err
	}
	found, err := s.findMachines(ctx, req)
	if err != nil {
		return nil, err
	}
	return patch.Overview(ctx, found, req.GetUpdates(), time.Now(), catalog.Inventory)
}

// Count implements PatchService.
func (s patchService) Count(ctx context.Context, req *jobv1.PendingPatchesRequest) (*jobv1.PatchCounts, error) {
	if err := s.jobs.caller.Reader(ctx); err != nil {
		return nil, err
	}

	found, err := s.findMachines(ctx, req)
	if err != nil {
		return nil, err
	}
	return patch.Count(found, time.Now())
}

func (s patchService) findMachines(ctx context.Context, req *jobv1.PendingPatchesRequest) (*fleetv1.SearchResponse, error) {
	search := &fleetv1.SearchRequest{Selector: req.GetSelector(), WithoutMany: true}
	if code := req.GetCustomer(); code != "" {
		// The customer goes into the query, which narrows the result. As a word of the selector it
		// would add machines.
		search.Query = "customer:" + identity.CustomerCode(code)
	}
	return s.jobs.devices.Search(ctx, search)
}

// Log implements PatchService. Without a selector, the log includes revoked machines.
func (s patchService) Log(ctx context.Context, req *jobv1.PatchLogRequest) (*jobv1.PatchLog, error) {
	found, err := s.jobs.devices.Search(ctx, &fleetv1.SearchRequest{Selector: req.GetSelector(), RecordsOnly: true})
	if err != nil {
		return nil, err
	}

	var machines []*fleetv1.DeviceRecord
	for _, hit := range found.GetHits() {
		if hit.GetRecord().GetRole() != client.RoleClient {
			machines = append(machines, hit.GetRecord())
		}
	}
	return patch.Log(ctx, jobService(s), machines, req, time.Now())
}
