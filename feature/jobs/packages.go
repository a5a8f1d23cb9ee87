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

// packageService forwards uploads and downloads of warren's own packages to the controllers.
type packageService struct{ jobs *Jobs }

// Packages returns a client that reads from the controllers' package stores. It may be used once
// the feature is open.
func (js *Jobs) Packages() jobv1connect.PackageServiceClient { return packageService{js} }

func (js *Jobs) packageClient(id identity.NodeID) jobv1connect.PackageServiceClient {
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
	return s.jobs.packageClient(id).Write(ctx, req)
}

// Read implements PackageService. It asks one controller after another, and returns NotFound only
// if all of them lack the package.
func (s packageService) Read(ctx context.Context, req *jobv1.ReadPackageRequest) (*jobv1.ReadPackageResponse, error) {
	var notFoundErr, noAnswerErr error
	all := s.jobs.controllers.Controllers()
	// The request's Skip rotates the list, so that the caller can start with another controller.
	for i := range all {
		r, err := s.jobs.packageClient(all[(i+int(req.GetSkip()&0xff))%len(all)]).Read(ctx, req)
		switch kind := fault.KindOf(err); {
		case err == nil, kind == fault.Invalid:
			return r, err
		case kind == fault.NotFound:
			notFoundErr = err
		default:
			noAnswerErr = err
		}
	}

	if noAnswerErr == nil && notFoundErr != nil {
		return nil, notFoundErr
	}
	return nil, client.Unanswered(noAnswerErr)
}
