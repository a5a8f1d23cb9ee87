package offboard

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/job/dispatch"
	"warren/internal/retry"
	"warren/node/fault"
)

// stopTimeout is how long a job may take to stop after its author has been revoked.
const stopTimeout = 10 * time.Second

// handOver finds what stops working without one technician, so that the admin can take it over.
type handOver struct {
	*admin
	technician trust.Technician
	// plan has one function in ends for each item, at the same index. That function takes the item over.
	plan plan
}

// HandOver implements OffboardingService.
func (s service) HandOver(ctx context.Context, req *customerv1.HandOverRequest) (*customerv1.Offboarding, error) {
	a, err := s.asAdmin(ctx)
	if err != nil {
		return nil, err
	}
	technician, found := a.findTechnician(req.GetTechnician())
	switch {
	case !found:
		return nil, fault.New(fault.NotFound, "no technician %.70q in this mesh", req.GetTechnician()).Try("warren technicians")
	case !technician.Revoked && !req.GetDryRun():
		return nil, fault.New(fault.Conflict, "%s is still a technician", technician.Name).Try("warren technicians remove %s", technician.Name)
	}
	h := &handOver{admin: a, technician: technician}
	h.planPolicy()
	h.planApproved()
	for _, addToPlan := range []func(context.Context) error{h.planJobs, h.planSchedules, h.planFeatureItems, h.planInvites} {
		if err := addToPlan(ctx); err != nil {
			return nil, err
		}
	}
	if !req.GetDryRun() {
		h.takeOver(ctx, req.GetTake())
	}
	return &customerv1.Offboarding{Code: hex.EncodeToString(technician.Key), Name: technician.Name, Items: h.plan.items, Left: h.plan.kept}, nil
}

// findTechnician returns the last technician to get a name. There may be several, since an
// approval can hand the name over. An earlier one is found by their ID.
func (a *admin) findTechnician(nameOrID string) (trust.Technician, bool) {
	if t, found := a.log().TechnicianByName(nameOrID); found {
		return t, true
	}
	matches := slices.DeleteFunc(a.log().Technicians(), func(t trust.Technician) bool { return !t.HasID(nameOrID) })
	if len(matches) != 1 {
		return trust.Technician{}, false
	}
	return matches[0], true
}

func (h *handOver) hasKey(key []byte) bool { return bytes.Equal(key, h.technician.Key) }

// holdsName tells that nobody has got the technician's name after them.
func (h *handOver) holdsName() bool { return h.log().NameOrID(h.technician) == h.technician.Name }

// takeOver edits the policy, frees the tickets, and takes over the items with the chosen IDs. It notes the
// outcome in each of those items, and goes on after a failure.
func (h *handOver) takeOver(ctx context.Context, chosenIDs []string) {
	for i, it := range h.plan.items {
		optional := it.GetKind() != "policy" && it.GetKind() != "ticket"
		if optional && !slices.Contains(chosenIDs, it.GetId()) {
			continue
		}
		if err := h.plan.ends[i](ctx); err != nil {
			it.Error = fault.Of(err).Error()
		} else {
			it.Taken = true
		}
	}
}

// planPolicy takes the technician's name out of the policy. If the policy cannot be edited, that becomes
// the error of this one item.
func (h *handOver) planPolicy() {
	now := h.view.Now()
	it := &item{Kind: "policy", Name: h.technician.Name}
	text, err := policy.RemoveTechnician(now.PolicyText, h.technician.Name, h.revokedMachine(now.Log)...)
	if signer, unvouched := now.Log.UnvouchedSigner(); unvouched && h.hasKey(signer.Key) {
		it.Targets = now.Log.LastChangedBy(signer.Key)
	}
	finish := func(ctx context.Context) error { return h.records.SettleRevocation(ctx, h.key) }

	switch {
	case err != nil:
		h.plan.add(it, func(context.Context) error { return err })
	case !bytes.Equal(text, now.PolicyText) && h.holdsName():
		h.plan.add(it, func(ctx context.Context) error { return errors.Join(h.replacePolicy(ctx, now, text), finish(ctx)) })
	case h.technician.Revoked && (len(it.GetTargets()) > 0 || len(now.Log.Mandates(h.technician.Key)) > 0): // no controller answered at the revocation
		it.Note = "unsettled"
		h.plan.add(it, finish)
	}
}

// revokedMachine returns the name of the machine that the technician worked from, if it is revoked and
// nobody else has that name. A test that names it would fail, and a grant would pass to a newcomer.
func (h *handOver) revokedMachine(log *trust.Log) []string {
	d, _ := log.Device(h.technician.Node)
	holder, _ := log.DeviceByName(d.Name)
	namesake, isTechnician := log.TechnicianByName(d.Name)
	if !d.Revoked || !holder.Revoked || (isTechnician && !namesake.Revoked) {
		return nil
	}
	return []string{d.Name}
}

// planApproved lists the machines that the technician has let in as a manager. They stay, and some may be
// the technician's own.
func (h *handOver) planApproved() {
	if h.technician.Admin {
		return
	}
	for d := range h.log().Devices() {
		if d.Approver == h.technician.Name && !d.Gone() {
			h.plan.keep(&item{Kind: "machine", Name: d.Name, Id: d.ID.String(), Detail: d.Customer, Note: "managed"})
		}
	}
}

// planJobs lists the technician's standing jobs. A job with secrets cannot be signed again and is listed as
// kept, and so is a job that the technician has approved.
func (h *handOver) planJobs(ctx context.Context) error {
	jobs, err := h.standingJobs(ctx)
	if err != nil {
		return err
	}
	for _, j := range jobs {
		it := jobItem(j)
		if j.GetApprovedBy() == h.technician.Name && h.holdsName() && !dispatch.Ended(j.GetState()) {
			it.Note = "approval"
			h.plan.keep(it)
		}
		if !h.hasKey(j.GetAuthorKey()) {
			continue
		}
		details, err := h.needs.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: j.GetId()})
		if err != nil {
			return err
		}
		if len(details.GetWork().GetSecrets()) > 0 {
			it.Note = "secrets"
			h.plan.keep(it)
			continue
		}
		// With an admin's signature, a scope covers machines that the technician had no right to.
		if len(j.GetScope()) > 0 && !h.technician.Admin {
			it.Note = "wider"
		}
		it.User = j.GetUser()
		it.Targets = j.GetScope()
		if len(it.GetTargets()) == 0 {
			it.Targets = details.GetTargets()
		}
		h.plan.add(it, func(ctx context.Context) error { return h.takeOverJob(ctx, j, it) })
	}
	return nil
}

// takeOverJob signs a job again, and only then cancels the old job, so that an interruption loses nothing.
// A job that runs only once is not repeated on the machines where it is done.
func (h *handOver) takeOverJob(ctx context.Context, j *jobv1.Job, it *item) error {
	h.awaitStop(ctx, j)
	runsOnce := len(j.GetScope()) == 0 && j.GetTerms().GetSchedule().GetEvery() == "" && it.GetKind() == "job"
	newJob, err := h.needs.Jobs.Again(ctx, &jobv1.AgainRequest{Job: j.GetId(), Digest: j.GetDigest(), Failed: runsOnce})
	if err != nil {
		return err
	}
	if newJob.GetState() == jobv1.JobState_JOB_STATE_NEEDS_APPROVAL {
		it.Note = "approval"
	}
	return h.cancelJob(context.WithoutCancel(ctx), j)
}

// awaitStop waits up to stopTimeout for a job to stop. It reports no failure, because signing the job
// again then says what is wrong.
func (h *handOver) awaitStop(ctx context.Context, j *jobv1.Job) {
	deadline := time.Now().Add(stopTimeout)
	for time.Now().Before(deadline) {
		details, err := h.needs.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: j.GetId(), Limit: 1})
		if err != nil || dispatch.Ended(details.GetJob().GetState()) {
			return
		}
		if !retry.Pause(ctx, 200*time.Millisecond) {
			return
		}
	}
}

// planSchedules lists the technician's maintenance windows and report schedules, which act with their
// author's rights. A plain silence is not handed over.
func (h *handOver) planSchedules(ctx context.Context) error {
	for _, kind := range []string{fleet.SilenceDocument, fleet.ReportDocument} {
		versions, err := h.documents.List(ctx, kind)
		if err != nil {
			return err
		}
		for _, v := range versions {
			if !h.hasKey(v.GetAuthorKey()) {
				continue
			}
			it := &item{Kind: "report", Name: v.GetName()}
			selectsGroups := true
			if kind == fleet.SilenceDocument {
				window := &fleetv1.Silence{}
				_ = proto.Unmarshal(v.GetBody(), window) // a document that cannot be read is no window
				it = h.silenceItem(ctx, v, window)
				if it.GetKind() != "window" {
					continue
				}
				selectsGroups = len(window.GetTags())+len(window.GetSites())+len(window.GetCustomers()) > 0
			}
			// With an admin's signature, a group covers machines that the technician had no right to.
			if selectsGroups && !h.technician.Admin {
				it.Note = "wider"
			}
			it.Id = fmt.Sprintf("%s.%s.%d", kind, v.GetName(), v.GetRevision())
			h.plan.add(it, func(ctx context.Context) error { return h.documents.SignAnew(ctx, v) })
		}
	}
	return nil
}

// planInvites lists the technician's open invites as kept. Nobody can take them over, because the
// technician knows their secrets.
func (h *handOver) planInvites(ctx context.Context) error {
	list, err := h.needs.Invites.List(ctx, &warrenv1.ListInvitesRequest{})
	if err != nil {
		return err
	}
	for _, inv := range list.GetInvites() {
		if inv.GetInviter() == h.technician.Name && h.holdsName() && inv.GetState() == "open" {
			h.plan.keep(&item{Kind: "invite", Name: inv.GetId(), Detail: inv.GetCustomer(), Note: "link"})
		}
	}
	return nil
}
