package jobs

import (
	"context"
	"net/http"
	"slices"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/controller"
	"warren/node/fault"
)

// packageService passes warren's own packages on to the controllers, and from them.
type packageService struct{ jobs *Jobs }

// Packages reads from the controllers' stores, once the feature is open.
func (js *Jobs) Packages() jobv1connect.PackageServiceClient { return packageService{js} }

func (js *Jobs) packagesOn(id identity.NodeID) jobv1connect.PackageServiceClient {
	return jobv1connect.NewPackageServiceClient(rpc.Client(&http.Client{Transport: js.controllers.To(id)}, controller.URL, client.Options()...))
}

// Write implements PackageService.
func (s packageService) Write(ctx context.Context, req *jobv1.WritePackageRequest) (*jobv1.WritePackageResponse, error) {
	if _, err := s.jobs.caller.WhoAdmin(ctx); err != nil {
		return nil, err
	}
	id, err := identity.ParseNodeID(req.GetController())
	if err != nil || !slices.Contains(s.jobs.controllers.Controllers(), id) {
		return nil, fault.New(fault.NotFound, "%.40q is not a controller", req.GetController()).Try("warren controllers")
	}
	return s.jobs.packagesOn(id).Write(ctx, req)
}

// Read implements PackageService. A package is not found only if all controllers say so.
func (s packageService) Read(ctx context.Context, req *jobv1.ReadPackageRequest) (*jobv1.ReadPackageResponse, error) {
	var missing, silent error
	all := s.jobs.controllers.Controllers()
	for i := range all {
		r, err := s.jobs.packagesOn(all[(i+int(req.GetSkip()&0xff))%len(all)]).Read(ctx, req)
		switch kind := fault.KindOf(err); {
		case err == nil, kind == fault.Invalid:
			return r, err
		case kind == fault.NotFound:
			missing = err
		default:
			silent = err
		}
	}
	if silent == nil && missing != nil {
		return nil, missing
	}
	return nil, client.Unanswered(silent)
}
