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

// Put implements JobService.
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
	old, err := js.namesakeOf(ctx, d, spec)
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
	if out.Job, err = js.storeJob(ctx, d); err != nil {
		return nil, err
	}
	return out, js.yieldToRivals(ctx, d, out.GetJob())
}

// putSuccessor stores a draft as a new job, and cancels the one that it replaces. Of two people who replace
// the same job, the one whose cancellation comes second withdraws their successor.
func (js *Jobs) putSuccessor(ctx context.Context, d *jobDraft, req *jobv1.PutJobRequest) (*jobv1.PutJobResponse, error) {
	// This is read first, so that the job's state shows every cancellation up to it.
	earlier, err := js.documents.Read(ctx, document.JobCancellation, &req.Replaces.Job)
	if err != nil {
		return nil, err
	}
	old, err := js.toChange(ctx, req.GetReplaces())
	if err != nil {
		return nil, err
	}
	out := &jobv1.PutJobResponse{Job: old.shown.GetJob(), Replaces: true}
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
	if d.preview.GetNeedsApproval() {
		d.Manifest.Terms.Reason = strings.TrimSpace(fmt.Sprintf("%s (replaces job %s)", d.Manifest.GetTerms().GetReason(), old.ID))
	}
	if out.Job, err = js.storeJob(ctx, d); err != nil || d.preview.GetNeedsApproval() {
		return out, err
	}

	cancellation, err := old.Cancel(d.key)
	if err == nil {
		err = js.storeCancellation(ctx, old.shown.GetJob(), cancellation, new(earlier.InForce().GetRevision()))
	}
	if documents.IsOvertaken(err) {
		return nil, js.withdraw(ctx, out.GetJob(), documents.Overtaken("job %s has been cancelled or replaced meanwhile", old.ID.Short()))
	} else if err != nil {
		return nil, fault.New(fault.KindOf(err), "job %.8s is stored, but job %s was not cancelled: %w", out.GetJob().GetId(), old.ID.Short(), err).
			Try("warren job cancel %s", old.ID.Short())
	}
	return out, nil
}

// predecessorNote matches the end of the reason of a job that replaces another once it is approved. The
// reason is signed and shown to the approver, and older members would refuse a further field.
var predecessorNote = regexp.MustCompile(` ?\(replaces job ([0-9a-f]+)\)$`)

// approveInPlace calls approve, and then cancels the job that j replaces, if there is one. It refuses if
// that job has been cancelled or replaced meanwhile.
func (js *Jobs) approveInPlace(ctx context.Context, j *heldJob, approve func() error) error {
	note := predecessorNote.FindStringSubmatch(j.GetTerms().GetReason())
	if note == nil || j.GetVersion() > 1 {
		return approve()
	}
	old, err := js.heldJob(ctx, &jobv1.GetJobRequest{Job: note[1]})
	if err != nil {
		return err
	}

	// The author could not cancel somebody else's job, and so cannot have it cancelled either.
	author, _ := js.machine.Trust().Technician(j.GetAuthor())
	switch {
	case !author.Admin && !bytes.Equal(j.GetAuthor(), old.GetAuthor()):
		return approve()
	case old.shown.GetJob().GetState() == jobv1.JobState_JOB_STATE_CANCELLED:
		return fault.New(fault.Conflict, "job %s replaces job %s, which has been cancelled or replaced meanwhile", j.ID.Short(), old.ID.Short()).
			Try("warren job cancel %s, and a new job if it is still wanted", j.ID.Short())
	}

	if err := approve(); err != nil || old.shown.GetJob().GetState() == jobv1.JobState_JOB_STATE_DONE {
		return err
	}
	if _, err := (jobService{jobs: js}).Cancel(ctx, &jobv1.JobRequest{Job: note[1]}); err != nil {
		return fault.New(fault.KindOf(err), "job %s is approved, but job %s was not cancelled: %w", j.ID.Short(), old.ID.Short(), err).
			Try("warren job cancel %s", old.ID.Short())
	}
	return nil
}

// withdraw cancels a job that has just been stored, and returns the conflict that is the reason.
func (js *Jobs) withdraw(ctx context.Context, stored *jobv1.Job, conflict error) error {
	if _, err := (jobService{jobs: js}).Cancel(ctx, &jobv1.JobRequest{Job: stored.GetId()}); err != nil {
		return fault.New(fault.Conflict, "%s, and your job %.8s could not be withdrawn: %w", fault.Of(conflict).Message, stored.GetId(), err).
			Try("warren job cancel %.8s", stored.GetId())
	}
	return conflict
}

// yieldToRivals withdraws a job that has just been stored if a namesake for the same machines was stored at
// the same time. Whoever has stored a later one sees this job, and withdraws theirs.
func (js *Jobs) yieldToRivals(ctx context.Context, d *jobDraft, stored *jobv1.Job) error {
	found, err := js.findNamesakes(ctx, d)
	if err != nil {
		return fault.New(fault.KindOf(err), "job %.8s is stored, but a namesake cannot be ruled out: %w", stored.GetId(), err).Try("the same command again")
	}
	if found.hidden != nil {
		return js.withdraw(ctx, stored, found.hidden)
	}

	for _, rival := range found.inForce {
		if rival.ID.String() == stored.GetId() || !d.sharesDevices(rival) {
			continue
		}
		ours, ourErr := js.documents.Get(ctx, document.Job, stored.GetId())
		theirs, theirErr := js.documents.Get(ctx, document.Job, rival.ID.String())
		if cmp.Or(ourErr, theirErr) != nil || theirs.GetTime() <= ours.GetTime() {
			return js.withdraw(ctx, stored, inTheWay(rival))
		}
	}
	return nil
}

// namesakes are the stored jobs with the name of a draft.
type namesakes struct {
	// inForce are those that the draft replaces, or that are for any of its devices.
	inForce []*heldJob
	// lastEnded is the newest that the draft would replace if it had not ended, or nil.
	lastEnded *jobv1.Job
	// hidden is the conflict with one on the draft's devices whose name the caller is not shown, or nil.
	hidden error
}

func (js *Jobs) findNamesakes(ctx context.Context, d *jobDraft) (found namesakes, _ error) {
	name := d.Manifest.GetTerms().GetName()
	stored, err := js.jobStore().List(ctx, &jobv1.ListJobsRequest{Limit: job.MaxListed, ExtendedSchedules: true, ManyDevices: true, NamesakesOf: name})
	if err != nil {
		return found, err
	}
	if stored.GetWarning() != "" {
		return found, uncertainJobs(stored)
	}

	for _, t := range d.matches {
		if t.refusal == nil && slices.Contains(stored.GetHiddenNamesakeOn(), cmp.Or(t.polled.GetDevice(), t.ID.String())) {
			found.hidden = fault.New(fault.Conflict, "a job that you may not see is also named %q, and is in force on %s", name, t.Name).Try("another name, or ask an admin")
			break
		}
	}

	for _, one := range stored.GetJobs() {
		j, header, err := js.verifyJob(one)
		switch {
		case err != nil:
			return found, err
		case header.GetDirect(), j.GetTerms().GetName() != name:
			continue
		}

		isOwnSetup := d.mayReplace(header) && d.hasSameCustomers(j, header)
		if dispatch.Ended(j.GetState()) {
			if isOwnSetup && found.lastEnded == nil {
				found.lastEnded = j
			}
			continue
		}
		held, err := js.heldJob(ctx, &jobv1.GetJobRequest{Job: j.GetId()})
		if err != nil {
			return found, err
		}
		if isOwnSetup || d.sharesDevices(held) {
			found.inForce = append(found.inForce, held)
		}
	}
	return found, nil
}

// namesakeOf returns the job that a draft repeats or replaces, or nil. It fails if the draft would leave
// another job of its name in force on any of its devices. If none is in force, it returns the newest that
// has ended, unless that was cancelled or has expired.
func (js *Jobs) namesakeOf(ctx context.Context, d *jobDraft, spec *jobv1.Spec) (*heldJob, error) {
	found, err := js.findNamesakes(ctx, d)
	if err := cmp.Or(err, found.hidden); err != nil {
		return nil, err
	}

	var ids []string
	for _, j := range found.inForce {
		// A replacement must not end the job for a customer whom the draft does not name.
		keepsCustomers := !slices.ContainsFunc(j.shown.GetJob().GetCustomers(), func(code string) bool { return !slices.Contains(d.customerCodes(), code) })
		isReplaceable := d.mayReplace(j.Header) && (keepsCustomers || d.hasSameCustomers(j.shown.GetJob(), j.Header))
		isRepeated := len(found.inForce) == 1 && j.isSameAs(d, spec)
		if !isReplaceable && !isRepeated {
			return nil, inTheWay(j)
		}
		ids = append(ids, j.ID.Short())
	}

	switch state := found.lastEnded.GetState(); {
	case len(ids) > 1:
		return nil, fault.New(fault.Conflict, "you have %d jobs named %q for the same customer: %s", len(ids), d.Manifest.GetTerms().GetName(), strings.Join(ids, ", ")).
			Try("warren job cancel ID, for all but one")
	case len(ids) == 1:
		return found.inForce[0], nil
	case found.lastEnded == nil, state == jobv1.JobState_JOB_STATE_CANCELLED, state == jobv1.JobState_JOB_STATE_EXPIRED:
		return nil, nil
	}
	return js.heldJob(ctx, &jobv1.GetJobRequest{Job: found.lastEnded.GetId()})
}

// inTheWay returns the conflict with a namesake that cannot be replaced.
func inTheWay(j *heldJob) error {
	return fault.New(fault.Conflict, "job %s by %s is also named %q, and is in force on some of the same machines", j.ID.Short(), j.shown.GetJob().GetAuthor(), j.GetTerms().GetName()).
		Try("warren job show %[1]s, and then warren job cancel %[1]s or another name", j.ID.Short())
}

// mayReplace reports whether the draft's author has signed a job, and has chosen its name.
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
	isUndecided := len(codes) == 0 && (scope != nil || header.GetScope() != nil) && d.jobs.hasCustomers()
	return !isUndecided && slices.Equal(codes, j.GetCustomers())
}

// sharesDevices reports whether a job and the draft are for any device in common, now or by their scopes.
func (d *jobDraft) sharesDevices(j *heldJob) bool {
	if scopesMeet(d.Manifest.GetScope(), j.GetScope()) {
		return true
	}

	// A device without an agent goes by its own ID, since its poller may have changed.
	theirs := map[string]bool{}
	for _, r := range j.shown.GetResults() {
		theirs[cmp.Or(r.GetPolled().GetDevice(), r.GetNode())] = true
	}
	if j.whole != nil {
		for _, id := range j.whole.Targets {
			theirs[cmp.Or(j.whole.Polled[id].GetDevice(), id.String())] = true
		}
	}
	return slices.ContainsFunc(d.matches, func(t jobTarget) bool {
		isInScope := j.GetScope().GetFilter() == "" && job.Machine{ID: t.ID, Tags: t.Tags, Site: t.Site, Customer: t.Customer}.In(j.GetScope())
		return t.refusal == nil && (isInScope || theirs[cmp.Or(t.polled.GetDevice(), t.ID.String())])
	})
}

// scopesMeet reports whether two standing jobs would both take in the same later devices, since they name
// a tag, site or customer in common, or one of them is for all.
func scopesMeet(a, b *jobv1.Scope) bool {
	if a == nil || b == nil || a.GetAgentless() != b.GetAgentless() || a.GetFilter() != b.GetFilter() {
		return false
	}
	meet := func(some, others []string) bool {
		return slices.ContainsFunc(some, func(name string) bool { return slices.Contains(others, name) })
	}
	return a.GetAll() || b.GetAll() || meet(a.GetTags(), b.GetTags()) || meet(a.GetSites(), b.GetSites()) || meet(a.GetCustomers(), b.GetCustomers())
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
