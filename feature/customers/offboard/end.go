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

// step adds to a plan what a customer still has of one kind.
type step func(context.Context, *plan) error

// steps returns the steps in the order in which things end. Invites come first, so that no machine
// joins meanwhile. The policy is edited while the names in it still stand for something. Members come
// last, since the customer's other things are recognised by them.
func (c *customer) steps() []step {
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
	for _, addTo := range c.steps() {
		if err := addTo(ctx, p); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// response returns a plan as the API shows it.
func (c *customer) response(p *plan) *customerv1.Offboarding {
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
	whole, err := c.planAllSteps(ctx)
	if err != nil {
		return nil, err
	}
	return c.response(whole), nil
}

// End implements OffboardingService. It carries out the first step from req.From on that has anything
// to end. If there is no such step, it finishes the offboarding.
func (s service) End(ctx context.Context, req *customerv1.OffboardRequest) (*customerv1.Offboarding, error) {
	c, err := s.findCustomer(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	if req.GetShown() != "" {
		whole, err := c.planAllSteps(ctx)
		if err != nil {
			return nil, err
		}
		if err := whole.checkShown(req.GetShown()); err != nil {
			return nil, err
		}
	}
	steps := c.steps()
	for i := req.GetFrom(); int(i) < len(steps); i++ {
		p := &plan{}
		if err := steps[i](ctx, p); err != nil {
			return nil, err
		}
		if len(p.items) == 0 {
			continue
		}
		if err := c.begin(ctx); err != nil {
			return nil, err
		}
		for _, end := range p.ends {
			if err := end(ctx); err != nil {
				return nil, err
			}
		}
		response := c.response(p)
		response.Next = i + 1
		return response, nil
	}
	return c.finish(ctx)
}

// begin marks the customer as being offboarded, unless that has been done. If something has turned up
// of a former customer, their offboarding starts over.
func (c *customer) begin(ctx context.Context) error {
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

// finish marks the customer as offboarded. It refuses while any step still has something to end.
func (c *customer) finish(ctx context.Context) (*customerv1.Offboarding, error) {
	rest, err := c.planAllSteps(ctx)
	if err != nil {
		return nil, err
	}
	if len(rest.items) > 0 {
		return nil, fault.New(fault.Conflict, "%s %q has not ended yet", rest.items[0].GetKind(), rest.items[0].GetName()).Try("warren customers offboard %s", c.code)
	}
	if c.profile.GetOffboarded() == 0 {
		// The erasure covers what no step has listed because only a controller that is down has it.
		err := c.editProfile(ctx, func(p *customerv1.Profile) {
			p.Erased = max(p.GetErased(), time.Now().UnixMilli())
			p.Offboarded = time.Now().UnixMilli()
		})
		if err != nil {
			return nil, err
		}
	}
	return c.response(rest), nil
}

// erase has the controllers erase what they have kept of the customer outside Raft until now.
func (c *customer) erase(ctx context.Context) error {
	return c.editProfile(ctx, func(p *customerv1.Profile) { p.Erased = max(p.GetErased(), time.Now().UnixMilli()) })
}

// editProfile signs a change of the profile in force, and leaves the result in c.profile.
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
