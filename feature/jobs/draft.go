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

// How long a job that runs once is good for, unless its author says otherwise. The
// shorter is for one that starts everywhere at once, and allows for wrong clocks.
const immediateLife, jobLife = 24 * time.Hour, 7 * 24 * time.Hour

// jobDraft is a job that a local person asks for, ready to be signed. Its Targets
// are those on which the policy lets the author run it; but see jobTarget.refusesItself.
type jobDraft struct {
	job.Draft
	jobs   *Jobs
	author trust.Technician
	key    ed25519.PrivateKey
	// readable is set for a proposal, whose author need only be able to read the targets.
	readable *fleet.Scope
	// matches are all machines that the selector gives, in the order of the roll-out.
	matches []jobTarget
	preview *jobv1.PreviewResponse
	// before and keepOthers are as in direct.Request.
	before     *direct.Job
	keepOthers bool
}

type jobTarget struct {
	trust.Device
	online bool
	// refusal is why the author may not run the job there; nil where they may.
	refusal *fault.Error
	// refusesItself leaves the refusal to the machine: a stored job keeps it as a target, so that its
	// results list the refusal. That is so where only its keys keep the job out, and in a retry, where a
	// machine that is left out would count as done.
	refusesItself bool
	// polled is set for a device without an agent, whose Device has only an ID, a name and a customer.
	polled *jobv1.Polled
}

// draftJob turns a spec into version 1 of a new job of the technician of ctx.
func (js *Jobs) draftJob(ctx context.Context, spec *jobv1.Spec, direct bool) (*jobDraft, error) {
	return js.draftFor(ctx, spec, direct, js.selectTargets)
}

// draftFor is draftJob with another way to the targets.
func (js *Jobs) draftFor(ctx context.Context, spec *jobv1.Spec, direct bool, selected targetSelector) (*jobDraft, error) {
	d := &jobDraft{jobs: js}
	var err error
	if d.author, d.key, err = js.caller.Person(ctx); err != nil {
		return nil, err
	}
	return js.completeDraft(ctx, d, spec, direct, selected)
}

// targetSelector returns what the selector of a spec stands for.
type targetSelector func(context.Context, *jobv1.Spec) (jobSelection, error)

// completeDraft fills in a draft that has its author.
func (js *Jobs) completeDraft(ctx context.Context, d *jobDraft, spec *jobv1.Spec, direct bool, selected targetSelector) (_ *jobDraft, err error) {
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
		d.Manifest.Terms = deviceSetTerms(spec.GetTerms(), d.Work)
	}
	if spec.GetAgentless() || job.OnlyPolled(d.Work) {
		if spec.GetContinuous() {
			d.Manifest.Scope = &jobv1.Scope{}
		}
		if err := job.CheckPolled(d.Manifest, d.Work); err != nil && job.OnlyPolled(d.Work) {
			return nil, fault.Of(jobFault(err)).Try("--at or --window, for a later time")
		} else if err != nil {
			return nil, fault.Of(jobFault(err)).Try("again without --agentless")
		}
	}
	selection, err := selected(ctx, spec)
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
	if err := d.check(); err != nil {
		return nil, err
	}
	d.Passwords = passwordsOf(d.Work, selection.polled, js.machine.Trust())
	d.admit(selection.devices, selection.polled)
	if err := d.checkOutdatedGoFirst(); err != nil {
		return nil, err
	}
	if len(d.Polled) > 0 {
		if err := job.CheckPolled(d.Manifest, d.Work); err != nil {
			return nil, fault.Of(jobFault(err)).Try("--at, or leave out %s", d.Polled[0].GetName())
		}
	}
	d.preview.Store = d.wantsStore()
	d.preview.Single = selection.single
	d.preview.Everything = selection.everything
	d.preview.LeftOut = selection.leftOut
	if len(spec.GetPreviewed()) > 0 && !bytes.Equal(spec.GetPreviewed(), d.preview.GetDigest()) {
		return nil, fault.New(fault.Conflict, "the selector now gives other machines than those that were shown, so nothing was started").Try("again")
	}
	return d, nil
}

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

func newManifest(ctx context.Context, mesh identity.MeshID, spec *jobv1.Spec, direct bool) (*jobv1.Manifest, error) {
	m := &jobv1.Manifest{
		Mesh: mesh[:], Version: 1, Created: time.Now().UnixMilli(), User: spec.GetUser(), Direct: direct, Terms: spec.GetTerms(),
	}
	switch {
	case m.GetUser() != "":
	case spec.GetWork().GetAction() != nil, caller.UID(ctx) == 0:
		m.User = "root"
	default:
		u, err := platform.LookupUID(caller.UID(ctx))
		if err != nil {
			return nil, fault.New(fault.Invalid, "cannot find your user name: %w", err).Try("--user NAME")
		}
		m.User = platform.LoginName(u)
	}
	return m, nil
}

// jobExpiry checks a job's times, and gives when it expires. asked may be 0.
func jobExpiry(m *jobv1.Manifest, asked int64, now time.Time) (int64, error) {
	terms := m.GetTerms().GetSchedule()
	schedule, err := job.ParseSchedule(terms)
	if err = cmp.Or(err, job.CheckNewCron(terms.GetEvery())); err != nil {
		return 0, jobFault(err)
	}
	zone, err := schedule.Zone(now.Location())
	if err != nil {
		return 0, jobFault(err)
	}
	now = now.In(zone)
	start := schedule.Start(0, now)
	at, _ := time.Parse(job.AtLayout, terms.GetAt())
	if schedule.Recurs() {
		start = schedule.Start(schedule.Next(job.Minute(now)), now)
	}
	switch {
	case terms.GetAt() != "" && !job.Lasting(m) && job.Minute(at)+1 < job.Minute(now):
		return 0, fault.New(fault.Invalid, "%s is in the past", terms.GetAt()).Try("a later --at, or --zone if another time zone is meant")
	case schedule.Recurs() && schedule.Next(job.Minute(now)) == 0:
		return 0, fault.New(fault.Invalid, "the schedule %q never comes due", terms.GetEvery())
	case asked != 0 && asked <= start.UnixMilli():
		return 0, fault.New(fault.Invalid, "the job would expire before it can start").Try("a later --expires")
	case asked != 0 || job.Lasting(m):
		return asked, nil
	case m.GetDirect() && !(job.Header{Manifest: m}).Staged():
		return now.Add(immediateLife).UnixMilli(), nil
	}
	return start.Add(jobLife).UnixMilli(), nil
}

// check finds what signing would refuse, with a key that means nothing.
func (d *jobDraft) check() error {
	trial, key := d.Draft, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	if trial.Manifest.GetScope() == nil {
		trial.Targets = []ed25519.PublicKey{d.author.Key}
	}
	_, err := trial.Sign(key)
	return jobFault(err)
}

// admit asks the policy about each machine, and makes the preview. Both lists are
// in the order of the roll-out.
func (d *jobDraft) admit(devices []trust.Device, polled []job.Agentless) {
	now := d.jobs.machine.View.Now()
	seen := d.jobs.peers.Sight()
	as := d.Manifest.GetUser()
	members, _ := policy.Members(now.Log, time.Now())
	rules := policy.Compile(now.Policy, members)
	d.matches = nil
	d.Targets = nil
	d.Polled = nil
	d.preview = &jobv1.PreviewResponse{User: as}
	for _, device := range polled {
		device.Allowed = device.Allowed || d.readable != nil // it was found, so it may be read
		t := d.polledTarget(device, now.Log, seen)
		t.refusal = cmp.Or(t.refusal, riskyResize(d.Work.GetAction(), device))
		d.matches = append(d.matches, t)
		if t.refusal == nil && needsStop(d.Work.GetAction(), device.Inventory) {
			d.preview.Stops++
		}
	}
	for _, device := range devices {
		t := jobTarget{Device: device, online: seen.Online(device), refusal: jobRefusal(rules, d.author.Name, device, as)}
		if d.readable != nil {
			t.refusal = proposalRefusal(*d.readable, device)
		}
		policyRefusal := t.refusal
		if d.Work.GetAction().GetName() == job.PowerOn {
			t.refusal = fault.New(fault.Denied, onlyAgentless).Try("warren wake %s", t.Name)
		} else if job.OnlyPolled(d.Work) {
			t.refusal = notOfClass(t.Name, d.Work)
		} else if !job.RunsFor(d.Work, device.Customer) {
			code := d.Work.GetScript().GetCustomer()
			t.refusal = fault.New(fault.Denied, "the script belongs to the customer %s, and %s does not", code, t.Name).Try("customer:%s, or warren script set NAME --shared", code)
		}
		if t.refusal != nil && t.refusal == policyRefusal && d.readable == nil {
			onlyForKeys := rules.Verb(d.author.Name, device.ID, policy.Run, as).Missing != "" && d.jobs.machine.View.Reads(device.ID, command.NamedKeyHoldersSince)
			t.refusesItself = onlyForKeys || d.Continues != nil
		}
		d.matches = append(d.matches, t)
	}
	for _, t := range d.matches {
		d.preview.Targets = append(d.preview.Targets, t.result())
	}
	slices.SortStableFunc(d.preview.Targets, func(a, b *jobv1.Result) int { return strings.Compare(a.GetDevice(), b.GetDevice()) })
	// The mesh depends on its controllers and a direct job on this machine, so they
	// are the last to be canaries.
	late := func(t jobTarget) int {
		switch {
		case t.ID == d.jobs.machine.ID:
			return 2
		case now.Log.IsController(t.ID):
			return 1
		}
		return 0
	}
	slices.SortStableFunc(d.matches, func(a, b jobTarget) int { return late(a) - late(b) })
	digest := sha256.New()
	scope := d.Manifest.GetScope()
	fmt.Fprintf(digest, "%q %t %q %q %q %q %q", as, scope.GetAll(), scope.GetNodes(), scope.GetTags(), scope.GetSites(), scope.GetCustomers(), scope.GetFilter())
	fmt.Fprint(digest, scope.GetDevices())
	var signed []string
	for _, t := range d.matches {
		switch {
		case scope == nil && t.refusesItself && !d.Manifest.GetDirect():
			d.Targets = append(d.Targets, t.Key) // not in the digest, which a direct job shares
		case scope != nil || t.refusal != nil:
		case t.polled != nil:
			d.Polled = append(d.Polled, t.polled)
			signed = append(signed, t.polled.GetDevice()+t.polled.GetName())
		default:
			d.Targets = append(d.Targets, t.Key)
			digest.Write(t.ID[:])
		}
	}
	slices.Sort(signed) // their order changes as they come and go
	fmt.Fprint(digest, signed)
	d.preview.Digest = digest.Sum(nil)
	d.preview.NeedsApproval = membersOf(now.Log, time.Now()).NeedsSecond(&jobv1.Manifest{Author: d.author.Key, Scope: scope, TargetCount: uint32(d.count())})
}

// count is how many targets are signed.
func (d *jobDraft) count() int { return len(d.Targets) + len(d.Polled) }

func jobRefusal(rules *policy.Compiled, technician string, d trust.Device, as string) *fault.Error {
	if err := directory.CheckPrivate(d, job.Verb); err != nil {
		return fault.Of(err)
	}
	switch decision := rules.Verb(technician, d.ID, policy.Run, as); {
	case decision.Allowed:
		return nil
	case d.Client != nil:
		return fault.New(fault.Denied, "%q is a WireGuard client: it does not run warren, so it runs no jobs", d.Name).Try("warren devices")
	case !rules.Has(d.ID):
		return fault.New(fault.Denied, "the membership of %q has expired", d.Name).Try("%s", problem.RenewHint(d.Name))
	default:
		return fault.New(fault.Denied, "%s", decision.WithMissing()).Try("%s", client.ExplainCommand(technician, d.Name, job.Verb, as))
	}
}

func (t jobTarget) result() *jobv1.Result {
	r := &jobv1.Result{State: jobv1.State_STATE_QUEUED}
	switch {
	case t.refusal != nil:
		r.State = jobv1.State_STATE_DENIED
		r.Reason = t.refusal.Message
		r.Hint = t.refusal.Hint
	case !t.online:
		r = direct.Target{Name: t.Name, Polled: t.polled}.Absent()
	}
	r.Node = cmp.Or(t.polled.GetDevice(), t.ID.String())
	r.Device = t.Name
	r.Polled = t.polled
	r.Customer = identity.CustomerCode(t.Customer)
	return r
}

// sign signs the job. It refuses one that the author may run on none of the
// machines that match.
func (d *jobDraft) sign() (*job.Job, error) {
	if len(d.matches) > 0 && !slices.ContainsFunc(d.matches, func(t jobTarget) bool { return t.refusal == nil }) {
		return nil, d.matches[0].refusal
	}
	j, err := d.Sign(d.key)
	return j, jobFault(err)
}

// jobFault gives what package job finds wrong as invalid input.
func jobFault(err error) error {
	if errors.Is(err, job.ErrInvalid) {
		return fault.New(fault.Invalid, "%w", err)
	}
	return err
}
