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

// An own job is a direct job that this node has handed out. One from before the node's start is
// restored from disk, and gets its output, and whatever happened meanwhile, from a controller.

// withoutHidden leaves out the restored jobs of customers that the caller may no longer see. The
// controllers show what is left of those.
func (js *Jobs) withoutHidden(ctx context.Context, own []*direct.Job) []*direct.Job {
	visible := js.caller.Visible(ctx)
	isHidden := func(code string) bool { return !visible.Customer(code) }
	return slices.DeleteFunc(own, func(j *direct.Job) bool {
		return j.Restored && slices.ContainsFunc(j.Summary().GetCustomers(), isHidden)
	})
}

// listOwnJobs returns them newest first.
func (js *Jobs) listOwnJobs(ctx context.Context) []*direct.Job {
	all := js.withoutHidden(ctx, js.direct.List())
	ctx, stop := context.WithTimeout(ctx, directory.OptionalWait)
	defer stop()
	for i, j := range all {
		all[i], _ = js.withReports(ctx, j) // List warns if no controller answers
	}
	return all
}

// ownJob is the direct job that word names, if this node has it.
func (js *Jobs) ownJob(ctx context.Context, word string) (*direct.Job, error) {
	const shortest = 4
	switch found := js.withoutHidden(ctx, js.direct.Find(word)); {
	case len(found) == 0 || len(word) < shortest:
		return nil, nil
	case len(found) > 1 && strings.HasPrefix(found[0].ID.String(), strings.ToLower(word)):
		return nil, fault.New(fault.Invalid, "%.70q stands for more than one job", word).Try("the job's id; warren job list shows them")
	default:
		return found[0], nil
	}
}

// withReports completes a job that was interrupted by a stop of this node. It returns any other job
// as it is, and also after an error.
func (js *Jobs) withReports(ctx context.Context, j *direct.Job) (*direct.Job, error) {
	if !j.Interrupted {
		return j, nil
	}
	reports, err := js.reportsOf(ctx, j, &jobv1.GetJobRequest{})
	if err != nil {
		return j, err
	}
	return j.WithReports(reports), nil
}

// reportsOf returns the results that a controller has of an own job, for the device or run of req.
func (js *Jobs) reportsOf(ctx context.Context, j *direct.Job, req *jobv1.GetJobRequest) ([]*jobv1.Result, error) {
	ctx, stop := context.WithTimeout(ctx, directory.OptionalWait)
	defer stop()
	stored, err := js.jobStore().Get(ctx, &jobv1.GetJobRequest{Job: j.ID.String(), Device: req.GetDevice(), Output: req.GetOutput(), Version: req.GetVersion()})
	if err != nil && fault.KindOf(err) != fault.NotFound { // no machine may have got the job
		return nil, err
	}
	return stored.GetResults(), nil
}

// showOwnJob answers Get.
func (js *Jobs) showOwnJob(ctx context.Context, j *direct.Job, req *jobv1.GetJobRequest) *jobv1.GetJobResponse {
	j, err := js.withReports(ctx, j)
	out := &jobv1.GetJobResponse{Job: j.Summary(), Work: j.Work}
	if req.GetPastRuns() {
		out.PastRuns = job.PastRuns(j.Results(false), j.Replaced(false))
	}

	out.Results = resultsOn(j, req.GetDevice(), req.GetOutput())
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

func lacksOutput(r *jobv1.Result) bool {
	return job.Over(r.GetState()) && len(r.GetStdout())+len(r.GetStderr()) == 0 && r.GetStdoutSize()+r.GetStderrSize() > 0
}

// fetchOutput fills in the output of the results that were restored from disk.
func (js *Jobs) fetchOutput(ctx context.Context, j *direct.Job, req *jobv1.GetJobRequest, results []*jobv1.Result) error {
	reports, err := js.reportsOf(ctx, j, req)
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

// resultsOn are a direct job's latest results on one machine, or on all if node is empty.
func resultsOn(j *direct.Job, node string, output bool) []*jobv1.Result {
	return slices.DeleteFunc(j.Results(output), func(r *jobv1.Result) bool { return node != "" && r.GetNode() != node })
}
