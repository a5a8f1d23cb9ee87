package crisis

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	crisisv1 "warren/api/warren/crisis/v1"
	"warren/api/warren/crisis/v1/crisisv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/document"
	"warren/fleet/job"
	"warren/internal/rpc"
	"warren/node/directory"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/host"
)

// Jobs finds a job by its name or ID, among those that this machine's technician may see.
type Jobs interface {
	Stored(ctx context.Context, nameOrID string) (*jobv1.Job, error)
}

// crises is the feature's state on one member.
type crises struct {
	jobs      Jobs
	documents *documents.Client
	// lastList is the latest list of crises. Its AsOf is the time at which it was read.
	lastList atomic.Pointer[crisisv1.Crises]
}

// Feature returns the feature that serves CrisisService.
func Feature(jobs Jobs) host.Feature {
	c := &crises{jobs: jobs}
	return host.Feature{
		Open: func(h host.Host) { c.documents = h.Documents },
		Local: func(l host.Local) []host.Route {
			return []host.Route{host.Service(rpc.Service(crisisv1connect.RegisterCrisisServiceHandler).Handler(service{c}, l.Options()))}
		},
		Offboarding: host.Offboarding{Stage: host.BeforePolicy, Left: c.offboardingItems},
	}
}

type service struct{ crises *crises }

// List implements CrisisService. If no controller answers, it returns the crises from the
// remembered list that have not ended yet.
func (s service) List(ctx context.Context, _ *crisisv1.ListCrisesRequest) (*crisisv1.Crises, error) {
	c := s.crises
	if err := c.documents.Caller.Reader(ctx); err != nil {
		return nil, err
	}

	listCtx, stop := context.WithTimeout(ctx, directory.RequiredWait)
	defer stop()
	all, err := c.fetchCrises(listCtx)
	if err != nil && listCtx.Err() != nil {
		err = fault.New(fault.Unavailable, "no controller answered within %s", directory.RequiredWait).Try("warren status").Says(fault.NoController)
	}

	switch last, now := c.lastList.Load(), time.Now().UnixMilli(); {
	case err == nil:
		c.lastList.Store(&crisisv1.Crises{Crises: all, AsOf: now})
		return &crisisv1.Crises{Crises: all}, nil
	case fault.KindOf(err) == fault.Unavailable && last != nil:
		hasEnded := func(crisis *crisisv1.Crisis) bool { return crisis.GetUntil() <= now }
		if known := slices.DeleteFunc(slices.Clone(last.GetCrises()), hasEnded); len(known) > 0 {
			return &crisisv1.Crises{Crises: known, AsOf: last.GetAsOf()}, nil
		}
	}

	// An old list without a crisis does not show that there is none now.
	if fault.KindOf(err) == fault.Unavailable {
		return nil, fault.New(fault.Unavailable, "it is not known whether there is a crisis: %s", fault.Of(err).Message).Because(fault.Of(err).Reason).Try("warren status").
			Says(fault.NoController)
	}
	return nil, err
}

// fetchCrises reads the crises in force from a controller, and sorts them by customer.
func (c *crises) fetchCrises(ctx context.Context) (all []*crisisv1.Crisis, _ error) {
	versions, err := c.documents.List(ctx, document.Crisis)
	if err != nil {
		return nil, err
	}

	for _, v := range versions {
		crisis, err := c.describeCrisis(ctx, v)
		if err != nil {
			return nil, err
		}
		all = append(all, crisis)
	}
	slices.SortFunc(all, func(a, b *crisisv1.Crisis) int { return strings.Compare(a.GetCustomer(), b.GetCustomer()) })
	return all, nil
}

// declarationOf decodes the body of a crisis document. v may be nil.
func declarationOf(v *fleetv1.DocumentVersion) *crisisv1.Declaration {
	d := &crisisv1.Declaration{}
	_ = proto.Unmarshal(v.GetBody(), d) // an unreadable declaration is still in force
	return d
}

// describeCrisis returns the API message for a crisis document. It leaves out the essential jobs
// that are no longer stored, or that the reader may not see.
func (c *crises) describeCrisis(ctx context.Context, v *fleetv1.DocumentVersion) (*crisisv1.Crisis, error) {
	d := declarationOf(v)
	out := &crisisv1.Crisis{Reason: d.GetReason(), Author: v.GetAuthor(), Started: d.GetStarted(), Until: v.GetExpires()}
	if v.GetCustomer() != document.EveryCustomer {
		out.Customer = v.GetCustomer()
	}

	for id, deadline := range d.GetEssential() {
		j, err := c.jobs.Stored(ctx, id)
		if err != nil && fault.KindOf(err) == fault.NotFound {
			continue
		}
		if err != nil {
			return nil, err
		}

		// Turn the enum's name into a word for display: JOB_STATE_A_B becomes "a-b".
		state := strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(j.GetState().String(), "JOB_STATE_")), "_", "-")
		out.Essential = append(out.Essential, &crisisv1.EssentialJob{
			Id: id, Title: cmp.Or(j.GetTerms().GetName(), j.GetSummary()), Deadline: deadline,
			State: state, Done: j.GetCounts()[job.Word(jobv1.State_STATE_DONE)], Targets: j.GetTargets(),
		})
	}

	slices.SortFunc(out.Essential, func(a, b *crisisv1.EssentialJob) int {
		return cmp.Or(cmp.Compare(a.GetDeadline(), b.GetDeadline()), strings.Compare(a.GetId(), b.GetId()))
	})
	return out, nil
}
