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

// handOver finds the things that stop working when a technician leaves, such as their standing
// jobs, so that an admin can take them over.
type handOver struct {
	*admin
	technician trust.Technician
	// In plan, each item has its own function in actions, at the same index. That function takes
	// the item over.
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
		return nil, fault.New(fault.NotFound, "no technician %.70q in this mesh", req.GetTechnician()).Try("warren technicians").
			Says(fault.NoSuchName, req.GetTechnician())
	case !technician.Revoked && !req.GetDryRun():
		return nil, fault.New(fault.Conflict, "%s is still a technician", technician.Name).Try("warren technicians remove %s", technician.Name).
			Says(fault.StillTechnician, technician.Name)
	}

	h := &handOver{admin: a, technician: technician}
	h.planPolicy()
	h.planApprovedMachines()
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

// findTechnician finds a technician by name or ID. Several technicians can have had the same name,
// since an approval can pass a name on. A name finds the latest of them, and an earlier one is
// found only by ID.
func (a *admin) findTechnician(nameOrID string) (trust.Technician, bool) {
	if t, found := a.trustLog().TechnicianByName(nameOrID); found {
		return t, true
	}
	matches := slices.DeleteFunc(a.trustLog().Technicians(), func(t trust.Technician) bool { return !t.HasID(nameOrID) })
	if len(matches) != 1 {
		return trust.Technician{}, false
	}
	return matches[0], true
}

func (h *handOver) hasKey(key []byte) bool { return bytes.Equal(key, h.technician.Key) }

// stillHasName reports whether the technician's name has not been passed on to somebody else.
func (h *handOver) stillHasName() bool {
	return h.trustLog().NameOrID(h.technician) == h.technician.Name
}

// takeOver takes over the items with the chosen IDs. It always edits the policy and frees the
// technician's tickets, whether they are chosen or not. It records the outcome in each item, and
// goes on after a failure.
func (h *handOver) takeOver(ctx context.Context, chosenIDs []string) {
	for i, it := range h.plan.items {
		optional := it.GetKind() != "policy" && it.GetKind() != "ticket"
		if optional && !slices.Contains(chosenIDs, it.GetId()) {
			continue
		}
		if err := h.plan.actions[i](ctx); err != nil {
			it.Error = fault.Of(err).Error()
		} else {
			it.Taken = true
		}
	}
}

// planPolicy plans to remove the technician's name from the policy. If the policy cannot be edited,
// only this item fails.
func (h *handOver) planPolicy() {
	now := h.view.Now()
	it := &item{Kind: "policy", Name: h.technician.Name}
	text, err := policy.RemoveTechnician(now.PolicyText, h.technician.Name, h.revokedMachineName(now.Log)...)
	// If the technician made the latest changes to machines and sites, list those changes: the
	// admin will vouch for them.
	if signer, unvouched := now.Log.UnvouchedSigner(); unvouched && h.hasKey(signer.Key) {
		it.Targets = now.Log.LastChangedBy(signer.Key)
	}
	settleRevocation := func(ctx context.Context) error { return h.records.SettleRevocation(ctx, h.key) }

	switch {
	case err != nil:
		h.plan.addItem(it, func(context.Context) error { return err })
	// The policy names the technician, and the name is still theirs.
	case !bytes.Equal(text, now.PolicyText) && h.stillHasName():
		h.plan.addItem(it, func(ctx context.Context) error {
			return errors.Join(h.replacePolicy(ctx, now, text), settleRevocation(ctx))
		})
	case h.technician.Revoked && (len(it.GetTargets()) > 0 || len(now.Log.Mandates(h.technician.Key)) > 0):
		// The revocation is not settled, because no controller answered when it was made.
		it.Note = "unsettled"
		h.plan.addItem(it, settleRevocation)
	}
}

// revokedMachineName returns the name of the machine that the technician worked from, as a list of
// one. It returns nil unless that machine is revoked and nobody else has its name. The name has to
// leave the policy too: a policy test that uses it would fail, and a grant to it would pass to the
// next machine with that name.
func (h *handOver) revokedMachineName(log *trust.Log) []string {
	d, _ := log.Device(h.technician.Node)
	holder, _ := log.DeviceByName(d.Name)
	namesake, isTechnician := log.TechnicianByName(d.Name)
	if !d.Revoked || !holder.Revoked || (isTechnician && !namesake.Revoked) {
		return nil
	}
	return []string{d.Name}
}

// planApprovedMachines lists the machines that the technician has approved as a manager. They stay
// in the mesh, but the admin should see them, since some may be the technician's own.
func (h *handOver) planApprovedMachines() {
	if h.technician.Admin {
		return
	}
	for d := range h.trustLog().Devices() {
		if d.Approver == h.technician.Name && !d.Gone() {
			h.plan.keepItem(&item{Kind: "machine", Name: d.Name, Id: d.ID.String(), Detail: d.Customer, Note: "managed"})
		}
	}
}

// planJobs lists the technician's standing jobs. It lists a job with secrets as kept, because such
// a job cannot be signed again. It also lists as kept the jobs that the technician has approved.
func (h *handOver) planJobs(ctx context.Context) error {
	jobs, err := h.standingJobs(ctx)
	if err != nil {
		return err
	}

	for _, j := range jobs {
		it := jobItem(j)
		if j.GetApprovedBy() == h.technician.Name && h.stillHasName() && !dispatch.Ended(j.GetState()) {
			it.Note = "approval"
			h.plan.keepItem(it)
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
			h.plan.keepItem(it)
			continue
		}

		// Warn that, with an admin's signature, the scope also covers machines to which the
		// technician had no right.
		if len(j.GetScope()) > 0 && !h.technician.Admin {
			it.Note = "wider"
		}
		it.User = j.GetUser()
		it.Targets = j.GetScope()
		if len(it.GetTargets()) == 0 {
			it.Targets = details.GetTargets()
		}
		h.plan.addItem(it, func(ctx context.Context) error { return h.takeOverJob(ctx, j, it) })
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

// awaitStop waits up to stopTimeout for a job to stop. It returns no error, because the attempt to
// sign the job again will report any problem.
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
				_ = proto.Unmarshal(v.GetBody(), window) // an unreadable document does not count as a window
				it = h.silenceItem(ctx, v, window)
				if it.GetKind() != "window" {
					continue
				}
				selectsGroups = len(window.GetTags())+len(window.GetSites())+len(window.GetCustomers()) > 0
			}

			// Warn that, with an admin's signature, a tag, site or customer also covers machines to
			// which the technician had no right.
			if selectsGroups && !h.technician.Admin {
				it.Note = "wider"
			}
			it.Id = fmt.Sprintf("%s.%s.%d", kind, v.GetName(), v.GetRevision())
			h.plan.addItem(it, func(ctx context.Context) error { return h.documents.SignAnew(ctx, v) })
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
		if inv.GetInviter() == h.technician.Name && h.stillHasName() && inv.GetState() == "open" {
			h.plan.keepItem(&item{Kind: "invite", Name: inv.GetId(), Detail: inv.GetCustomer(), Note: "link"})
		}
	}
	return nil
}
