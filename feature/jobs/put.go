package jobs

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/mesh/identity"
	"warren/node/fault"
)

// Put implements JobService.
func (s jobService) Put(ctx context.Context, req *jobv1.PutJobRequest) (*jobv1.PutJobResponse, error) {
	js := s.jobs
	spec := req.GetSpec()
	if spec.GetTerms().GetName() == "" {
		return nil, fault.New(fault.Invalid, "only a job with a name can be replaced").Try("--name NAME")
	}
	d, err := js.draftJob(ctx, spec, false)
	if err != nil {
		return nil, err
	}
	old, err := js.namesakeOf(ctx, d)
	if err != nil {
		return nil, err
	}

	out := &jobv1.PutJobResponse{}
	if old != nil {
		out.Job = old.shown.GetJob()
		out.Unchanged = old.isSameAs(d, spec)
		out.Replaces = !out.GetUnchanged() && !dispatch.Ended(out.GetJob().GetState())
	}
	if out.GetUnchanged() {
		return out, nil
	}
	if out.GetReplaces() {
		if out.GetJob().GetState() == jobv1.JobState_JOB_STATE_RUNNING && old.GetTerms().GetCheck() == nil {
			return nil, fault.New(fault.Conflict, "job %s cannot be replaced while it runs", old.ID.Short()).Try("again later, or warren job cancel %s", old.ID.Short())
		}
		d.Manifest.Nonce = old.GetNonce()
		d.Manifest.Version = old.GetVersion() + 1
	}
	if req.GetDryRun() {
		return out, nil
	}

	if err := js.checkTrigger(ctx, spec.GetTerms().GetTrigger()); err != nil {
		return nil, err
	}
	out.Job, err = js.storeJob(ctx, d)
	return out, err
}

// namesakeOf returns the author's own job with the name and the customers of a draft, or nil. If none is
// in force, that is the newest, unless it was cancelled or has expired.
func (js *Jobs) namesakeOf(ctx context.Context, d *jobDraft) (*heldJob, error) {
	stored, err := js.jobStore().List(ctx, &jobv1.ListJobsRequest{Limit: job.MaxListed, ExtendedSchedules: true, ManyDevices: true})
	if err != nil {
		return nil, js.jobsUnanswered(err)
	}
	if stored.GetWarning() != "" {
		return nil, fault.New(fault.Unavailable, "it is not certain which jobs there are: %s", stored.GetWarning()).Try("again when warren status shows a leader")
	}

	var inForce, ended []*jobv1.Job
	for _, one := range stored.GetJobs() {
		j, header, err := js.verifyJob(one)
		switch {
		case err != nil:
			return nil, err
		case !d.isNamesake(j, header):
		case dispatch.Ended(j.GetState()):
			ended = append(ended, j)
		default:
			inForce = append(inForce, j)
		}
	}

	switch {
	case len(inForce) > 1:
		var ids []string
		for _, j := range inForce {
			ids = append(ids, j.GetId()[:8])
		}
		return nil, fault.New(fault.Conflict, "you have %d jobs named %q for the same customer: %s", len(ids), d.Manifest.GetTerms().GetName(), strings.Join(ids, ", ")).
			Try("warren job cancel ID, for all but one")
	case len(inForce) == 1:
		return js.heldJob(ctx, &jobv1.GetJobRequest{Job: inForce[0].GetId()})
	case len(ended) == 0, ended[0].GetState() == jobv1.JobState_JOB_STATE_CANCELLED, ended[0].GetState() == jobv1.JobState_JOB_STATE_EXPIRED:
		return nil, nil
	}
	return js.heldJob(ctx, &jobv1.GetJobRequest{Job: ended[0].GetId()})
}

// isNamesake reports whether a job has the author, the name and the customers of the draft.
func (d *jobDraft) isNamesake(j *jobv1.Job, header job.Header) bool {
	scope := d.Manifest.GetScope()
	switch {
	case header.GetDirect(), !bytes.Equal(header.GetAuthor(), d.author.Key), header.GetTerms().GetName() != d.Manifest.GetTerms().GetName():
		return false
	case proposedReason.MatchString(header.GetTerms().GetReason()): // its proposer has chosen the name
		return false
	case scope != nil && proto.Equal(scope, header.GetScope()):
		return true
	}

	codes := d.customerCodes()
	// A standing job that has no machine yet may be meant for any customer.
	isUndecided := len(codes) == 0 && (scope != nil || header.GetScope() != nil) && d.jobs.hasCustomers()
	return !isUndecided && slices.Equal(codes, j.GetCustomers())
}

// customerCodes returns, in order, the customers that the draft's scope names or whose devices it is for.
func (d *jobDraft) customerCodes() []string {
	codes := map[string]bool{}
	for _, label := range d.Manifest.GetScope().GetCustomers() {
		codes[identity.CustomerCode(label)] = true
	}
	for _, t := range d.matches {
		if t.refusal == nil {
			codes[identity.CustomerCode(t.Customer)] = true
		}
	}
	delete(codes, "")
	return slices.Sorted(maps.Keys(codes))
}

// isSameAs reports whether the job is what a draft would sign. Nobody here can open its secrets to compare
// them, so a job that has secrets always differs.
func (j *heldJob) isSameAs(d *jobDraft, spec *jobv1.Spec) bool {
	if j.whole == nil || len(d.Work.GetSecrets()) > 0 {
		return false
	}

	// A device without an agent goes by its own ID, since its poller may have changed.
	unmatched := map[string]bool{}
	for _, id := range j.whole.Targets {
		unmatched[cmp.Or(j.whole.Polled[id].GetDevice(), id.String())] = true
	}
	for _, key := range d.Targets {
		if id := identity.NodeIDOf(key); j.whole.Customers[id] == d.Customers[id] {
			delete(unmatched, id.String())
		}
	}
	for _, p := range d.Polled {
		delete(unmatched, p.GetDevice())
	}
	sameTargets := len(unmatched) == 0 && len(j.whole.Targets) == d.count() && proto.Equal(j.GetScope(), d.Manifest.GetScope())

	// The default expiry of a job that runs once counts from the time of signing.
	sameExpiry := j.GetExpires() == d.Manifest.GetExpires() || spec.GetExpires() == 0 && !job.Lasting(d.Manifest)
	work := proto.CloneOf(d.Work)
	slices.Sort(work.Secrets)
	return sameTargets && sameExpiry && j.GetUser() == d.Manifest.GetUser() && proto.Equal(j.GetTerms(), d.Manifest.GetTerms()) && proto.Equal(j.whole.Work, work)
}
