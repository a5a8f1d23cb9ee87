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

// defaultJobs is how many jobs a list has.
const defaultJobs = 200

// hiddenWork stands for a summary that controllers keep from this reader.
const hiddenWork = "(hidden)"

// jobService answers for the jobs that controllers know, and this node's direct ones.
type jobService struct{ jobs *Jobs }

func (js *Jobs) jobStore() jobv1connect.JobStoreServiceClient {
	return controller.Client(js.controllers, jobv1connect.NewJobStoreServiceClient)
}

// allJobs lists the jobs for a decision that must not overlook any. Like the change that follows, it
// waits for a controller that has just started.
func (js *Jobs) allJobs(ctx context.Context, store jobv1connect.JobStoreServiceClient) (*jobv1.StoredJobs, error) {
	for deadline := time.Now().Add(proposer.Patience); ; {
		stored, err := store.List(ctx, &jobv1.ListJobsRequest{Limit: job.MaxListed, ExtendedSchedules: true, ManyDevices: true})
		if !dispatch.IsIncomplete(stored.GetWarning()) {
			return stored, err
		}
		if time.Now().After(deadline) || !retry.Pause(ctx, time.Second) {
			return nil, uncertainJobs(stored)
		}
	}
}

func uncertainJobs(stored *jobv1.StoredJobs) error {
	return fault.New(fault.Unavailable, "it is not certain which jobs there are: %s", stored.GetWarning()).Try("again in a moment, then warren status")
}

// nodeOf is the ID of a device, which may be revoked or have no agent; empty for none.
func (js *Jobs) nodeOf(ctx context.Context, device string) (string, error) {
	if device == "" || fleet.SourceOf(device) != "" {
		return device, nil
	}
	d, err := directory.Find(js.machine.Shown(), device)
	if fault.KindOf(err) == fault.NotFound {
		if _, named, _ := js.selectAmong(ctx, js.devices.Finder(ctx), []string{device}, nil, false, nil); len(named) == 1 && strings.EqualFold(named[0].Record.GetName(), device) {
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
	if req.Device, err = js.nodeOf(ctx, req.GetDevice()); err != nil {
		return nil, err
	}
	out := &jobv1.ListJobsResponse{}
	own := map[string]bool{}
	visible := js.caller.Visible(ctx)
	for _, j := range js.listOwnJobs(ctx) {
		results := resultsOn(j, req.GetDevice(), false)
		if req.GetAlert() != "" || req.GetRemediations() || !anyOf(req.GetCustomer(), results) {
			continue
		}
		summary := j.Summary()
		summary.Customers = slices.DeleteFunc(summary.GetCustomers(), func(code string) bool { return !visible.Customer(code) })
		if req.GetCustomer() != "" && !slices.Contains(summary.GetCustomers(), identity.CustomerCode(req.GetCustomer())) {
			continue
		}
		own[j.ID.String()] = true
		if req.GetAttentionSince() != 0 && failsOnlyElsewhere(req.GetCustomer(), results) {
			continue
		}
		out.Jobs = append(out.Jobs, summary)
		if req.GetDevice() != "" {
			out.Results = append(out.Results, results...)
		}
	}
	wait := directory.RequiredWait
	if len(own) > 0 {
		wait = directory.OptionalWait
	}
	asking, stop := context.WithTimeout(ctx, wait)
	defer stop()
	// Without these two, a controller of 069cf475 leaves some jobs out.
	req.ExtendedSchedules = true
	req.ManyDevices = true
	stored, err := js.jobStore().List(asking, req)
	if err != nil && asking.Err() != nil {
		err = fault.New(fault.Unavailable, "no controller answered within %s", wait).Try("warren status")
	}
	switch {
	case err == nil:
		out.Warning = stored.GetWarning()
	case len(own) == 0:
		return nil, err
	default:
		out.Warning = "only the jobs that were run from this machine are listed: " + fault.Of(err).Message
	}
	for _, one := range stored.GetJobs() {
		j, _, err := js.verifyJob(one)
		if err != nil {
			return nil, err
		}
		if !own[j.GetId()] {
			out.Jobs = append(out.Jobs, j)
		}
	}
	if since := req.GetAttentionSince(); since != 0 {
		out.Jobs = slices.DeleteFunc(out.Jobs, func(j *jobv1.Job) bool { return !job.NeedsAttention(j, j, since) })
	}
	// Of a job that this node still has, controllers add only earlier versions.
	versions := map[string]uint32{}
	slices.SortStableFunc(out.Jobs, func(a, b *jobv1.Job) int { return cmp.Compare(b.GetCreated(), a.GetCreated()) })
	out.Jobs = out.GetJobs()[:min(len(out.GetJobs()), int(cmp.Or(req.GetLimit(), defaultJobs)))]
	for _, j := range out.GetJobs() {
		versions[j.GetId()] = j.GetVersion()
	}
	for _, r := range stored.GetResults() {
		if !own[r.GetJob()] || r.GetVersion() < versions[r.GetJob()] {
			out.Results = append(out.Results, r)
		}
	}
	out.Results = slices.DeleteFunc(out.Results, func(r *jobv1.Result) bool { return versions[r.GetJob()] == 0 })
	return out, nil
}

// failsOnlyElsewhere reports whether some of a direct job's results have failed, but none at the
// customer with a code.
func failsOnlyElsewhere(code string, results []*jobv1.Result) bool {
	failed := slices.DeleteFunc(slices.Clone(results), func(r *jobv1.Result) bool { return !job.HasFailed(r.GetState()) })
	return len(failed) > 0 && !anyOf(code, failed)
}

// anyOf reports whether one of a direct job's results is of the customer with a code. Every result
// is of the empty code.
func anyOf(code string, results []*jobv1.Result) bool {
	return slices.ContainsFunc(results, func(r *jobv1.Result) bool { return job.Belongs(r.GetCustomer(), code) })
}

// hasCustomers reports whether any member that this machine is shown has a customer.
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
	if req.Device, err = js.nodeOf(ctx, req.GetDevice()); err != nil {
		return nil, err
	}
	own, err := js.ownJob(ctx, req.GetJob())
	if err != nil {
		return nil, err
	}
	if own != nil {
		return js.showOwnJob(ctx, own, req), nil
	}
	j, err := js.heldJob(ctx, req)
	if err != nil {
		return nil, err
	}
	return j.shown, nil
}

// heldJob is a controller's answer for one job, verified.
type heldJob struct {
	job.Header
	shown *jobv1.GetJobResponse
	// whole is nil for a direct job, after a request with a limit, and where the caller may not read the work.
	whole *job.Job
}

func (js *Jobs) heldJob(ctx context.Context, req *jobv1.GetJobRequest) (*heldJob, error) {
	req.ManyDevices = true // without it, a controller of 069cf475 refuses a large job
	stored, err := js.jobStore().Get(ctx, req)
	if err != nil {
		return nil, err
	}
	if len(stored.GetJobs()) != 1 {
		return nil, unverifiedJob(errors.New("the answer has no job"))
	}
	one := stored.GetJobs()[0]
	out := &heldJob{shown: &jobv1.GetJobResponse{Results: stored.GetResults(), Warning: stored.GetWarning(), More: stored.GetMore(), PastRuns: stored.GetPastRuns()}}
	if out.shown.Job, out.Header, err = js.verifyJob(one); err != nil {
		return nil, err
	}
	if word := req.GetJob(); out.GetTerms().GetName() != word && !strings.HasPrefix(out.ID.String(), strings.ToLower(word)) {
		return nil, unverifiedJob(errors.New("it is not the one that was asked for"))
	}
	if len(out.GetScope().GetDevices()) > 0 {
		js.nameSources(ctx, out.shown.GetJob().GetScope())
	}
	if len(one.GetSigned().GetWork()) == 0 {
		return out, nil
	}
	if out.shown.Work, err = out.WorkOf(one.GetSigned()); err != nil {
		return nil, unverifiedJob(err)
	}
	out.shown.Job.Summary = job.Summary(out.shown.GetWork())
	if req.GetLimit() > 0 {
		return out, nil
	}
	if out.whole, err = job.Open(one.GetSigned()); err != nil {
		return nil, unverifiedJob(err)
	}
	for _, id := range out.whole.Targets {
		out.shown.Targets = append(out.shown.Targets, cmp.Or(out.whole.Polled[id].GetName(), js.targetName(id)))
	}
	for _, target := range out.whole.Kept() {
		out.shown.Kept = append(out.shown.Kept, cmp.Or(target.Polled.GetName(), js.targetName(target.ID)))
	}
	return out, nil
}

func (js *Jobs) targetName(id identity.NodeID) string {
	if d, ok := js.machine.Shown().Device(id); ok {
		return d.Name
	}
	return id.String()
}

func unverifiedJob(err error) error {
	return fault.New(fault.Conflict, "a controller sent a job that this machine cannot verify: %w", err).Try("again in a moment, then warren audit verify")
}

// verifyJob takes from the signed manifest all that it says, and only a job's
// progress from the controller.
func (js *Jobs) verifyJob(stored *jobv1.StoredJob) (*jobv1.Job, job.Header, error) {
	if stored.GetSigned() == nil && js.machine.Shown().Hides() {
		// It is also for hidden customers. Nothing is signed or run on the word of such a job.
		p := stored.GetProgress()
		id, err := hex.DecodeString(p.GetId())
		if err != nil || len(id) != len(job.ID{}) {
			return nil, job.Header{}, unverifiedJob(errors.New("it has no ID"))
		}
		p.Summary = cmp.Or(p.GetSummary(), hiddenWork)
		p.ApprovedBy = ""
		p.Digest = nil
		return p, job.Header{ID: job.ID(id), Manifest: &jobv1.Manifest{User: p.GetUser(), Direct: p.GetDirect()}}, nil
	}
	h, err := job.OpenManifest(stored.GetSigned().GetManifest())
	if err != nil {
		return nil, h, unverifiedJob(err)
	}
	log := js.machine.Trust()
	p := stored.GetProgress()
	digest := identity.HashOf(stored.GetSigned().GetManifest())
	author, known := log.Technician(h.GetAuthor())
	if mesh := log.Mesh(); !known || !bytes.Equal(h.GetMesh(), mesh[:]) {
		return nil, h, unverifiedJob(job.ErrStranger)
	}
	out := &jobv1.Job{
		Id: h.ID.String(), Version: h.GetVersion(), Digest: digest[:], Author: author.Name, Created: h.GetCreated(), Expires: h.GetExpires(),
		User: h.GetUser(), Terms: h.GetTerms(), Direct: h.GetDirect(), Scope: js.scopeWords(h.GetScope()), Targets: p.GetTargets(),
		Summary: cmp.Or(p.GetSummary(), hiddenWork), State: p.GetState(), Reason: p.GetReason(), Counts: p.GetCounts(), Ring: p.GetRing(), Rings: p.GetRings(), Next: p.GetNext(),
		Customers: p.GetCustomers(), AuthorKey: author.Key, Kept: p.GetKept(), FailedEarlier: p.GetFailedEarlier(),
	}
	if signed := h.GetTargetCount(); signed > 0 {
		out.Targets = signed + p.GetKept()
	}
	for _, key := range h.Signers {
		if t, ok := log.Technician(key); ok && t.Admin && !bytes.Equal(key, h.GetAuthor()) {
			out.ApprovedBy = t.Name
		}
	}
	return out, h, nil
}

// scopeWords is a scope as a selector. A filter, which only narrows, comes last.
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
