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

// checkTrigger refuses a rule that is not in force, which would never start the job.
func (js *Jobs) checkTrigger(ctx context.Context, t *jobv1.Trigger) error {
	// Limits on the values of sensors hold whichever rule file is in force.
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
	if found, _ := regexp.MatchString(`\balert["']?\s*:\s*["']?`+regexp.QuoteMeta(t.GetAlert())+`(["'\s,}]|$)`, rules.GetText()); !found {
		return fault.New(fault.NotFound, "there is no alert rule %.70q", t.GetAlert()).Try("warren alerts rules show")
	}
	return nil
}

// storeJob signs a draft and leaves it to the controllers. Its version is its
// document's revision.
func (js *Jobs) storeJob(ctx context.Context, d *jobDraft) (*jobv1.Job, error) {
	j, err := d.sign()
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
			Try("warren job create for the machines that warren job show %s lists as not done, or again without --failed", j.ID.Short())
	}
	if len(draft.Body) > kind.MaxBody {
		with := "its secrets sealed to"
		if len(d.Secrets) == 0 {
			with = "the names of its"
		}
		return nil, fault.New(fault.Invalid, "with %s %d machines, the job is larger than %d KiB", with, len(j.Targets), kind.MaxBody>>10).
			Try("several jobs for fewer machines")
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
	return js.afterChange(ctx, expected), err
}

// afterChange returns a job as a controller has it now, or else as it is expected.
func (js *Jobs) afterChange(ctx context.Context, expected *jobv1.Job) *jobv1.Job {
	ctx, stop := context.WithTimeout(ctx, directory.OptionalWait)
	defer stop()
	// Asking about one device keeps the answer small.
	j, err := js.heldJob(ctx, &jobv1.GetJobRequest{Job: expected.GetId(), Device: js.machine.ID.String(), Limit: 1})
	if err != nil || j.GetVersion() != expected.GetVersion() {
		return expected
	}
	return j.shown.GetJob()
}

// toChange returns the job that a request names, unless it has changed since it was shown.
func (js *Jobs) toChange(ctx context.Context, req *jobv1.JobRequest) (*heldJob, error) {
	j, err := js.heldJob(ctx, &jobv1.GetJobRequest{Job: req.GetJob()})
	switch {
	case err != nil:
		return nil, err
	case len(req.GetDigest()) > 0 && !bytes.Equal(req.GetDigest(), j.shown.GetJob().GetDigest()):
		return nil, fault.New(fault.Conflict, "job %s has changed since it was shown, so nothing was signed", j.ID.Short()).Try("again")
	}
	return j, nil
}

func hasEnded(j *jobv1.Job) error {
	return fault.New(fault.Conflict, "job %.8s has already ended", j.GetId()).Try("warren job show %.8s", j.GetId())
}

// attach writes a document that belongs to a job.
func (js *Jobs) attach(ctx context.Context, to *jobv1.Job, d document.Draft, body proto.Message, ifRevision *uint64) (err error) {
	d.Customer = documents.OnlyCustomer(to.GetCustomers()...)
	if d.Body, err = proto.Marshal(body); err == nil {
		_, err = js.documents.Write(ctx, d, ifRevision)
	}
	return err
}

// storeCancellation attaches a cancellation to a job. ifRevision is as in documents.Writer.
func (js *Jobs) storeCancellation(ctx context.Context, of *jobv1.Job, cancellation *warrenv1.Statement, ifRevision *uint64) error {
	draft := document.Draft{Kind: document.JobCancellation, Name: of.GetId(), Expires: time.Now().Add(document.JobRetention)}
	return js.attach(ctx, of, draft, cancellation, ifRevision)
}

// Cancel implements JobService.
func (s jobService) Cancel(ctx context.Context, req *jobv1.JobRequest) (*jobv1.Job, error) {
	js := s.jobs
	person, key, err := js.caller.Person(ctx)
	if err != nil {
		return nil, err
	}
	switch own, err := js.ownJob(ctx, req.GetJob()); {
	case err != nil:
		return nil, err
	case own != nil && own.Interrupted: // the controllers know where it still runs
	case own != nil && own.Over():
		return nil, hasEnded(own.Summary())
	case own != nil:
		own.Cancel()
		select {
		case <-own.Done():
		case <-time.After(time.Second):
		}
		return own.Summary(), nil
	}
	j, err := js.toChange(ctx, req)
	if err != nil {
		return nil, err
	}
	shown := j.shown.GetJob()
	if !person.Admin && !bytes.Equal(person.Key, j.GetAuthor()) {
		return nil, fault.New(fault.Denied, "job %s belongs to %s", j.ID.Short(), shown.GetAuthor()).Try("ask %s or an admin", shown.GetAuthor())
	}
	cancellation, err := j.Cancel(key)
	// A machine that was found silent may still have a job that has stopped or failed. One that
	// was rolled back may have a cancelled job, so the leader is given its cancellation again.
	switch state := shown.GetState(); {
	case err != nil:
		return nil, err
	case state == jobv1.JobState_JOB_STATE_CANCELLED && j.GetDirect():
		return shown, nil
	case state == jobv1.JobState_JOB_STATE_DONE, j.GetDirect() && dispatch.Ended(state):
		return nil, hasEnded(shown)
	case j.GetDirect():
		return shown, js.cancelOnMachines(ctx, j.shown.GetResults(), cancellation)
	}
	if err := js.storeCancellation(ctx, shown, cancellation, nil); err != nil {
		return nil, err
	}
	shown.State = jobv1.JobState_JOB_STATE_CANCELLED
	return js.afterChange(ctx, shown), nil
}

// cancelOnMachines ends the runs of a direct job that this node does not hand out.
func (js *Jobs) cancelOnMachines(ctx context.Context, results []*jobv1.Result, cancellation *warrenv1.Statement) error {
	var g errgroup.Group
	g.SetLimit(64)
	told := map[identity.NodeID]bool{}
	for _, r := range results {
		node, err := identity.ParseNodeID(r.GetNode())
		if r.GetPolled() != nil {
			node = job.PollerOf(r.GetPolled())
			err = nil
		}
		if err != nil || job.Over(r.GetState()) || told[node] {
			continue
		}
		told[node] = true
		g.Go(func() error {
			ctx, stop := context.WithTimeout(ctx, directory.RequiredWait)
			defer stop()
			if (machines{js}).Cancel(ctx, node, cancellation) != nil {
				return fault.New(fault.Unavailable, "not every machine took the cancellation; %s did not", js.targetName(node)).Try("again once it is online")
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
	j, err := js.toChange(ctx, req)
	if err != nil {
		return nil, err
	}
	shown := j.shown.GetJob()
	switch {
	case shown.GetState() != jobv1.JobState_JOB_STATE_NEEDS_APPROVAL || j.whole == nil:
		return nil, client.NoApprovalNeeded(shown)
	case bytes.Equal(admin.Key, j.GetAuthor()):
		return nil, fault.New(fault.Denied, "job %s is your own, and needs the signature of another admin", j.ID.Short()).Try("warren technicians")
	}
	signatures := identity.Countersign(j.whole.Signed.GetManifest(), key).GetSignatures()
	approve := func() error {
		return js.attach(ctx, shown, document.Draft{Kind: document.JobApproval, Name: j.ID.String()}, signatures[len(signatures)-1], nil)
	}
	if err := js.approveInPlace(ctx, j, approve); err != nil {
		return nil, err
	}
	shown.State = jobv1.JobState_JOB_STATE_WAITING
	shown.ApprovedBy = admin.Name
	return js.afterChange(ctx, shown), nil
}

// Again implements JobService.
func (s jobService) Again(ctx context.Context, req *jobv1.AgainRequest) (*jobv1.Job, error) {
	js := s.jobs
	d := &jobDraft{jobs: js}
	var err error
	if d.author, d.key, err = js.caller.Person(ctx); err != nil {
		return nil, err
	}
	own, err := js.ownJob(ctx, req.GetJob())
	if err != nil {
		return nil, err
	}
	if own != nil && req.GetNow() {
		return nil, notRecurring(own.ID)
	}
	if own != nil {
		if own, err = js.runAgain(ctx, own, req); err != nil {
			return nil, err
		}
		return own.Summary(), nil
	}
	j, err := js.toChange(ctx, &jobv1.JobRequest{Job: req.GetJob(), Digest: req.GetDigest()})
	if err != nil {
		return nil, err
	}
	isImmediate := req.GetNow()
	req.Now = req.GetNow() || req.GetFailed() && j.Schedule.Recurs()
	if err := j.repeatable(d.author, req); err != nil {
		return nil, err
	}
	d.Work = j.whole.Work
	if _, err := checkParameters(d.Work); err != nil {
		return nil, err
	}
	d.Secrets = req.GetSecrets()
	if d.Manifest, err = nextManifest(j.Header, d.author, time.Now()); err != nil {
		return nil, err
	}
	if j.shown.GetJob().GetReason() == dispatch.LostEnd { // machines may have had the next version already
		d.Manifest.Nonce = nil
		d.Manifest.Version = 1
	}
	if req.GetFailed() {
		d.Continues = j.whole
	}
	listed := slices.Concat(j.whole.Listed(), j.whole.Kept())
	if req.GetNow() {
		listed = append(listed, js.machinesInScope(j)...)
		if err := makeExtraRun(d.Manifest, j.ID, isImmediate); err != nil {
			return nil, err
		}
	}

	done := map[string]bool{}
	for _, r := range j.shown.GetResults() {
		done[r.GetNode()] = req.GetFailed() && r.GetState() == jobv1.State_STATE_DONE
	}
	var devices []trust.Device
	var polled []*jobv1.Polled
	d.Customers = map[identity.NodeID]string{}
	for _, target := range listed {
		device, isMember := js.machine.Shown().Device(target.ID)
		switch {
		case done[target.Node()]:
		case target.Polled != nil:
			polled = append(polled, target.Polled)
		case isMember && !device.Revoked && job.Belongs(device.Customer, target.Customer):
			devices = append(devices, device)
			d.Customers[target.ID] = target.Customer
		}
	}
	if err := d.admitAgain(ctx, j.ID, devices, polled); err != nil {
		return nil, err
	}
	return js.storeJob(ctx, d)
}

// machinesInScope returns the machines that a standing job has a result for, and that its signed scope
// still covers.
func (js *Jobs) machinesInScope(j *heldJob) (out []job.Listed) {
	for _, r := range j.shown.GetResults() {
		d, err := js.devices.Live(r.GetNode())
		if err == nil && (job.Machine{ID: d.ID, Tags: d.Tags, Site: d.Site, Customer: d.Customer}).In(j.GetScope()) {
			out = append(out, job.Listed{ID: d.ID, Customer: identity.CustomerCode(d.Customer)})
		}
	}
	return out
}

// makeExtraRun turns the manifest of a recurring job into that of a new job which runs once. Unless it
// is immediate, it keeps the window, and waits for offline machines as before. The name stays with the
// recurring job.
func makeExtraRun(m *jobv1.Manifest, of job.ID, isImmediate bool) (err error) {
	m.Nonce = nil
	m.Version = 1
	m.Scope = nil
	m.Terms.Reason = cmp.Or(m.GetTerms().GetReason(), "an extra run of the job "+cmp.Or(m.GetTerms().GetName(), of.Short()))
	m.Terms.Name = ""
	m.Terms.Schedule.At = ""
	m.Terms.Schedule.Every = ""
	if isImmediate {
		m.Terms.Schedule = nil
	}
	m.Expires, err = jobExpiry(m, 0, time.Now())
	return err
}

// admitAgain takes the machines that are left of an earlier job, and its devices without
// an agent. Their pollers are chosen again.
func (d *jobDraft) admitAgain(ctx context.Context, id job.ID, devices []trust.Device, leaves []*jobv1.Polled) error {
	var polled []job.Agentless
	if len(leaves) > 0 {
		all, err := d.jobs.polledTargets(ctx, d.jobs.devices.Finder(ctx))
		if err != nil {
			return err
		}
		sources := deviceSetSourcesAmong(all)
		left := map[string]bool{}
		for _, p := range leaves {
			left[p.GetDevice()] = true
		}
		polled = slices.DeleteFunc(all, func(one job.Agentless) bool { return !left[one.Record.GetId()] })
		for _, p := range leaves {
			if one, known := sources.target(p.GetDevice(), p.GetName()); known {
				polled = append(polled, one)
			}
		}
	}
	if len(devices)+len(polled) == 0 && d.Manifest.GetScope() == nil {
		return fault.New(fault.Conflict, "job %s has no machine left to run on", id.Short()).Try("warren job show %s", id.Short())
	}
	slices.SortFunc(devices, func(a, b trust.Device) int { return strings.Compare(a.Name, b.Name) })
	d.admit(devices, polled)
	return nil
}

// repeatable says why a technician cannot have the job run again.
func (j *heldJob) repeatable(by trust.Technician, req *jobv1.AgainRequest) error {
	id := j.ID.Short()
	shown := j.shown.GetJob()
	switch {
	case j.GetDirect():
		return fault.New(fault.Conflict, "controllers keep only the results of job %s, not what it ran", id).Try("warren run")
	case j.whole == nil:
		return fault.New(fault.Denied, "you may not run jobs as %s on the machines of job %s", j.GetUser(), id).Try("ask %s or an admin", shown.GetAuthor())
	case req.GetNow() && !j.Schedule.Recurs():
		return notRecurring(j.ID)
	case req.GetNow() && shown.GetState() != jobv1.JobState_JOB_STATE_RUNNING: // the job itself stays as it is
	case shown.GetState() == jobv1.JobState_JOB_STATE_RUNNING, !dispatch.Ended(shown.GetState()) && !bytes.Equal(by.Key, j.GetAuthor()):
		return fault.New(fault.Conflict, "job %s has not ended", id).Try("again when it has, or warren job cancel %s", id)
	case req.GetFailed() && job.Lasting(j.Manifest):
		return fault.New(fault.Invalid, "--failed is not for checks, remediations and continuous jobs that run once").Try("warren job again %s, or warren run on the machines that failed", id)
	}
	return sameSecrets(j.ID, j.whole.Work, req)
}

func notRecurring(id job.ID) error {
	return fault.New(fault.Invalid, "--now is for recurring jobs, and job %s has no such schedule", id.Short()).Try("again without --now")
}

// sameSecrets refuses a request that does not bring exactly the secrets of the work.
func sameSecrets(id job.ID, work *jobv1.Work, req *jobv1.AgainRequest) error {
	switch need := work.GetSecrets(); {
	case len(need) == 0 && len(req.GetSecrets()) > 0:
		return fault.New(fault.Invalid, "job %s has no secrets", id.Short()).Try("again without --secret")
	case !slices.Equal(need, slices.Sorted(maps.Keys(req.GetSecrets()))):
		return fault.New(fault.Invalid, "job %s needs its secrets again", id.Short()).Try("--secret %s", strings.Join(need, " --secret "))
	}
	return nil
}

// nextManifest is the next version of the author's own job, and else a new job. It is
// good for as long as the one before it was, and a time that has passed is dropped.
func nextManifest(h job.Header, author trust.Technician, now time.Time) (*jobv1.Manifest, error) {
	zone, err := h.Schedule.Zone(now.Location())
	if err != nil {
		return nil, jobFault(err)
	}
	m := proto.CloneOf(h.Manifest)
	m.Version = m.GetVersion() + 1
	m.Created = now.UnixMilli()
	if terms := m.GetTerms(); terms != nil { // only the job that was signed as a successor replaces another
		terms.Reason = predecessorNote.ReplaceAllString(terms.GetReason(), "")
	}
	if !bytes.Equal(author.Key, h.GetAuthor()) {
		m.Nonce = nil
		m.Version = 1
	}
	if at, err := time.Parse(job.AtLayout, m.GetTerms().GetSchedule().GetAt()); err == nil && job.Minute(at) <= job.Minute(now.In(zone)) {
		m.Terms.Schedule.At = ""
	}
	if m.GetExpires() != 0 {
		m.Expires += h.Schedule.Start(0, now.In(zone)).Sub(h.Schedule.Start(0, time.UnixMilli(h.GetCreated()).In(zone))).Milliseconds()
	}
	return m, nil
}
