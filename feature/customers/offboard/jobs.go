package offboard

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/node/fault"
)

// listAllJobs lists the jobs of a device and a customer. An empty device or customer matches all
// jobs. It fails if the list may be incomplete.
func (a *admin) listAllJobs(ctx context.Context, device, customer string) (*jobv1.ListJobsResponse, error) {
	list, err := a.needs.Jobs.List(ctx, &jobv1.ListJobsRequest{Device: device, Customer: customer, Limit: job.MaxListed})
	if warning := list.GetWarning(); dispatch.IsIncomplete(warning) || strings.Contains(warning, "only the jobs that were run from this machine") {
		return nil, fault.New(fault.Unavailable, "%s", warning).Try("warren status")
	}
	return list, err
}

// standingJobs returns the jobs that controllers may still start, and the jobs that have stopped only
// because their author was revoked.
func (a *admin) standingJobs(ctx context.Context) ([]*jobv1.Job, error) {
	list, err := a.listAllJobs(ctx, "", "")
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list.GetJobs(), func(j *jobv1.Job) bool {
		endedForGood := dispatch.Ended(j.GetState()) && j.GetReason() != dispatch.Orphaned
		return j.GetDirect() || endedForGood
	}), nil
}

// jobItem describes a job, a check or a remediation. The item's Id includes the job's version.
func jobItem(j *jobv1.Job) *item {
	it := &item{Kind: "job", Name: cmp.Or(j.GetTerms().GetName(), j.GetId()[:8]), Id: fmt.Sprintf("%s.%d", j.GetId(), j.GetVersion()), Detail: j.GetSummary()}
	if j.GetTerms().GetCheck() != nil {
		it.Kind = "check"
	} else if j.GetTerms().GetTrigger() != nil {
		it.Kind = "remediation"
	}
	return it
}

// cancelJob cancels a job. A job that has ended meanwhile is no error.
func (a *admin) cancelJob(ctx context.Context, j *jobv1.Job) error {
	_, err := a.needs.Jobs.Cancel(ctx, &jobv1.JobRequest{Job: j.GetId()})
	// Cancel reports a job that has already ended as a conflict without a Reason.
	if fault.KindOf(err) == fault.Conflict && fault.Of(err).Reason == "" {
		return nil
	}
	return err
}
