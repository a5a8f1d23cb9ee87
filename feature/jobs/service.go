package jobs

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/proposer"
)

// defaultListLimit is the number of jobs that List returns if the request has no limit.
const defaultListLimit = 200

// hiddenWork replaces the summary of a job whose work the caller may not see.
const hiddenWork = "(hidden)"

// jobService serves both the jobs that controllers know and this node's direct jobs.
type jobService struct{ jobs *Jobs }

func (js *Jobs) jobStore() jobv1connect.JobStoreServiceClient {
	return controller.Client(js.controllers, jobv1connect.NewJobStoreServiceClient)
}

// listAllJobs lists the jobs for a decision that must not overlook any. A controller that has just
// started has an incomplete list, so listAllJobs waits for it, as long as a change would.
func (js *Jobs) listAllJobs(ctx context.Context, store jobv1connect.JobStoreServiceClient) (*jobv1.StoredJobs, error) {
	for deadline := time.Now().Add(proposer.Patience); ; {
		stored, err := store.List(ctx, &jobv1.ListJobsRequest{Limit: job.MaxListed, ExtendedSchedules: true, ManyDevices: true})
		if !dispatch.IsIncomplete(stored.GetWarning()) {
			return stored, err
		}
		if time.Now().After(deadline) || !retry.Pause(ctx, time.Second) {
			return nil, incompleteListError(stored)
		}
	}
}

func incompleteListError(stored *jobv1.StoredJobs) error {
	return fault.New(fault.Unavailable, "it is not certain which jobs there are: %s", stored.GetWarning()).Try("again in a moment, then warren status").
		Says(fault.ControllerNotReady)
}

// resolveDeviceID returns the ID of the named device, which may be revoked or have no agent. It
// returns "" if device is empty.
func (js *Jobs) resolveDeviceID(ctx context.Context, device string) (string, error) {
	// An ID that has a source is already the ID of a device without an agent.
	if device == "" || fleet.SourceOf(device) != "" {
		return device, nil
	}

	d, err := directory.Find(js.machine.Shown(), device)
	// No member has this name, so look among the devices without an agent.
	if fault.KindOf(err) == fault.NotFound {
		if _, named, _ := js.selectDevices(ctx, js.devices.Finder(ctx), []string{device}, nil, false, nil); len(named) == 1 && strings.EqualFold(named[0].Record.GetName(), device) {
			return named[0].Record.GetId(), nil
		}
	}
	return d.ID.String(), err
}

// List implements JobService.
func (s jobService) List(ctx context.Context, req *jobv1.ListJobsRequest) (*jobv1.ListJobsResponse, error) {
	js := s.jobs
	if err := js.caller.Reader(ctx); err != nil {
		return nil, err
	}
	var err error
	if req.Device, err = js.resolveDeviceID(ctx, req.GetDevice()); err != nil {
		return nil, err
	}

	// List this node's direct jobs first.
	response := &jobv1.ListJobsResponse{}
	ownIDs := map[string]bool{}
	visible := js.caller.Visible(ctx)
	for _, j := range js.listOwnJobs(ctx) {
		results := latestResults(j, req.GetDevice(), false)
		// Direct jobs are not started by alerts, so a request about alerts or remediations lists
		// none.
		if req.GetAlert() != "" || req.GetRemediations() || !includesCustomer(req.GetCustomer(), results) {
			continue
		}
		summary := j.Summary()
		summary.Customers = slices.DeleteFunc(summary.GetCustomers(), func(code string) bool { return !visible.Customer(code) })
		if req.GetCustomer() != "" && !slices.Contains(summary.GetCustomers(), identity.CustomerCode(req.GetCustomer())) {
			continue
		}
		ownIDs[j.ID.String()] = true
		if req.GetAttentionSince() != 0 && failsOnlyElsewhere(req.GetCustomer(), results) {
			continue
		}
		response.Jobs = append(response.Jobs, summary)
		if req.GetDevice() != "" {
			response.Results = append(response.Results, results...)
		}
	}

	// Add the jobs that the controllers know.
	wait := directory.RequiredWait
	if len(ownIDs) > 0 {
		wait = directory.OptionalWait
	}
	listCtx, stop := context.WithTimeout(ctx, wait)
	defer stop()
	// Without these two flags, a controller of release 069cf475 leaves some jobs out.
	req.ExtendedSchedules = true
	req.ManyDevices = true
	stored, err := js.jobStore().List(listCtx, req)
	if err != nil && listCtx.Err() != nil {
		err = fault.New(fault.Unavailable, "no controller answered within %s", wait).Try("warren status").Says(fault.NoController)
	}

	switch {
	case err == nil:
		response.Warning = stored.GetWarning()
	case len(ownIDs) == 0:
		return nil, err
	default:
		response.Warning = "only the jobs that were run from this machine are listed: " + fault.Of(err).Message
	}

	for _, storedJob := range stored.GetJobs() {
		j, _, err := js.verifyJob(storedJob)
		if err != nil {
			return nil, err
		}
		if !ownIDs[j.GetId()] {
			response.Jobs = append(response.Jobs, j)
		}
	}
	if since := req.GetAttentionSince(); since != 0 {
		response.Jobs = slices.DeleteFunc(response.Jobs, func(j *jobv1.Job) bool { return !job.NeedsAttention(j, j, since) })
	}

	// Keep the newest jobs, and only their results. For a direct job that this node still has, take
	// only the results of earlier versions from the controller.
	versions := map[string]uint32{}
	slices.SortStableFunc(response.Jobs, func(a, b *jobv1.Job) int { return cmp.Compare(b.GetCreated(), a.GetCreated()) })
	response.Jobs = response.GetJobs()[:min(len(response.GetJobs()), int(cmp.Or(req.GetLimit(), defaultListLimit)))]
	for _, j := range response.GetJobs() {
		versions[j.GetId()] = j.GetVersion()
	}

	for _, r := range stored.GetResults() {
		if !ownIDs[r.GetJob()] || r.GetVersion() < versions[r.GetJob()] {
			response.Results = append(response.Results, r)
		}
	}
	response.Results = slices.DeleteFunc(response.Results, func(r *jobv1.Result) bool { return versions[r.GetJob()] == 0 })
	return response, nil
}

// failsOnlyElsewhere reports whether a direct job has failed on some machines, but on none of the
// customer with the given code.
func failsOnlyElsewhere(code string, results []*jobv1.Result) bool {
	failed := slices.DeleteFunc(slices.Clone(results), func(r *jobv1.Result) bool { return !job.HasFailed(r.GetState()) })
	return len(failed) > 0 && !includesCustomer(code, failed)
}

// includesCustomer reports whether any of the results belongs to the customer with the given code.
// An empty code matches every result.
func includesCustomer(code string, results []*jobv1.Result) bool {
	return slices.ContainsFunc(results, func(r *jobv1.Result) bool { return job.Belongs(r.GetCustomer(), code) })
}

// hasCustomers reports whether any member that is visible to this machine belongs to a customer.
func (js *Jobs) hasCustomers() bool {
	for d := range js.machine.Shown().Devices() {
		if d.Customer != "" {
			return true
		}
	}
	return false
}

// Get implements JobService.
func (s jobService) Get(ctx context.Context, req *jobv1.GetJobRequest) (*jobv1.GetJobResponse, error) {
	js := s.jobs
	if err := js.caller.Reader(ctx); err != nil {
		return nil, err
	}
	var err error
	if req.Device, err = js.resolveDeviceID(ctx, req.GetDevice()); err != nil {
		return nil, err
	}

	own, err := js.findOwnJob(ctx, req.GetJob())
	if err != nil {
		return nil, err
	}
	if own != nil {
		return js.showOwnJob(ctx, own, req), nil
	}

	j, err := js.fetchJob(ctx, req)
	if err != nil {
		return nil, err
	}
	return j.response, nil
}

// verifiedJob is a job that a controller has sent and this machine has verified.
type verifiedJob struct {
	job.Header
	response *jobv1.GetJobResponse
	// full is the signed job with its work and targets. It is nil for a direct job, after a request
	// with a limit, and if the caller may not read the work.
	full *job.Job
}

// fetchJob gets a job from a controller, and verifies it.
func (js *Jobs) fetchJob(ctx context.Context, req *jobv1.GetJobRequest) (*verifiedJob, error) {
	req.ManyDevices = true // without it, a controller of release 069cf475 refuses a large job
	stored, err := js.jobStore().Get(ctx, req)
	if err != nil {
		return nil, err
	}
	if len(stored.GetJobs()) != 1 {
		return nil, unverifiedJobError(errors.New("the answer has no job"))
	}

	storedJob := stored.GetJobs()[0]
	verified := &verifiedJob{response: &jobv1.GetJobResponse{Results: stored.GetResults(), Warning: stored.GetWarning(), More: stored.GetMore(), PastRuns: stored.GetPastRuns()}}
	if verified.response.Job, verified.Header, err = js.verifyJob(storedJob); err != nil {
		return nil, err
	}
	if nameOrID := req.GetJob(); verified.GetTerms().GetName() != nameOrID && !strings.HasPrefix(verified.ID.String(), strings.ToLower(nameOrID)) {
		return nil, unverifiedJobError(errors.New("it is not the one that was asked for"))
	}
	if len(verified.GetScope().GetDevices()) > 0 {
		js.showSourceNames(ctx, verified.response.GetJob().GetScope())
	}

	// The controller has sent no work if the job is direct, or if the caller may not read the work.
	if len(storedJob.GetSigned().GetWork()) == 0 {
		return verified, nil
	}
	if verified.response.Work, err = verified.WorkOf(storedJob.GetSigned()); err != nil {
		return nil, unverifiedJobError(err)
	}
	verified.response.Job.Summary = job.Summary(verified.response.GetWork())

	if req.GetLimit() > 0 {
		return verified, nil
	}
	if verified.full, err = job.Open(storedJob.GetSigned()); err != nil {
		return nil, unverifiedJobError(err)
	}
	for _, id := range verified.full.Targets {
		verified.response.Targets = append(verified.response.Targets, cmp.Or(verified.full.Polled[id].GetName(), js.targetName(id)))
	}
	for _, target := range verified.full.Kept() {
		verified.response.Kept = append(verified.response.Kept, cmp.Or(target.Polled.GetName(), js.targetName(target.ID)))
	}
	return verified, nil
}

func (js *Jobs) targetName(id identity.NodeID) string {
	if d, ok := js.machine.Shown().Device(id); ok {
		return d.Name
	}
	return id.String()
}

func unverifiedJobError(err error) error {
	return fault.New(fault.Conflict, "a controller sent a job that this machine cannot verify: %w", err).Try("again in a moment, then warren audit verify").
		Says(fault.ControllerWrong)
}

// verifyJob checks the signed manifest of a stored job, and returns the job as users see it. Every
// field that the manifest has is taken from there. Only the job's progress is taken on the
// controller's word.
func (js *Jobs) verifyJob(stored *jobv1.StoredJob) (*jobv1.Job, job.Header, error) {
	if stored.GetSigned() == nil && js.machine.Shown().Hides() {
		// The controller has withheld the manifest, because the job is also for customers that are
		// hidden from this machine. Such an unverified job is only shown. Nothing is signed or run
		// on the basis of it.
		progress := stored.GetProgress()
		id, err := hex.DecodeString(progress.GetId())
		if err != nil || len(id) != len(job.ID{}) {
			return nil, job.Header{}, unverifiedJobError(errors.New("it has no ID"))
		}
		progress.Summary = cmp.Or(progress.GetSummary(), hiddenWork)
		progress.ApprovedBy = ""
		progress.Digest = nil
		return progress, job.Header{ID: job.ID(id), Manifest: &jobv1.Manifest{User: progress.GetUser(), Direct: progress.GetDirect()}}, nil
	}

	h, err := job.OpenManifest(stored.GetSigned().GetManifest())
	if err != nil {
		return nil, h, unverifiedJobError(err)
	}

	log := js.machine.Trust()
	progress := stored.GetProgress()
	digest := identity.HashOf(stored.GetSigned().GetManifest())
	author, known := log.Technician(h.GetAuthor())
	if mesh := log.Mesh(); !known || !bytes.Equal(h.GetMesh(), mesh[:]) {
		return nil, h, unverifiedJobError(job.ErrStranger)
	}

	out := &jobv1.Job{
		Id: h.ID.String(), Version: h.GetVersion(), Digest: digest[:], Author: author.Name, Created: h.GetCreated(), Expires: h.GetExpires(),
		User: h.GetUser(), Terms: h.GetTerms(), Direct: h.GetDirect(), Scope: js.scopeWords(h.GetScope()), Targets: progress.GetTargets(),
		Summary: cmp.Or(progress.GetSummary(), hiddenWork), State: progress.GetState(), Reason: progress.GetReason(), Counts: progress.GetCounts(), Ring: progress.GetRing(), Rings: progress.GetRings(), Next: progress.GetNext(),
		Customers: progress.GetCustomers(), AuthorKey: author.Key, Kept: progress.GetKept(), FailedEarlier: progress.GetFailedEarlier(),
	}
	if signed := h.GetTargetCount(); signed > 0 {
		out.Targets = signed + progress.GetKept()
	}
	// A signature by an admin other than the author is an approval.
	for _, key := range h.Signers {
		if t, ok := log.Technician(key); ok && t.Admin && !bytes.Equal(key, h.GetAuthor()) {
			out.ApprovedBy = t.Name
		}
	}
	return out, h, nil
}

// scopeWords returns a scope as the words of a selector. The filter comes last, since it only
// narrows the other words.
func (js *Jobs) scopeWords(s *jobv1.Scope) (out []string) {
	if s.GetAll() {
		out = append(out, "true")
	}
	for _, node := range s.GetNodes() {
		var id identity.NodeID
		copy(id[:], node)
		out = append(out, js.targetName(id))
	}

	add := func(prefix string, names []string) {
		for _, name := range names {
			out = append(out, prefix+name)
		}
	}
	add("", s.GetDevices())
	add("tag:", s.GetTags())
	add("site:", s.GetSites())
	add("customer:", s.GetCustomers())
	if s.GetFilter() != "" {
		out = append(out, "where "+s.GetFilter())
	}
	return out
}
