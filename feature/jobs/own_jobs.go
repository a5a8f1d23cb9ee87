package jobs

import (
	"context"
	"slices"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/feature/jobs/direct"
	"warren/fleet/job"
	"warren/node/directory"
	"warren/node/fault"
)

// An "own job" is a direct job that this node has handed out. After a restart, the node restores
// its own jobs from disk. It then asks a controller for their output, and for the results that it
// has missed.

// withoutHidden removes the restored jobs that involve a customer whom the caller may no longer
// see. The controllers show the part of such a job that the caller may see.
func (js *Jobs) withoutHidden(ctx context.Context, own []*direct.Job) []*direct.Job {
	visible := js.caller.Visible(ctx)
	isHidden := func(code string) bool { return !visible.Customer(code) }
	return slices.DeleteFunc(own, func(j *direct.Job) bool {
		return j.Restored && slices.ContainsFunc(j.Summary().GetCustomers(), isHidden)
	})
}

// listOwnJobs returns the direct jobs of this node, newest first.
func (js *Jobs) listOwnJobs(ctx context.Context) []*direct.Job {
	all := js.withoutHidden(ctx, js.direct.List())
	ctx, stop := context.WithTimeout(ctx, directory.OptionalWait)
	defer stop()
	for i, j := range all {
		all[i], _ = js.withReports(ctx, j) // List warns if no controller answers
	}
	return all
}

// findOwnJob returns the direct job with the given name or ID prefix, or nil if this node has none.
func (js *Jobs) findOwnJob(ctx context.Context, nameOrID string) (*direct.Job, error) {
	const minLength = 4
	switch found := js.withoutHidden(ctx, js.direct.Find(nameOrID)); {
	case len(found) == 0 || len(nameOrID) < minLength:
		return nil, nil
	// Several jobs may share a name, and then the first is taken. An ID prefix has to be unique.
	case len(found) > 1 && strings.HasPrefix(found[0].ID.String(), strings.ToLower(nameOrID)):
		return nil, fault.New(fault.Invalid, "%.70q stands for more than one job", nameOrID).Try("the job's id; warren job list shows them")
	default:
		return found[0], nil
	}
}

// withReports completes a job that a stop of this node has interrupted, by adding the results that
// the machines have reported to a controller. It returns j itself if j was not interrupted, or
// after an error.
func (js *Jobs) withReports(ctx context.Context, j *direct.Job) (*direct.Job, error) {
	if !j.Interrupted {
		return j, nil
	}
	reports, err := js.fetchReports(ctx, j, &jobv1.GetJobRequest{})
	if err != nil {
		return j, err
	}
	return j.WithReports(reports), nil
}

// fetchReports returns a controller's results of an own job, for the device or version that req
// asks about.
func (js *Jobs) fetchReports(ctx context.Context, j *direct.Job, req *jobv1.GetJobRequest) ([]*jobv1.Result, error) {
	ctx, stop := context.WithTimeout(ctx, directory.OptionalWait)
	defer stop()
	stored, err := js.jobStore().Get(ctx, &jobv1.GetJobRequest{Job: j.ID.String(), Device: req.GetDevice(), Output: req.GetOutput(), Version: req.GetVersion()})
	// NotFound is no error, since it is possible that no machine has received the job.
	if err != nil && fault.KindOf(err) != fault.NotFound {
		return nil, err
	}
	return stored.GetResults(), nil
}

// showOwnJob answers JobService.Get for a direct job of this node.
func (js *Jobs) showOwnJob(ctx context.Context, j *direct.Job, req *jobv1.GetJobRequest) *jobv1.GetJobResponse {
	j, err := js.withReports(ctx, j)
	out := &jobv1.GetJobResponse{Job: j.Summary(), Work: j.Work}
	if req.GetPastRuns() {
		out.PastRuns = job.PastRuns(j.Results(false), j.Replaced(false))
	}

	out.Results = latestResults(j, req.GetDevice(), req.GetOutput())
	// A request for one device or one version also gets the results that later versions have
	// replaced.
	if req.GetDevice() != "" || req.GetVersion() != 0 {
		out.Results = slices.DeleteFunc(append(out.Results, j.Replaced(req.GetOutput())...), func(r *jobv1.Result) bool {
			if req.GetDevice() != "" {
				return r.GetNode() != req.GetDevice()
			}
			return r.GetVersion() != req.GetVersion()
		})
	}

	if req.GetDevice() == "" {
		slices.SortStableFunc(out.Results, func(a, b *jobv1.Result) int { return job.Pressing(req, a.GetState(), b.GetState()) })
	}
	out.Results, out.More = job.Limited(req, out.GetResults())

	if err == nil && req.GetOutput() && slices.ContainsFunc(out.GetResults(), lacksOutput) {
		err = js.fetchOutput(ctx, j, req, out.GetResults())
	}
	if err != nil {
		out.Warning = "this machine's node was restarted since the job ran, so output and results may be missing: " + fault.Of(err).Message
	}
	return out
}

// lacksOutput reports whether a finished run had output that r does not contain.
func lacksOutput(r *jobv1.Result) bool {
	return job.Over(r.GetState()) && len(r.GetStdout())+len(r.GetStderr()) == 0 && r.GetStdoutSize()+r.GetStderrSize() > 0
}

// fetchOutput fills in the output of the results that were restored from disk.
func (js *Jobs) fetchOutput(ctx context.Context, j *direct.Job, req *jobv1.GetJobRequest, results []*jobv1.Result) error {
	reports, err := js.fetchReports(ctx, j, req)
	byNode := map[string][]*jobv1.Result{}
	for _, report := range reports {
		byNode[report.GetNode()] = append(byNode[report.GetNode()], report)
	}

	for _, r := range results {
		for _, report := range byNode[r.GetNode()] {
			if report.GetVersion() == r.GetVersion() && lacksOutput(r) {
				r.Stdout = report.GetStdout()
				r.Stderr = report.GetStderr()
			}
		}
	}
	return err
}

// latestResults returns a direct job's latest result on one machine, or on all machines if node is
// empty.
func latestResults(j *direct.Job, node string, withOutput bool) []*jobv1.Result {
	return slices.DeleteFunc(j.Results(withOutput), func(r *jobv1.Result) bool { return node != "" && r.GetNode() != node })
}
