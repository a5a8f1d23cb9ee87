package jobs

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/document"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/mesh/identity"
	"warren/node/documents"
	"warren/node/fault"
)

// Put implements JobService. It creates a job, or replaces an existing one: the job that the
// request names, or else the job with the same name.
func (s jobService) Put(ctx context.Context, req *jobv1.PutJobRequest) (*jobv1.PutJobResponse, error) {
	js := s.jobs
	spec := req.GetSpec()
	if spec.GetTerms().GetName() == "" && req.GetReplaces() == nil {
		return nil, fault.New(fault.Invalid, "only a job with a name can be replaced").Try("--name NAME")
	}
	d, err := js.draftJob(ctx, spec, false)
	if err != nil {
		return nil, err
	}

	if req.GetReplaces() != nil {
		return js.putSuccessor(ctx, d, req)
	}
	old, err := js.findJobToReplace(ctx, d, spec)
	if err != nil {
		return nil, err
	}

	out := &jobv1.PutJobResponse{}
	if old != nil {
		out.Job = old.response.GetJob()
		out.Unchanged = old.isSameAs(d, spec)
		out.Replaces = !out.GetUnchanged() && !dispatch.Ended(out.GetJob().GetState())
	}
	if out.GetUnchanged() {
		return out, nil
	}
	// The draft becomes the next version of the old job. A check may be replaced even while it
	// runs.
	if out.GetReplaces() {
		if out.GetJob().GetState() == jobv1.JobState_JOB_STATE_RUNNING && old.GetTerms().GetCheck() == nil {
			return nil, fault.New(fault.Conflict, "job %s cannot be replaced while it runs", old.ID.Short()).Try("again later, or warren job cancel %s", old.ID.Short()).
				Says(fault.JobRunning)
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
	if out.Job, err = js.storeJob(ctx, d); err != nil {
		return nil, err
	}
	return out, js.withdrawIfDuplicate(ctx, d, out.GetJob())
}

// putSuccessor stores a draft as a new job, and cancels the job that it replaces. If two people
// replace the same job at once, the one whose cancellation comes second withdraws their new job.
func (js *Jobs) putSuccessor(ctx context.Context, d *jobDraft, req *jobv1.PutJobRequest) (*jobv1.PutJobResponse, error) {
	// Read the cancellation before the job, so that the job's state reflects at least this
	// revision.
	priorCancellation, err := js.documents.Read(ctx, document.JobCancellation, &req.Replaces.Job)
	if err != nil {
		return nil, err
	}
	old, err := js.fetchJobToChange(ctx, req.GetReplaces())
	if err != nil {
		return nil, err
	}

	out := &jobv1.PutJobResponse{Job: old.response.GetJob(), Replaces: true}
	switch {
	case old.ID.String() != req.GetReplaces().GetJob():
		return nil, fault.New(fault.Invalid, "the job that is replaced has to be named by its whole ID").Try("%s", old.ID)
	case out.GetJob().GetState() == jobv1.JobState_JOB_STATE_CANCELLED:
		return nil, documents.Overtaken("job %s has been cancelled or replaced meanwhile", old.ID.Short())
	case req.GetDryRun():
		return out, nil
	}

	if err := js.checkTrigger(ctx, req.GetSpec().GetTerms().GetTrigger()); err != nil {
		return nil, err
	}
	d.Manifest.Terms = cmp.Or(d.Manifest.GetTerms(), &jobv1.Terms{})
	d.Manifest.Terms.Reason = predecessorNote.ReplaceAllString(d.Manifest.GetTerms().GetReason(), "")
	// The old job is cancelled only when the new one is approved; see approveAndReplace.
	if d.preview.GetNeedsApproval() {
		d.Manifest.Terms.Reason = strings.TrimSpace(fmt.Sprintf("%s (replaces job %s)", d.Manifest.GetTerms().GetReason(), old.ID))
	}
	if out.Job, err = js.storeJob(ctx, d); err != nil || d.preview.GetNeedsApproval() {
		return out, err
	}

	cancellation, err := old.Cancel(d.key)
	if err == nil {
		err = js.storeCancellation(ctx, old.response.GetJob(), cancellation, new(priorCancellation.InForce().GetRevision()))
	}
	if documents.IsOvertaken(err) {
		return nil, js.withdrawJob(ctx, out.GetJob(), documents.Overtaken("job %s has been cancelled or replaced meanwhile", old.ID.Short()))
	} else if err != nil {
		return nil, fault.New(fault.KindOf(err), "job %.8s is stored, but job %s was not cancelled: %w", out.GetJob().GetId(), old.ID.Short(), err).
			Try("warren job cancel %s", old.ID.Short()).Says(fault.BothJobsInForce)
	}
	return out, nil
}

// predecessorNote matches the note at the end of a job's reason that names the job to cancel on
// approval. The note is in the reason because that is signed and shown to the approver, and because
// older members would refuse a job with a new field.
var predecessorNote = regexp.MustCompile(` ?\(replaces job ([0-9a-f]+)\)$`)

// approveAndReplace calls approve, and then cancels the job that j replaces, if there is one. It
// refuses if that job has been cancelled or replaced meanwhile.
func (js *Jobs) approveAndReplace(ctx context.Context, j *verifiedJob, approve func() error) error {
	note := predecessorNote.FindStringSubmatch(j.GetTerms().GetReason())
	// Only the first version of a job replaces another job.
	if note == nil || j.GetVersion() > 1 {
		return approve()
	}
	old, err := js.fetchJob(ctx, &jobv1.GetJobRequest{Job: note[1]})
	if err != nil {
		return err
	}

	// An author who may not cancel the old job must not get it cancelled through an approval
	// either.
	author, _ := js.machine.Trust().Technician(j.GetAuthor())
	switch {
	case !author.Admin && !bytes.Equal(j.GetAuthor(), old.GetAuthor()):
		return approve()
	case old.response.GetJob().GetState() == jobv1.JobState_JOB_STATE_CANCELLED:
		return fault.New(fault.Conflict, "job %s replaces job %s, which has been cancelled or replaced meanwhile", j.ID.Short(), old.ID.Short()).
			Try("warren job cancel %s, and a new job if it is still wanted", j.ID.Short()).Says(fault.ChangedSinceShown)
	}

	// An old job that is done needs no cancellation.
	if err := approve(); err != nil || old.response.GetJob().GetState() == jobv1.JobState_JOB_STATE_DONE {
		return err
	}
	if _, err := (jobService{jobs: js}).Cancel(ctx, &jobv1.JobRequest{Job: note[1]}); err != nil {
		return fault.New(fault.KindOf(err), "job %s is approved, but job %s was not cancelled: %w", j.ID.Short(), old.ID.Short(), err).
			Try("warren job cancel %s", old.ID.Short()).Says(fault.BothJobsInForce)
	}
	return nil
}

// withdrawJob cancels a job that has just been stored, because of conflict. It returns conflict,
// with a note if the cancellation has failed.
func (js *Jobs) withdrawJob(ctx context.Context, stored *jobv1.Job, conflict error) error {
	if _, err := (jobService{jobs: js}).Cancel(ctx, &jobv1.JobRequest{Job: stored.GetId()}); err != nil {
		return fault.New(fault.Conflict, "%s, and your job %.8s could not be withdrawn: %w", fault.Of(conflict).Message, stored.GetId(), err).
			Try("warren job cancel %.8s", stored.GetId())
	}
	return conflict
}

// withdrawIfDuplicate settles a race between jobs with the same name for the same machines. It
// withdraws the job that has just been stored, unless every such job was stored later. The author
// of a later job makes the same check, and withdraws that job.
func (js *Jobs) withdrawIfDuplicate(ctx context.Context, d *jobDraft, stored *jobv1.Job) error {
	found, err := js.findNamesakes(ctx, d)
	if err != nil {
		return fault.New(fault.KindOf(err), "job %.8s is stored, but a namesake cannot be ruled out: %w", stored.GetId(), err).Try("the same command again")
	}
	if found.hiddenConflict != nil {
		return js.withdrawJob(ctx, stored, found.hiddenConflict)
	}

	for _, rival := range found.inForce {
		if rival.ID.String() == stored.GetId() || !d.sharesDevices(rival) {
			continue
		}
		ours, ourErr := js.documents.Get(ctx, document.Job, stored.GetId())
		theirs, theirErr := js.documents.Get(ctx, document.Job, rival.ID.String())
		if cmp.Or(ourErr, theirErr) != nil || theirs.GetTime() <= ours.GetTime() {
			return js.withdrawJob(ctx, stored, nameConflictError(rival))
		}
	}
	return nil
}

// namesakes are the stored jobs that have the same name as a draft.
type namesakes struct {
	// inForce are the namesakes that have not ended, and that the draft replaces or shares a device
	// with.
	inForce []*verifiedJob
	// lastEnded is the newest namesake that the draft would replace if it had not ended, or nil.
	lastEnded *jobv1.Job
	// hiddenConflict is set if one of the draft's devices has a namesake whose name the caller may
	// not see.
	hiddenConflict error
}

func (js *Jobs) findNamesakes(ctx context.Context, d *jobDraft) (found namesakes, _ error) {
	name := d.Manifest.GetTerms().GetName()
	stored, err := js.jobStore().List(ctx, &jobv1.ListJobsRequest{Limit: job.MaxListed, ExtendedSchedules: true, ManyDevices: true, NamesakesOf: name})
	if err != nil {
		return found, err
	}
	if stored.GetWarning() != "" {
		return found, incompleteListError(stored)
	}

	for _, t := range d.matches {
		if t.refusal == nil && slices.Contains(stored.GetHiddenNamesakeOn(), cmp.Or(t.polled.GetDevice(), t.ID.String())) {
			found.hiddenConflict = fault.New(fault.Conflict, "a job that you may not see is also named %q, and is in force on %s", name, t.Name).Try("another name, or ask an admin").
				Says(fault.JobNamesake, name)
			break
		}
	}

	for _, storedJob := range stored.GetJobs() {
		j, header, err := js.verifyJob(storedJob)
		switch {
		case err != nil:
			return found, err
		case header.GetDirect(), j.GetTerms().GetName() != name:
			continue
		}

		isPredecessor := d.mayReplace(header) && d.hasSameCustomers(j, header)
		if dispatch.Ended(j.GetState()) {
			if isPredecessor && found.lastEnded == nil {
				found.lastEnded = j
			}
			continue
		}
		verified, err := js.fetchJob(ctx, &jobv1.GetJobRequest{Job: j.GetId()})
		if err != nil {
			return found, err
		}
		if isPredecessor || d.sharesDevices(verified) {
			found.inForce = append(found.inForce, verified)
		}
	}
	return found, nil
}

// findJobToReplace returns the job that a draft repeats or replaces, or nil. It fails if the draft
// would leave another job with the same name in force on any of its devices. If no namesake is in
// force, it returns the newest one that has ended, unless that job was cancelled or has expired.
func (js *Jobs) findJobToReplace(ctx context.Context, d *jobDraft, spec *jobv1.Spec) (*verifiedJob, error) {
	found, err := js.findNamesakes(ctx, d)
	if err := cmp.Or(err, found.hiddenConflict); err != nil {
		return nil, err
	}

	var ids []string
	for _, j := range found.inForce {
		// A replacement must not end the job for a customer whom the draft does not name.
		keepsCustomers := !slices.ContainsFunc(j.response.GetJob().GetCustomers(), func(code string) bool { return !slices.Contains(d.customerCodes(), code) })
		isReplaceable := d.mayReplace(j.Header) && (keepsCustomers || d.hasSameCustomers(j.response.GetJob(), j.Header))
		isRepeated := len(found.inForce) == 1 && j.isSameAs(d, spec)
		if !isReplaceable && !isRepeated {
			return nil, nameConflictError(j)
		}
		ids = append(ids, j.ID.Short())
	}

	switch state := found.lastEnded.GetState(); {
	case len(ids) > 1:
		return nil, fault.New(fault.Conflict, "you have %d jobs named %q for the same customer: %s", len(ids), d.Manifest.GetTerms().GetName(), strings.Join(ids, ", ")).
			Try("warren job cancel ID, for all but one").Says(fault.JobNamesake, d.Manifest.GetTerms().GetName())
	case len(ids) == 1:
		return found.inForce[0], nil
	case found.lastEnded == nil, state == jobv1.JobState_JOB_STATE_CANCELLED, state == jobv1.JobState_JOB_STATE_EXPIRED:
		return nil, nil
	}
	return js.fetchJob(ctx, &jobv1.GetJobRequest{Job: found.lastEnded.GetId()})
}

// nameConflictError returns the error for a job with the same name that cannot be replaced.
func nameConflictError(j *verifiedJob) error {
	return fault.New(fault.Conflict, "job %s by %s is also named %q, and is in force on some of the same machines", j.ID.Short(), j.response.GetJob().GetAuthor(), j.GetTerms().GetName()).
		Try("warren job show %[1]s, and then warren job cancel %[1]s or another name", j.ID.Short()).Says(fault.JobNamesake, j.GetTerms().GetName())
}

// mayReplace reports whether the draft's author has signed the job and has also chosen its name.
// The name of an approved proposal was chosen by the proposer.
func (d *jobDraft) mayReplace(header job.Header) bool {
	return bytes.Equal(header.GetAuthor(), d.author.Key) && !proposedReason.MatchString(header.GetTerms().GetReason())
}

// hasSameCustomers reports whether a job is for the customers of the draft, and no others.
func (d *jobDraft) hasSameCustomers(j *jobv1.Job, header job.Header) bool {
	scope := d.Manifest.GetScope()
	if scope != nil && proto.Equal(scope, header.GetScope()) {
		return true
	}

	codes := d.customerCodes()
	// A standing job that has no machine yet may be meant for any customer.
	isCustomerUnknown := len(codes) == 0 && (scope != nil || header.GetScope() != nil) && d.jobs.hasCustomers()
	return !isCustomerUnknown && slices.Equal(codes, j.GetCustomers())
}

// sharesDevices reports whether a job and the draft have a device in common, or will have one
// because their scopes overlap.
func (d *jobDraft) sharesDevices(j *verifiedJob) bool {
	if scopesOverlap(d.Manifest.GetScope(), j.GetScope()) {
		return true
	}

	// A device without an agent is compared by its own ID, since its poller may have changed.
	jobDevices := map[string]bool{}
	for _, r := range j.response.GetResults() {
		jobDevices[cmp.Or(r.GetPolled().GetDevice(), r.GetNode())] = true
	}
	if j.full != nil {
		for _, id := range j.full.Targets {
			jobDevices[cmp.Or(j.full.Polled[id].GetDevice(), id.String())] = true
		}
	}

	return slices.ContainsFunc(d.matches, func(t jobTarget) bool {
		isInScope := j.GetScope().GetFilter() == "" && job.Machine{ID: t.ID, Tags: t.Tags, Site: t.Site, Customer: t.Customer}.In(j.GetScope())
		return t.refusal == nil && (isInScope || jobDevices[cmp.Or(t.polled.GetDevice(), t.ID.String())])
	})
}

// scopesOverlap reports whether two standing jobs would both cover some device that is added later.
// They would if they have the same filter, and either name the same tag, site or customer, or one
// of them is for all devices.
func scopesOverlap(a, b *jobv1.Scope) bool {
	if a == nil || b == nil || a.GetAgentless() != b.GetAgentless() || a.GetFilter() != b.GetFilter() {
		return false
	}
	intersect := func(some, others []string) bool {
		return slices.ContainsFunc(some, func(name string) bool { return slices.Contains(others, name) })
	}
	return a.GetAll() || b.GetAll() || intersect(a.GetTags(), b.GetTags()) || intersect(a.GetSites(), b.GetSites()) || intersect(a.GetCustomers(), b.GetCustomers())
}

// customerCodes returns the sorted codes of the customers that the draft's scope names or that own
// its targets.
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

// isSameAs reports whether signing the draft would only repeat the job. A job with secrets always
// differs, because this node cannot decrypt the secrets to compare them.
func (j *verifiedJob) isSameAs(d *jobDraft, spec *jobv1.Spec) bool {
	if j.full == nil || len(d.Work.GetSecrets()) > 0 {
		return false
	}

	// A device without an agent is compared by its own ID, since its poller may have changed.
	unmatched := map[string]bool{}
	for _, id := range j.full.Targets {
		unmatched[cmp.Or(j.full.Polled[id].GetDevice(), id.String())] = true
	}
	for _, key := range d.Targets {
		if id := identity.NodeIDOf(key); j.full.Customers[id] == d.Customers[id] {
			delete(unmatched, id.String())
		}
	}
	for _, p := range d.Polled {
		delete(unmatched, p.GetDevice())
	}
	sameTargets := len(unmatched) == 0 && len(j.full.Targets) == d.targetCount() && proto.Equal(j.GetScope(), d.Manifest.GetScope())

	// The default expiry of a job that runs once counts from the time of signing.
	sameExpiry := j.GetExpires() == d.Manifest.GetExpires() || spec.GetExpires() == 0 && !job.Lasting(d.Manifest)
	work := proto.CloneOf(d.Work)
	slices.Sort(work.Secrets)
	return sameTargets && sameExpiry && j.GetUser() == d.Manifest.GetUser() && proto.Equal(j.GetTerms(), d.Manifest.GetTerms()) && proto.Equal(j.full.Work, work)
}
