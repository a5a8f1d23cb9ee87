package jobs

import (
	"context"
	"slices"

	"warren/api/warren/job/v1/jobv1connect"
	"warren/fleet/job/dispatch"
	"warren/node/controller"
	"warren/node/records"
)

// jobsBrokenByRename lists the standing jobs that would lose machines by a rename. Such a job
// cannot be updated along with the rename, since it runs with its author's rights and may need a
// second signature.
func (js *Jobs) jobsBrokenByRename(ctx context.Context, r records.Rename) ([]records.Dependent, error) {
	return js.findBrokenJobs(ctx, js.jobStore(), r)
}

// allJobsBrokenByRename is like jobsBrokenByRename, but looks at all jobs of this controller,
// whoever may see them.
func (js *Jobs) allJobsBrokenByRename(ctx context.Context, r records.Rename) ([]records.Dependent, error) {
	return js.findBrokenJobs(ctx, controller.Client(unfilteredClient{js.Monitoring.HTTPClient()}, jobv1connect.NewJobStoreServiceClient), r)
}

func (js *Jobs) findBrokenJobs(ctx context.Context, store jobv1connect.JobStoreServiceClient, r records.Rename) (dependents []records.Dependent, _ error) {
	stored, err := js.listAllJobs(ctx, store)
	if err != nil {
		return nil, err
	}

	for _, storedJob := range stored.GetJobs() {
		listed, header, err := js.verifyJob(storedJob)
		if err != nil {
			return nil, err
		}
		scope := header.GetScope()
		losesSite := slices.ContainsFunc(scope.GetSites(), r.NamesSite) && !slices.Contains(scope.GetSites(), r.New)
		if !dispatch.Ended(listed.GetState()) && (losesSite || r.Breaks(scope.GetFilter())) {
			dependents = append(dependents, records.Dependent{What: "the job " + header.ID.Short()})
		}
	}
	return dependents, nil
}
