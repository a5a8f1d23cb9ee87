package offboard

import (
	"cmp"
	"context"
	"slices"
	"time"

	customerv1 "warren/api/warren/customer/v1"
	"warren/consensus/document"
	"warren/node/fault"
	"warren/node/host"
)

// step adds to a plan the customer's remaining things of one kind, such as invites or jobs.
type step func(context.Context, *plan) error

// orderedSteps returns the steps in the order in which they are carried out. Invites come first, so
// that no machine joins meanwhile. The policy is edited while the devices and sites that it names
// still exist. Members come last, since they are needed to recognise the customer's other things.
func (c *customer) orderedSteps() []step {
	return slices.Concat(
		[]step{c.planInvites, c.planJobs, c.planSilences, c.planReports, c.planLibrary},
		c.featureSteps(host.WithLibrary),
		c.featureSteps(host.BeforePolicy),
		[]step{c.planPolicy},
		c.featureSteps(host.AfterPolicy),
		[]step{c.planSources, c.planNetworks, c.planMachines},
	)
}

// planAllSteps returns one plan with the items of all steps.
func (c *customer) planAllSteps(ctx context.Context) (*plan, error) {
	p := &plan{}
	for _, addTo := range c.orderedSteps() {
		if err := addTo(ctx, p); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// newResponse returns a plan as the API shows it.
func (c *customer) newResponse(p *plan) *customerv1.Offboarding {
	return &customerv1.Offboarding{
		Code: c.code, Name: c.profile.GetName(), Offboarding: c.profile.GetOffboarding(), Offboarded: c.profile.GetOffboarded(),
		Items: p.items, Left: p.kept, Shown: p.digest(),
	}
}

// Preview implements OffboardingService.
func (s service) Preview(ctx context.Context, req *customerv1.OffboardRequest) (*customerv1.Offboarding, error) {
	c, err := s.findCustomer(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	fullPlan, err := c.planAllSteps(ctx)
	if err != nil {
		return nil, err
	}
	return c.newResponse(fullPlan), nil
}

// End implements OffboardingService. Starting at the index req.From, it finds the first step that
// has anything to remove, and carries out that step. If there is no such step, it finishes the
// offboarding.
func (s service) End(ctx context.Context, req *customerv1.OffboardRequest) (*customerv1.Offboarding, error) {
	c, err := s.findCustomer(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}

	if req.GetShown() != "" {
		fullPlan, err := c.planAllSteps(ctx)
		if err != nil {
			return nil, err
		}
		if err := fullPlan.checkShown(req.GetShown()); err != nil {
			return nil, err
		}
	}

	steps := c.orderedSteps()
	for i := req.GetFrom(); int(i) < len(steps); i++ {
		p := &plan{}
		if err := steps[i](ctx, p); err != nil {
			return nil, err
		}
		if len(p.items) == 0 {
			continue
		}

		if err := c.markStarted(ctx); err != nil {
			return nil, err
		}
		for _, end := range p.actions {
			if err := end(ctx); err != nil {
				return nil, err
			}
		}

		response := c.newResponse(p)
		response.Next = i + 1
		return response, nil
	}
	return c.markFinished(ctx)
}

// markStarted records in the profile that the offboarding has begun, unless the profile says so
// already. If a former customer turns out to have something left, their offboarding starts over.
func (c *customer) markStarted(ctx context.Context) error {
	if c.isBeingOffboarded() {
		return nil
	}
	return c.editProfile(ctx, func(p *customerv1.Profile) {
		p.Offboarding = time.Now().UnixMilli()
		p.Offboarded = 0
	})
}

func (c *customer) isBeingOffboarded() bool {
	return c.profile.GetOffboarding() != 0 && c.profile.GetOffboarded() == 0
}

// markFinished marks the customer as offboarded. It refuses while any step still has something to
// remove.
func (c *customer) markFinished(ctx context.Context) (*customerv1.Offboarding, error) {
	remaining, err := c.planAllSteps(ctx)
	if err != nil {
		return nil, err
	}
	if len(remaining.items) > 0 {
		return nil, fault.New(fault.Conflict, "%s %q has not ended yet", remaining.items[0].GetKind(), remaining.items[0].GetName()).Try("warren customers offboard %s", c.code).
			Says(fault.OffboardingUnfinished, remaining.items[0].GetName())
	}

	if c.profile.GetOffboarded() == 0 {
		// Order one last erasure. It covers data that no step has listed because that data is only
		// on a controller that is down.
		err := c.editProfile(ctx, func(p *customerv1.Profile) {
			p.Erased = max(p.GetErased(), time.Now().UnixMilli())
			p.Offboarded = time.Now().UnixMilli()
		})
		if err != nil {
			return nil, err
		}
	}
	return c.newResponse(remaining), nil
}

// orderErasure tells the controllers to erase all data of the customer that they have stored
// outside Raft so far.
func (c *customer) orderErasure(ctx context.Context) error {
	return c.editProfile(ctx, func(p *customerv1.Profile) { p.Erased = max(p.GetErased(), time.Now().UnixMilli()) })
}

// editProfile signs a change of the customer's current profile, and leaves the result in c.profile.
func (c *customer) editProfile(ctx context.Context, edit func(*customerv1.Profile)) error {
	w, err := c.documents.NewWriter(ctx, document.Draft{Kind: document.Customer, Name: c.code, Customer: c.code})
	if err != nil {
		return err
	}
	return w.EditMessage(ctx, c.profile, func() error {
		c.profile.Name = cmp.Or(c.profile.GetName(), c.code)
		edit(c.profile)
		return nil
	})
}
