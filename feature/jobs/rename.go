package jobs

import (
	"context"
	"slices"

	"warren/api/warren/job/v1/jobv1connect"
	"warren/fleet/job/dispatch"
	"warren/node/controller"
	"warren/node/records"
)

// jobsNaming lists the standing jobs that would lose machines by a rename. None can follow, since a job
// runs with its author's rights and may need a second signature.
func (js *Jobs) jobsNaming(ctx context.Context, r records.Rename) ([]records.Dependent, error) {
	return js.jobsNamingIn(ctx, js.jobStore(), r)
}

// allJobsNaming is jobsNaming for all jobs that this controller has.
func (js *Jobs) allJobsNaming(ctx context.Context, r records.Rename) ([]records.Dependent, error) {
	return js.jobsNamingIn(ctx, controller.Client(unfiltered{js.Monitoring.HTTPClient()}, jobv1connect.NewJobStoreServiceClient), r)
}

func (js *Jobs) jobsNamingIn(ctx context.Context, store jobv1connect.JobStoreServiceClient, r records.Rename) (dependents []records.Dependent, _ error) {
	stored, err := js.allJobs(ctx, store)
	if err != nil {
		return nil, err
	}

	for _, one := range stored.GetJobs() {
		listed, header, err := js.verifyJob(one)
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
