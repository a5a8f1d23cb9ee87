package offboard

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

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
	c.profile.Offboarding = time.Now().UnixMilli()
	c.profile.Offboarded = 0
	return c.saveProfile(ctx)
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
		c.profile.Erased = max(c.profile.GetErased(), time.Now().UnixMilli())
		c.profile.Offboarded = time.Now().UnixMilli()
		if err := c.saveProfile(ctx); err != nil {
			return nil, err
		}
	}
	return c.response(rest), nil
}

// erase has the controllers erase what they have kept of the customer outside Raft until now.
func (c *customer) erase(ctx context.Context) error {
	c.profile.Erased = max(c.profile.GetErased(), time.Now().UnixMilli())
	return c.saveProfile(ctx)
}

func (c *customer) saveProfile(ctx context.Context) error {
	body, err := proto.Marshal(c.profile)
	if err != nil {
		return err
	}
	_, err = c.documents.Write(ctx, document.Draft{Kind: document.Customer, Name: c.code, Customer: c.code, Body: body})
	return err
}
