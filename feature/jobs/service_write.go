package jobs

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/documents"
	"warren/node/fault"
)

// Create implements JobService.
func (s jobService) Create(ctx context.Context, spec *jobv1.Spec) (*jobv1.Job, error) {
	d, err := s.jobs.draftJob(ctx, spec, false)
	if err != nil {
		return nil, err
	}
	if err := s.jobs.checkTrigger(ctx, spec.GetTerms().GetTrigger()); err != nil {
		return nil, err
	}
	return s.jobs.storeJob(ctx, d)
}

// checkTrigger refuses a trigger whose alert rule is not in force, since it would never start the
// job.
func (js *Jobs) checkTrigger(ctx context.Context, t *jobv1.Trigger) error {
	// The alerts for the limits of sensors work with any rule file.
	if t == nil || t.GetAlert() == fleet.SensorHigh || t.GetAlert() == fleet.SensorLow {
		return nil
	}

	alerts := controller.Client(js.controllers, fleetv1connect.NewAlertServiceClient)
	rules, err := alerts.GetRules(ctx, &fleetv1.GetRulesRequest{})
	if err != nil {
		return err
	}
	if rules.GetWithDefaults() {
		defaults, err := alerts.GetRules(ctx, &fleetv1.GetRulesRequest{Defaults: true})
		if err != nil {
			return err
		}
		rules.Text += "\n" + defaults.GetText()
	}

	// The rules are YAML text. Look for an entry "alert: NAME", with or without quotes.
	if found, _ := regexp.MatchString(`\balert["']?\s*:\s*["']?`+regexp.QuoteMeta(t.GetAlert())+`(["'\s,}]|$)`, rules.GetText()); !found {
		return fault.New(fault.NotFound, "there is no alert rule %.70q", t.GetAlert()).Try("warren alerts rules show").Says(fault.NoSuchName, t.GetAlert())
	}
	return nil
}

// storeJob signs a draft and stores it on the controllers, which then hand it out. The job's
// version is also the revision of its document.
func (js *Jobs) storeJob(ctx context.Context, d *jobDraft) (*jobv1.Job, error) {
	j, err := d.signJob()
	if err != nil {
		return nil, err
	}

	draft := document.Draft{Kind: document.Job, Name: j.ID.String(), Customer: documents.OnlyCustomer(d.customerCodes()...)}
	kind, _ := document.KindOf(draft.Kind)
	if draft.Body, err = proto.Marshal(j.Signed); err != nil {
		return nil, err
	}

	if len(draft.Body) > kind.MaxBody && len(j.Signed.GetEarlier()) > 0 {
		return nil, fault.New(fault.Conflict, "job %s cannot keep its other machines and their results, since it would be larger than %d KiB", j.ID.Short(), kind.MaxBody>>10).
			Try("warren job create for the machines that warren job show %s lists as not done, or again without --failed", j.ID.Short()).Says(fault.JobTooLarge)
	}
	if len(draft.Body) > kind.MaxBody {
		cause := "its secrets sealed to"
		if len(d.Secrets) == 0 {
			cause = "the names of its"
		}
		return nil, fault.New(fault.Invalid, "with %s %d machines, the job is larger than %d KiB", cause, len(j.Targets), kind.MaxBody>>10).
			Try("several jobs for fewer machines").Says(fault.JobTooLarge)
	}

	if j.GetExpires() != 0 {
		draft.Expires = time.UnixMilli(j.GetExpires()).Add(document.JobRetention)
	}
	if _, err := js.documents.Write(ctx, draft, new(uint64(j.GetVersion()-1))); err != nil {
		return nil, err
	}

	state := jobv1.JobState_JOB_STATE_WAITING
	if d.preview.GetNeedsApproval() {
		state = jobv1.JobState_JOB_STATE_NEEDS_APPROVAL
	}
	expected, _, err := js.verifyJob(&jobv1.StoredJob{Signed: j.Signed, Progress: &jobv1.Job{Summary: job.Summary(j.Work), State: state}})
	return js.refreshJob(ctx, expected), err
}

// refreshJob returns a controller's view of a job that has just been changed. It returns expected
// if the controller does not answer with that version.
func (js *Jobs) refreshJob(ctx context.Context, expected *jobv1.Job) *jobv1.Job {
	ctx, stop := context.WithTimeout(ctx, directory.OptionalWait)
	defer stop()
	// Asking about one device keeps the answer small.
	j, err := js.fetchJob(ctx, &jobv1.GetJobRequest{Job: expected.GetId(), Device: js.machine.ID.String(), Limit: 1})
	if err != nil || j.GetVersion() != expected.GetVersion() {
		return expected
	}
	return j.response.GetJob()
}

// fetchJobToChange returns the job that a request names. It fails if the request's digest shows
// that the job has changed since the user saw it.
func (js *Jobs) fetchJobToChange(ctx context.Context, req *jobv1.JobRequest) (*verifiedJob, error) {
	j, err := js.fetchJob(ctx, &jobv1.GetJobRequest{Job: req.GetJob()})
	switch {
	case err != nil:
		return nil, err
	case len(req.GetDigest()) > 0 && !bytes.Equal(req.GetDigest(), j.response.GetJob().GetDigest()):
		return nil, fault.New(fault.Conflict, "job %s has changed since it was shown, so nothing was signed", j.ID.Short()).Try("again").Says(fault.ChangedSinceShown)
	}
	return j, nil
}

func alreadyEndedError(j *jobv1.Job) error {
	return fault.New(fault.Conflict, "job %.8s has already ended", j.GetId()).Try("warren job show %.8s", j.GetId()).Says(fault.DoneAlready)
}

// attachDocument stores body as a document that belongs to a job, such as its approval or
// cancellation.
func (js *Jobs) attachDocument(ctx context.Context, owner *jobv1.Job, d document.Draft, body proto.Message, ifRevision *uint64) (err error) {
	d.Customer = documents.OnlyCustomer(owner.GetCustomers()...)
	if d.Body, err = proto.Marshal(body); err == nil {
		_, err = js.documents.Write(ctx, d, ifRevision)
	}
	return err
}

// storeCancellation attaches a cancellation to a job. For ifRevision, see
// documents.Writer.IfRevision.
func (js *Jobs) storeCancellation(ctx context.Context, j *jobv1.Job, cancellation *warrenv1.Statement, ifRevision *uint64) error {
	draft := document.Draft{Kind: document.JobCancellation, Name: j.GetId(), Expires: time.Now().Add(document.JobRetention)}
	return js.attachDocument(ctx, j, draft, cancellation, ifRevision)
}

// Cancel implements JobService.
func (s jobService) Cancel(ctx context.Context, req *jobv1.JobRequest) (*jobv1.Job, error) {
	js := s.jobs
	person, key, err := js.caller.Person(ctx)
	if err != nil {
		return nil, err
	}

	switch own, err := js.findOwnJob(ctx, req.GetJob()); {
	case err != nil:
		return nil, err
	case own != nil && own.Interrupted:
		// Treat it like any other job below, since only the controllers know where it still runs.
	case own != nil && own.Over():
		return nil, alreadyEndedError(own.Summary())
	case own != nil:
		own.Cancel()
		select {
		case <-own.Done():
		case <-time.After(time.Second):
		}
		return own.Summary(), nil
	}

	j, err := js.fetchJobToChange(ctx, req)
	if err != nil {
		return nil, err
	}
	shown := j.response.GetJob()
	if !person.Admin && !bytes.Equal(person.Key, j.GetAuthor()) {
		return nil, fault.New(fault.Denied, "job %s belongs to %s", j.ID.Short(), shown.GetAuthor()).Try("ask %s or an admin", shown.GetAuthor()).
			Says(fault.BelongsTo, shown.GetAuthor())
	}

	cancellation, err := j.Cancel(key)
	// A stored job is cancelled even if it has stopped or failed, because a machine that did not
	// answer may still have it. A cancelled job is cancelled again, because a machine that was
	// rolled back may still have it, and the leader then hands out the cancellation again.
	switch state := shown.GetState(); {
	case err != nil:
		return nil, err
	case state == jobv1.JobState_JOB_STATE_CANCELLED && j.GetDirect():
		return shown, nil
	case state == jobv1.JobState_JOB_STATE_DONE, j.GetDirect() && dispatch.Ended(state):
		return nil, alreadyEndedError(shown)
	case j.GetDirect():
		return shown, js.cancelOnMachines(ctx, j.response.GetResults(), cancellation)
	}

	if err := js.storeCancellation(ctx, shown, cancellation, nil); err != nil {
		return nil, err
	}
	shown.State = jobv1.JobState_JOB_STATE_CANCELLED
	return js.refreshJob(ctx, shown), nil
}

// cancelOnMachines ends the runs of a direct job that this node does not hand out.
func (js *Jobs) cancelOnMachines(ctx context.Context, results []*jobv1.Result, cancellation *warrenv1.Statement) error {
	var g errgroup.Group
	g.SetLimit(64)
	notified := map[identity.NodeID]bool{}
	for _, r := range results {
		node, err := identity.ParseNodeID(r.GetNode())
		if r.GetPolled() != nil {
			node = job.PollerOf(r.GetPolled())
			err = nil
		}
		if err != nil || job.Over(r.GetState()) || notified[node] {
			continue
		}

		notified[node] = true
		g.Go(func() error {
			ctx, stop := context.WithTimeout(ctx, directory.RequiredWait)
			defer stop()
			if (machineClient{js}).Cancel(ctx, node, cancellation) != nil {
				return fault.New(fault.Unavailable, "not every machine took the cancellation; %s did not", js.targetName(node)).Try("again once it is online").
					Says(fault.CancelMissed, js.targetName(node))
			}
			return nil
		})
	}
	return g.Wait()
}

// Approve implements JobService.
func (s jobService) Approve(ctx context.Context, req *jobv1.JobRequest) (*jobv1.Job, error) {
	js := s.jobs
	admin, key, err := js.caller.Admin(ctx)
	if err != nil {
		return nil, err
	}

	j, err := js.fetchJobToChange(ctx, req)
	if err != nil {
		return nil, err
	}
	shown := j.response.GetJob()
	switch {
	case shown.GetState() != jobv1.JobState_JOB_STATE_NEEDS_APPROVAL || j.full == nil:
		return nil, client.NoApprovalNeeded(shown)
	case bytes.Equal(admin.Key, j.GetAuthor()):
		return nil, fault.New(fault.Denied, "job %s is your own, and needs the signature of another admin", j.ID.Short()).Try("warren technicians").Says(fault.OwnRequest)
	}

	signatures := identity.Countersign(j.full.Signed.GetManifest(), key).GetSignatures()
	approve := func() error {
		return js.attachDocument(ctx, shown, document.Draft{Kind: document.JobApproval, Name: j.ID.String()}, signatures[len(signatures)-1], nil)
	}
	if err := js.approveAndReplace(ctx, j, approve); err != nil {
		return nil, err
	}

	shown.State = jobv1.JobState_JOB_STATE_WAITING
	shown.ApprovedBy = admin.Name
	return js.refreshJob(ctx, shown), nil
}

// Again implements JobService. It runs a job again, or makes an extra run of a recurring job.
func (s jobService) Again(ctx context.Context, req *jobv1.AgainRequest) (*jobv1.Job, error) {
	js := s.jobs
	d := &jobDraft{jobs: js}
	var err error
	if d.author, d.key, err = js.caller.Person(ctx); err != nil {
		return nil, err
	}

	own, err := js.findOwnJob(ctx, req.GetJob())
	if err != nil {
		return nil, err
	}
	if own != nil && req.GetNow() {
		return nil, notRecurringError(own.ID)
	}
	if own != nil {
		if own, err = js.runAgain(ctx, own, req); err != nil {
			return nil, err
		}
		return own.Summary(), nil
	}

	j, err := js.fetchJobToChange(ctx, &jobv1.JobRequest{Job: req.GetJob(), Digest: req.GetDigest()})
	if err != nil {
		return nil, err
	}
	isImmediate := req.GetNow()
	// Repeating the failed runs of a recurring job is an extra run too, but not an immediate one.
	req.Now = req.GetNow() || req.GetFailed() && j.Schedule.Recurs()
	if err := j.checkRepeatable(d.author, req); err != nil {
		return nil, err
	}

	d.Work = j.full.Work
	if _, err := checkParameters(d.Work); err != nil {
		return nil, err
	}
	d.Secrets = req.GetSecrets()
	if d.Manifest, err = nextManifest(j.Header, d.author, time.Now()); err != nil {
		return nil, err
	}
	// LostEnd means that machines may have seen the next version already, so make a new job.
	if j.response.GetJob().GetReason() == dispatch.LostEnd {
		d.Manifest.Nonce = nil
		d.Manifest.Version = 1
	}

	if req.GetFailed() {
		d.Continues = j.full
	}
	oldTargets := slices.Concat(j.full.Listed(), j.full.Kept())
	if req.GetNow() {
		oldTargets = append(oldTargets, js.machinesInScope(j)...)
		if err := makeExtraRun(d.Manifest, j.ID, isImmediate); err != nil {
			return nil, err
		}
	}

	// Keep the targets that still exist. With --failed, leave out those that have succeeded.
	skip := map[string]bool{}
	for _, r := range j.response.GetResults() {
		skip[r.GetNode()] = req.GetFailed() && r.GetState() == jobv1.State_STATE_DONE
	}

	var devices []trust.Device
	var polled []*jobv1.Polled
	d.Customers = map[identity.NodeID]string{}
	for _, target := range oldTargets {
		device, isMember := js.machine.Shown().Device(target.ID)
		switch {
		case skip[target.Node()]:
		case target.Polled != nil:
			polled = append(polled, target.Polled)
		case isMember && !device.Revoked && job.Belongs(device.Customer, target.Customer):
			devices = append(devices, device)
			d.Customers[target.ID] = target.Customer
		}
	}

	if err := d.setRerunTargets(ctx, j.ID, devices, polled); err != nil {
		return nil, err
	}
	return js.storeJob(ctx, d)
}

// machinesInScope returns the machines that a standing job has a result for, and that its signed scope
// still covers.
func (js *Jobs) machinesInScope(j *verifiedJob) (out []job.Listed) {
	for _, r := range j.response.GetResults() {
		d, err := js.devices.Live(r.GetNode())
		if err == nil && (job.Machine{ID: d.ID, Tags: d.Tags, Site: d.Site, Customer: d.Customer}).In(j.GetScope()) {
			out = append(out, job.Listed{ID: d.ID, Customer: identity.CustomerCode(d.Customer)})
		}
	}
	return out
}

// makeExtraRun turns the manifest of a recurring job into that of a new job that runs once and has
// no name. Unless isImmediate is true, the new job keeps the window, and waits for offline machines
// as the recurring job does.
func makeExtraRun(m *jobv1.Manifest, recurringID job.ID, isImmediate bool) (err error) {
	m.Nonce = nil
	m.Version = 1
	m.Scope = nil
	m.Terms.Reason = cmp.Or(m.GetTerms().GetReason(), "an extra run of the job "+cmp.Or(m.GetTerms().GetName(), recurringID.Short()))
	m.Terms.Name = ""
	m.Terms.Schedule.At = ""
	m.Terms.Schedule.Every = ""
	if isImmediate {
		m.Terms.Schedule = nil
	}
	m.Expires, err = jobExpiry(m, 0, time.Now())
	return err
}

// setRerunTargets sets the targets of a draft that repeats the job id. devices are the remaining
// members of that job, and oldPolled its devices without an agent, whose pollers are chosen afresh.
func (d *jobDraft) setRerunTargets(ctx context.Context, id job.ID, devices []trust.Device, oldPolled []*jobv1.Polled) error {
	var polled []job.Agentless
	if len(oldPolled) > 0 {
		all, err := d.jobs.polledTargets(ctx, d.jobs.devices.Finder(ctx))
		if err != nil {
			return err
		}

		sources := deviceSetSourcesAmong(all)
		wasTarget := map[string]bool{}
		for _, p := range oldPolled {
			wasTarget[p.GetDevice()] = true
		}
		polled = slices.DeleteFunc(all, func(device job.Agentless) bool { return !wasTarget[device.Record.GetId()] })
		for _, p := range oldPolled {
			if device, known := sources.deviceTarget(p.GetDevice(), p.GetName()); known {
				polled = append(polled, device)
			}
		}
	}

	if len(devices)+len(polled) == 0 && d.Manifest.GetScope() == nil {
		return fault.New(fault.Conflict, "job %s has no machine left to run on", id.Short()).Try("warren job show %s", id.Short()).Says(fault.NoMachinesLeft)
	}
	slices.SortFunc(devices, func(a, b trust.Device) int { return strings.Compare(a.Name, b.Name) })
	d.setTargets(devices, polled)
	return nil
}

// checkRepeatable returns an error if the technician cannot run the job again.
func (j *verifiedJob) checkRepeatable(technician trust.Technician, req *jobv1.AgainRequest) error {
	id := j.ID.Short()
	shown := j.response.GetJob()
	switch {
	case j.GetDirect():
		return fault.New(fault.Conflict, "controllers keep only the results of job %s, not what it ran", id).Try("warren run").Says(fault.JobNotKept)
	case j.full == nil:
		return fault.New(fault.Denied, "you may not run jobs as %s on the machines of job %s", j.GetUser(), id).Try("ask %s or an admin", shown.GetAuthor()).
			Says(fault.NotGranted)
	case req.GetNow() && !j.Schedule.Recurs():
		return notRecurringError(j.ID)
	case req.GetNow() && shown.GetState() != jobv1.JobState_JOB_STATE_RUNNING:
		// A running job cannot be repeated. A job that waits can be, but only by its author.
	case shown.GetState() == jobv1.JobState_JOB_STATE_RUNNING, !dispatch.Ended(shown.GetState()) && !bytes.Equal(technician.Key, j.GetAuthor()):
		return fault.New(fault.Conflict, "job %s has not ended", id).Try("again when it has, or warren job cancel %s", id).Says(fault.JobRunning)
	case req.GetFailed() && job.Lasting(j.Manifest):
		return fault.New(fault.Invalid, "--failed is not for checks, remediations and continuous jobs that run once").Try("warren job again %s, or warren run on the machines that failed", id).
			Says(fault.OnlyWholeAgain)
	}
	return checkSameSecrets(j.ID, j.full.Work, req)
}

func notRecurringError(id job.ID) error {
	return fault.New(fault.Invalid, "--now is for recurring jobs, and job %s has no such schedule", id.Short()).Try("again without --now")
}

// checkSameSecrets returns an error unless the request supplies exactly the secrets that the work
// needs.
func checkSameSecrets(id job.ID, work *jobv1.Work, req *jobv1.AgainRequest) error {
	switch needed := work.GetSecrets(); {
	case len(needed) == 0 && len(req.GetSecrets()) > 0:
		return fault.New(fault.Invalid, "job %s has no secrets", id.Short()).Try("again without --secret")
	case !slices.Equal(needed, slices.Sorted(maps.Keys(req.GetSecrets()))):
		return fault.New(fault.Invalid, "job %s needs its secrets again", id.Short()).Try("--secret %s", strings.Join(needed, " --secret ")).Says(fault.SecretMissing)
	}
	return nil
}

// nextManifest returns the manifest for running a job again. It is the job's next version if author
// has signed the job, and version 1 of a new job otherwise. The lifetime stays the same, and a
// start time that has passed is dropped.
func nextManifest(h job.Header, author trust.Technician, now time.Time) (*jobv1.Manifest, error) {
	zone, err := h.Schedule.Zone(now.Location())
	if err != nil {
		return nil, asJobFault(err)
	}

	m := proto.CloneOf(h.Manifest)
	m.Version = m.GetVersion() + 1
	m.Created = now.UnixMilli()
	// Drop the note "replaces job …", which applies only to the version that was signed with it.
	if terms := m.GetTerms(); terms != nil {
		terms.Reason = predecessorNote.ReplaceAllString(terms.GetReason(), "")
	}
	if !bytes.Equal(author.Key, h.GetAuthor()) {
		m.Nonce = nil
		m.Version = 1
	}

	if at, err := time.Parse(job.AtLayout, m.GetTerms().GetSchedule().GetAt()); err == nil && job.Minute(at) <= job.Minute(now.In(zone)) {
		m.Terms.Schedule.At = ""
	}
	// Move the expiry by as much as the start has moved.
	if m.GetExpires() != 0 {
		m.Expires += h.Schedule.Start(0, now.In(zone)).Sub(h.Schedule.Start(0, time.UnixMilli(h.GetCreated()).In(zone))).Milliseconds()
	}
	return m, nil
}
