package jobs

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/command"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/feature/jobs/direct"
	"warren/fleet"
	"warren/fleet/job"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/problem"
)

// These are the default lifetimes of a job that runs once. immediateJobLifetime is for a direct job
// that starts on all machines at once, and is long enough to allow for wrong clocks.
const immediateJobLifetime, jobLifetime = 24 * time.Hour, 7 * 24 * time.Hour

// jobDraft is a job that a local user has asked for, ready to be signed. Its Targets are the
// machines on which the policy lets the author run the job. For an exception, see
// jobTarget.refusesItself.
type jobDraft struct {
	job.Draft
	jobs   *Jobs
	author trust.Technician
	key    ed25519.PrivateKey
	// proposerScope is set only for a proposal, and holds the devices that the author may read. A
	// proposer needs no other right on the targets.
	proposerScope *fleet.Scope
	// matches are all devices that the selector matches, refused or not, in the order of the
	// roll-out.
	matches []jobTarget
	preview *jobv1.PreviewResponse
	// previous and keepOthers are passed on to direct.Request when a direct job is run again.
	previous   *direct.Job
	keepOthers bool
}

// jobTarget is a device that a job's selector matches.
type jobTarget struct {
	trust.Device
	online bool
	// refusal is the reason why the author may not run the job on the device, or nil if they may.
	refusal *fault.Error
	// refusesItself is true if a stored job keeps the machine as a target despite the refusal. The
	// machine then refuses the job itself, and the job's results show that.
	//
	// This happens if the job is refused only because the machine holds keys of others. It also
	// happens in a retry, where a machine that is left out would count as done.
	refusesItself bool
	// polled is set for a device without an agent. Device then has only an ID, a name and a
	// customer.
	polled *jobv1.Polled
}

// draftJob turns a spec into version 1 of a new job, whose author is the caller.
func (js *Jobs) draftJob(ctx context.Context, spec *jobv1.Spec, direct bool) (*jobDraft, error) {
	return js.draftWithSelector(ctx, spec, direct, js.selectTargets)
}

// draftWithSelector is like draftJob, but finds the targets with selectTargets.
func (js *Jobs) draftWithSelector(ctx context.Context, spec *jobv1.Spec, direct bool, selectTargets targetSelector) (*jobDraft, error) {
	d := &jobDraft{jobs: js}
	var err error
	if d.author, d.key, err = js.caller.Person(ctx); err != nil {
		return nil, err
	}
	return js.completeDraft(ctx, d, spec, direct, selectTargets)
}

// targetSelector returns the devices that the selector of a spec matches.
type targetSelector func(context.Context, *jobv1.Spec) (jobSelection, error)

// completeDraft fills in d, which has only its author so far, from a spec. It fails if the job is
// invalid, or if the targets differ from those of the preview that the spec refers to.
func (js *Jobs) completeDraft(ctx context.Context, d *jobDraft, spec *jobv1.Spec, direct bool, selectTargets targetSelector) (_ *jobDraft, err error) {
	if err := js.checkAction(spec.GetWork().GetAction()); err != nil {
		return nil, err
	}

	if d.Manifest, err = newManifest(ctx, js.machine.Trust().Mesh(), spec, direct); err != nil {
		return nil, err
	}
	if d.Work, err = checkParameters(cmp.Or(spec.GetWork(), &jobv1.Work{})); err != nil {
		return nil, err
	}
	d.Secrets = spec.GetSecrets()
	if !direct {
		d.Manifest.Terms = withDeviceSetDefaults(spec.GetTerms(), d.Work)
	}

	// Check early that the terms suit devices without an agent. The scope is not built yet, so an
	// empty one marks a continuous job.
	if spec.GetAgentless() || job.OnlyPolled(d.Work) {
		if spec.GetContinuous() {
			d.Manifest.Scope = &jobv1.Scope{}
		}
		if err := job.CheckPolled(d.Manifest, d.Work); err != nil && job.OnlyPolled(d.Work) {
			return nil, fault.Of(asJobFault(err)).Try("--at or --window, for a later time")
		} else if err != nil {
			return nil, fault.Of(asJobFault(err)).Try("again without --agentless")
		}
	}

	selection, err := selectTargets(ctx, spec)
	if err != nil {
		return nil, err
	}
	d.Manifest.Scope = selection.scope
	if !direct {
		d.Customers = selection.customers
	}

	if d.Manifest.Expires, err = jobExpiry(d.Manifest, spec.GetExpires(), time.Now()); err != nil {
		return nil, err
	}
	if err := d.checkSignable(); err != nil {
		return nil, err
	}

	d.Passwords = sensorPasswords(d.Work, selection.polled, js.machine.Trust())
	d.setTargets(selection.devices, selection.polled)
	if err := d.checkOutdatedUpdateFirst(); err != nil {
		return nil, err
	}
	if len(d.Polled) > 0 {
		if err := job.CheckPolled(d.Manifest, d.Work); err != nil {
			return nil, fault.Of(asJobFault(err)).Try("--at, or leave out %s", d.Polled[0].GetName())
		}
	}

	d.preview.Store = d.shouldBeStored()
	d.preview.Single = selection.single
	d.preview.Everything = selection.everything
	d.preview.LeftOut = selection.leftOut

	if len(spec.GetPreviewed()) > 0 && !bytes.Equal(spec.GetPreviewed(), d.preview.GetDigest()) {
		return nil, fault.New(fault.Conflict, "the selector now gives other machines than those that were shown, so nothing was started").Try("again").
			Says(fault.ChangedSinceShown)
	}
	return d, nil
}

// checkAction returns an error if a is an unknown action or has invalid arguments. a may be nil.
func (js *Jobs) checkAction(a *jobv1.Action) error {
	if a == nil {
		return nil
	}

	actions := js.actions()
	i := slices.IndexFunc(actions, func(known job.Action) bool { return known.Name == a.GetName() })
	if i < 0 {
		var names []string
		for _, known := range actions {
			names = append(names, known.Name)
		}
		return fault.New(fault.Invalid, "there is no action %.60q", a.GetName()).Try("one of %s", strings.Join(names, ", "))
	}

	if err := actions[i].Check(a); err != nil {
		return fault.New(fault.Invalid, "%w", err)
	}
	return nil
}

// newManifest returns the manifest for version 1 of a job. Unless the spec names a user, an action
// runs as root, and other work runs under the caller's own user name.
func newManifest(ctx context.Context, mesh identity.MeshID, spec *jobv1.Spec, direct bool) (*jobv1.Manifest, error) {
	m := &jobv1.Manifest{
		Mesh: mesh[:], Version: 1, Created: time.Now().UnixMilli(), User: spec.GetUser(), Direct: direct, Terms: spec.GetTerms(),
	}
	switch {
	// The spec names the user.
	case m.GetUser() != "":
	case spec.GetWork().GetAction() != nil, caller.UID(ctx) == 0:
		m.User = "root"
	default:
		u, err := platform.LookupUID(caller.UID(ctx))
		if err != nil {
			return nil, fault.New(fault.Invalid, "cannot find your user name: %w", err).Try("--user NAME").Says(fault.ChooseUser)
		}
		m.User = platform.LoginName(u)
	}
	return m, nil
}

// jobExpiry checks a job's schedule, and returns the time at which the job expires, or 0 for never.
// requested is the expiry that the author has asked for, or 0 for the default. Both are in Unix
// milliseconds.
func jobExpiry(m *jobv1.Manifest, requested int64, now time.Time) (int64, error) {
	terms := m.GetTerms().GetSchedule()
	schedule, err := job.ParseSchedule(terms)
	if err = cmp.Or(err, job.CheckNewCron(terms.GetEvery())); err != nil {
		return 0, asJobFault(err)
	}
	zone, err := schedule.Zone(now.Location())
	if err != nil {
		return 0, asJobFault(err)
	}

	now = now.In(zone)
	start := schedule.Start(0, now)
	at, _ := time.Parse(job.AtLayout, terms.GetAt())
	if schedule.Recurs() {
		start = schedule.Start(schedule.Next(job.Minute(now)), now)
	}

	switch {
	// Only a job that does not last is refused for a start in the past, and it gets a minute of
	// slack.
	case terms.GetAt() != "" && !job.Lasting(m) && job.Minute(at)+1 < job.Minute(now):
		return 0, fault.New(fault.Invalid, "%s is in the past", terms.GetAt()).Try("a later --at, or --zone if another time zone is meant").Says(fault.TimePassed)
	case schedule.Recurs() && schedule.Next(job.Minute(now)) == 0:
		return 0, fault.New(fault.Invalid, "the schedule %q never comes due", terms.GetEvery()).Says(fault.NeverDue)
	case requested != 0 && requested <= start.UnixMilli():
		return 0, fault.New(fault.Invalid, "the job would expire before it can start").Try("a later --expires").Says(fault.EndsBeforeStart)
	// A lasting job has no default expiry.
	case requested != 0 || job.Lasting(m):
		return requested, nil
	case m.GetDirect() && !(job.Header{Manifest: m}).Staged():
		return now.Add(immediateJobLifetime).UnixMilli(), nil
	}
	return start.Add(jobLifetime).UnixMilli(), nil
}

// checkSignable returns the error that signing the draft would give. It signs a copy with a dummy
// key.
func (d *jobDraft) checkSignable() error {
	trial, key := d.Draft, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	// A job without a scope needs a target, and the targets are not set yet. Any key will do for
	// the trial.
	if trial.Manifest.GetScope() == nil {
		trial.Targets = []ed25519.PublicKey{d.author.Key}
	}
	_, err := trial.Sign(key)
	return asJobFault(err)
}

// setTargets asks the policy about each device, and sets the draft's matches, targets and preview.
// devices are the selected members, and polled the selected devices without an agent. Both lists
// are in the order of the roll-out.
func (d *jobDraft) setTargets(devices []trust.Device, polled []job.Agentless) {
	now := d.jobs.machine.View.Now()
	sight := d.jobs.peers.Sight()
	osUser := d.Manifest.GetUser()
	members, _ := policy.Members(now.Log, time.Now())
	rules := policy.Compile(now.Policy, members)

	d.matches = nil
	d.Targets = nil
	d.Polled = nil
	d.preview = &jobv1.PreviewResponse{User: osUser}

	for _, device := range polled {
		// A proposer only has to be able to read the device, and otherwise it would not have been
		// found.
		device.Allowed = device.Allowed || d.proposerScope != nil
		t := d.newPolledTarget(device, now.Log, sight)
		t.refusal = cmp.Or(t.refusal, resizeRefusal(d.Work.GetAction(), device))
		d.matches = append(d.matches, t)
		if t.refusal == nil && needsStop(d.Work.GetAction(), device.Inventory) {
			d.preview.Stops++
		}
	}

	// Decide on each member. A refusal of the work itself replaces a refusal by the policy.
	for _, device := range devices {
		t := jobTarget{Device: device, online: sight.Online(device), refusal: jobRefusal(rules, d.author.Name, device, osUser)}
		if d.proposerScope != nil {
			t.refusal = proposalRefusal(*d.proposerScope, device)
		}
		policyRefusal := t.refusal
		if d.Work.GetAction().GetName() == job.PowerOn {
			t.refusal = fault.New(fault.Denied, onlyAgentlessMessage).Try("warren wake %s", t.Name).Says(fault.RunsNoJobs, t.Name)
		} else if job.OnlyPolled(d.Work) {
			t.refusal = wrongClassError(t.Name, d.Work)
		} else if !job.RunsFor(d.Work, device.Customer) {
			code := d.Work.GetScript().GetCustomer()
			t.refusal = fault.New(fault.Denied, "the script belongs to the customer %s, and %s does not", code, t.Name).Try("customer:%s, or warren script set NAME --shared", code).
				Says(fault.ScriptOfCustomer, code, t.Name)
		}

		// Only a refusal by the policy can be left to the machine itself. Reads reports whether the
		// machine's version of warren is new enough to refuse a job because of the keys that it
		// holds. Continues is set in a retry.
		if t.refusal != nil && t.refusal == policyRefusal && d.proposerScope == nil {
			isOnlyForHeldKeys := rules.Verb(d.author.Name, device.ID, policy.Run, osUser).Missing != "" && d.jobs.machine.View.Reads(device.ID, command.NamedKeyHoldersSince)
			t.refusesItself = isOnlyForHeldKeys || d.Continues != nil
		}
		d.matches = append(d.matches, t)
	}

	for _, t := range d.matches {
		d.preview.Targets = append(d.preview.Targets, t.previewResult())
	}
	slices.SortStableFunc(d.preview.Targets, func(a, b *jobv1.Result) int { return strings.Compare(a.GetDevice(), b.GetDevice()) })

	// The mesh depends on its controllers, and a direct job depends on this machine. They therefore
	// come last, which makes them the least likely to be canaries.
	lateness := func(t jobTarget) int {
		switch {
		case t.ID == d.jobs.machine.ID:
			return 2
		case now.Log.IsController(t.ID):
			return 1
		}
		return 0
	}
	slices.SortStableFunc(d.matches, func(a, b jobTarget) int { return lateness(a) - lateness(b) })

	// Collect the targets to sign. The digest lets a later request show that it has the same
	// targets as this preview.
	digest := sha256.New()
	scope := d.Manifest.GetScope()
	fmt.Fprintf(digest, "%q %t %q %q %q %q %q", osUser, scope.GetAll(), scope.GetNodes(), scope.GetTags(), scope.GetSites(), scope.GetCustomers(), scope.GetFilter())
	fmt.Fprint(digest, scope.GetDevices())

	var polledNames []string
	for _, t := range d.matches {
		switch {
		case scope == nil && t.refusesItself && !d.Manifest.GetDirect():
			// The digest leaves this target out, because it has to be the same for a direct job.
			d.Targets = append(d.Targets, t.Key)
		// A job with a scope lists no targets, and a refused device is left out.
		case scope != nil || t.refusal != nil:
		case t.polled != nil:
			d.Polled = append(d.Polled, t.polled)
			polledNames = append(polledNames, t.polled.GetDevice()+t.polled.GetName())
		default:
			d.Targets = append(d.Targets, t.Key)
			digest.Write(t.ID[:])
		}
	}

	slices.Sort(polledNames) // the order of these devices changes as they go online and offline
	fmt.Fprint(digest, polledNames)
	d.preview.Digest = digest.Sum(nil)
	d.preview.NeedsApproval = activeMembers(now.Log, time.Now()).NeedsSecond(&jobv1.Manifest{Author: d.author.Key, Scope: scope, TargetCount: uint32(d.targetCount())})
}

// targetCount returns the number of targets that will be signed.
func (d *jobDraft) targetCount() int { return len(d.Targets) + len(d.Polled) }

// jobRefusal returns the reason why a technician may not run a job as osUser on d, or nil if they
// may.
func jobRefusal(rules *policy.Compiled, technician string, d trust.Device, osUser string) *fault.Error {
	if err := directory.CheckPrivate(d, job.Verb); err != nil {
		return fault.Of(err)
	}
	switch decision := rules.Verb(technician, d.ID, policy.Run, osUser); {
	case decision.Allowed:
		return nil
	case d.Client != nil:
		return fault.New(fault.Denied, "%q is a WireGuard client: it does not run warren, so it runs no jobs", d.Name).Try("warren devices").
			Says(fault.RunsNoJobs, d.Name)
	case !rules.Has(d.ID):
		return fault.New(fault.Denied, "the membership of %q has expired", d.Name).Try("%s", problem.RenewHint(d.Name))
	default:
		return fault.New(fault.Denied, "%s", decision.WithMissing()).Try("%s", client.ExplainCommand(technician, d.Name, job.Verb, osUser))
	}
}

// previewResult returns the target's line in a preview: queued, denied or offline.
func (t jobTarget) previewResult() *jobv1.Result {
	r := &jobv1.Result{State: jobv1.State_STATE_QUEUED}
	switch {
	case t.refusal != nil:
		r.State = jobv1.State_STATE_DENIED
		r.Reason = t.refusal.Message
		r.Hint = t.refusal.Hint
	case !t.online:
		r = direct.Target{Name: t.Name, Polled: t.polled}.OfflineResult()
	}

	r.Node = cmp.Or(t.polled.GetDevice(), t.ID.String())
	r.Device = t.Name
	r.Polled = t.polled
	r.Customer = identity.CustomerCode(t.Customer)
	return r
}

// signJob signs the draft. It fails if there are matches and all of them are refused.
func (d *jobDraft) signJob() (*job.Job, error) {
	if len(d.matches) > 0 && !slices.ContainsFunc(d.matches, func(t jobTarget) bool { return t.refusal == nil }) {
		return nil, d.matches[0].refusal
	}
	j, err := d.Sign(d.key)
	return j, asJobFault(err)
}

// asJobFault turns job.ErrInvalid into a fault of the kind Invalid. It returns other errors
// unchanged.
func asJobFault(err error) error {
	if errors.Is(err, job.ErrInvalid) {
		return fault.New(fault.Invalid, "%w", err).Says(fault.BadJob, err.Error())
	}
	return err
}
