package offboard

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/internal/retry"
	"warren/node/fault"
)

const (
	// stopWait is how long a job of somebody who has just been revoked may take to stop.
	stopWait = 10 * time.Second
)

// standingJobs are those that controllers may still start, or would but for their author's
// revocation.
func (a *admin) standingJobs(ctx context.Context) ([]*jobv1.Job, error) {
	r, err := a.needs.Jobs.List(ctx, &jobv1.ListJobsRequest{Limit: job.MaxListed})
	if strings.Contains(r.GetWarning(), "only the jobs that were run from this machine") {
		return nil, fault.New(fault.Unavailable, "%s", r.GetWarning()).Try("warren status")
	}
	return slices.DeleteFunc(r.GetJobs(), func(j *jobv1.Job) bool {
		return j.GetDirect() || dispatch.Ended(j.GetState()) && j.GetReason() != dispatch.Orphaned
	}), err
}

func jobItem(j *jobv1.Job) *item {
	it := &item{Kind: "job", Name: cmp.Or(j.GetTerms().GetName(), j.GetId()[:8]), Id: fmt.Sprintf("%s.%d", j.GetId(), j.GetVersion()), Detail: j.GetSummary()}
	if j.GetTerms().GetCheck() != nil {
		it.Kind = "check"
	} else if j.GetTerms().GetTrigger() != nil {
		it.Kind = "remediation"
	}
	return it
}

func (a *admin) cancel(ctx context.Context, j *jobv1.Job) error {
	_, err := a.needs.Jobs.Cancel(ctx, &jobv1.JobRequest{Job: j.GetId()})
	if fault.KindOf(err) == fault.Conflict && fault.Of(err).Reason == "" { // it has ended meanwhile
		return nil
	}
	return err
}

// handOver is what stops without one technician. Each item has an end, which takes it over.
type handOver struct {
	*admin
	step
	from trust.Technician
}

// HandOver implements OffboardingService.
func (s service) HandOver(ctx context.Context, req *customerv1.HandOverRequest) (*customerv1.Offboarding, error) {
	a, err := s.admin(ctx)
	if err != nil {
		return nil, err
	}
	h := &handOver{admin: a}
	for _, t := range a.log().Technicians() { // the name of a revoked one is free again
		if strings.EqualFold(t.Name, req.GetTechnician()) && (h.from.Name == "" || t.Sequence > h.from.Sequence) {
			h.from = t
		}
	}
	switch {
	case h.from.Name == "":
		return nil, fault.New(fault.NotFound, "no technician %.70q in this mesh", req.GetTechnician()).Try("warren technicians")
	case !h.from.Revoked && !req.GetDryRun():
		return nil, fault.New(fault.Conflict, "%s is still a technician", h.from.Name).Try("warren technicians remove %s", h.from.Name)
	}
	for _, list := range []func(context.Context) error{h.grants, h.jobs, h.schedules, h.declared, h.links} {
		if err := list(ctx); err != nil {
			return nil, err
		}
	}
	for i, it := range h.items {
		if req.GetDryRun() || it.GetKind() != "policy" && !slices.Contains(req.GetTake(), it.GetId()) {
			continue
		}
		err := h.ends[i](ctx)
		it.Taken = err == nil
		if err != nil {
			it.Error = fault.Of(err).Error()
		}
	}
	return &customerv1.Offboarding{Name: h.from.Name, Items: h.items, Left: h.left}, nil
}

func (h *handOver) grants(context.Context) error {
	now := h.view.Now()
	text, err := policy.RemoveTechnician(now.PolicyText, h.from.Name)
	if err != nil || !bytes.Equal(text, now.PolicyText) {
		h.add(&item{Kind: "policy", Name: h.from.Name}, func(ctx context.Context) error {
			if err != nil {
				return err
			}
			return h.apply(ctx, now, text)
		})
	}
	return nil
}

func (h *handOver) jobs(ctx context.Context) error {
	all, err := h.standingJobs(ctx)
	if err != nil {
		return err
	}
	for _, j := range all {
		it := jobItem(j)
		if j.GetApprovedBy() == h.from.Name && !dispatch.Ended(j.GetState()) {
			it.Note = "approval"
			h.left = append(h.left, it)
		}
		if j.GetAuthor() != h.from.Name {
			continue
		}
		got, err := h.needs.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: j.GetId()})
		if err != nil {
			return err
		}
		if len(got.GetWork().GetSecrets()) > 0 {
			it.Note = "secrets"
			h.left = append(h.left, it)
			continue
		}
		if len(j.GetScope()) > 0 && !h.from.Admin {
			it.Note = "wider"
		}
		it.User, it.Targets = j.GetUser(), j.GetScope()
		if len(it.GetTargets()) == 0 {
			it.Targets = got.GetTargets()
		}
		h.add(it, func(ctx context.Context) error { return h.takeJob(ctx, j, it) })
	}
	return nil
}

// takeJob signs a job as a new one before it cancels the old, so that an interruption loses
// nothing. One that runs once is not repeated where it is done.
func (h *handOver) takeJob(ctx context.Context, j *jobv1.Job, it *item) error {
	terms := j.GetTerms()
	once := len(j.GetScope()) == 0 && terms.GetSchedule().GetEvery() == "" && it.GetKind() == "job"
	for end := time.Now().Add(stopWait); time.Now().Before(end); {
		got, err := h.needs.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: j.GetId(), Limit: 1})
		if err != nil || dispatch.Ended(got.GetJob().GetState()) || !retry.Pause(ctx, 200*time.Millisecond) {
			break // Again says what is wrong
		}
	}
	taken, err := h.needs.Jobs.Again(ctx, &jobv1.AgainRequest{Job: j.GetId(), Digest: j.GetDigest(), Failed: once})
	if err != nil {
		return err
	}
	if taken.GetState() == jobv1.JobState_JOB_STATE_NEEDS_APPROVAL {
		it.Note = "approval"
	}
	return h.cancel(context.WithoutCancel(ctx), j)
}

// schedules are maintenance windows and reports, which count with their author's rights.
func (h *handOver) schedules(ctx context.Context) error {
	for _, kind := range []string{fleet.SilenceDocument, fleet.ReportDocument} {
		all, err := h.documents.List(ctx, kind)
		if err != nil {
			return err
		}
		for _, v := range all {
			if v.GetAuthor() != h.from.Name {
				continue
			}
			it, window := &item{Kind: "report", Name: v.GetName()}, &fleetv1.Silence{}
			if kind == fleet.SilenceDocument {
				_ = proto.Unmarshal(v.GetBody(), window) // then it is no window
				it = h.silenceItem(ctx, v, window)
			}
			if it.GetKind() == "silence" {
				continue
			}
			if !h.from.Admin && (kind == fleet.ReportDocument || len(window.GetTags())+len(window.GetSites())+len(window.GetCustomers()) > 0) {
				it.Note = "wider"
			}
			it.Id = fmt.Sprintf("%s.%s.%d", kind, v.GetName(), v.GetRevision())
			h.add(it, func(ctx context.Context) error { return h.documents.SignAnew(ctx, v) })
		}
	}
	return nil
}

// links are their open invites, which nobody can take over: they know the secret.
func (h *handOver) links(ctx context.Context) error {
	all, err := h.needs.Invites.List(ctx, &warrenv1.ListInvitesRequest{})
	for _, inv := range all.GetInvites() {
		if inv.GetInviter() == h.from.Name && inv.GetState() == "open" {
			h.left = append(h.left, &item{Kind: "invite", Name: inv.GetId(), Detail: inv.GetCustomer(), Note: "link"})
		}
	}
	return err
}
