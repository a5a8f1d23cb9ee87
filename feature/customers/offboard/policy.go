package offboard

import (
	"bytes"
	"context"
	"time"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/node/fault"
	"warren/node/view"
)

// planPolicy plans to remove the customer and the customer's own technicians from the policy.
func (c *customer) planPolicy(_ context.Context, p *plan) error {
	now := c.view.Now()
	text, err := c.policyWithoutCustomer(now)
	if err != nil {
		return fault.New(fault.Conflict, "the policy in force cannot be edited: %w", err).Try("warren policy show").Says(fault.PolicyMistake, err.Error())
	}
	if bytes.Equal(text, now.PolicyText) {
		return nil
	}

	p.addItem(&item{Kind: "policy", Name: c.code}, func(ctx context.Context) error { return c.replacePolicy(ctx, now, text) })
	// A test in the policy may depend on the removed parts. Report that in the preview, before
	// anything has been ended.
	if err := checkPolicy(now, text); err != nil {
		p.keepItem(&item{Kind: "policy", Name: c.code, Error: fault.Of(err).Error()})
	}
	return nil
}

// policyWithoutCustomer returns the text of the policy in force without the customer, and without the
// technicians who leave with the customer.
func (c *customer) policyWithoutCustomer(now view.Now) ([]byte, error) {
	text, err := policy.RemoveCustomer(now.PolicyText, c.code, c.policyNames(now.Log)...)
	if err != nil {
		return nil, err
	}

	for _, t := range now.Log.Technicians() {
		if !c.leavesWithCustomer(t) {
			continue
		}
		// A revoked technician's name may belong to another person by now, whose grants must stay.
		if current, taken := now.Log.TechnicianByName(t.Name); taken && !current.Revoked && !current.Key.Equal(t.Key) {
			continue
		}
		text, err = policy.RemoveTechnician(text, t.Name)
		if err != nil {
			return nil, err
		}
	}
	return text, nil
}

// leavesWithCustomer reports whether a technician works from one of the customer's machines, and either is
// revoked or will be revoked with that machine.
func (c *customer) leavesWithCustomer(t trust.Technician) bool {
	if !c.deviceIDs[t.Node.String()] {
		return false
	}
	if t.Revoked {
		return true
	}
	return !t.Admin && !c.isSpared(t.Node)
}

// policyNames returns the names that select only this customer's machines, technicians, sources, sites,
// routes, hosts and exits. It leaves out a name that also belongs to something that stays.
func (c *customer) policyNames(log *trust.Log) (names []string) {
	leaving := map[string]bool{}
	staying := map[string]bool{}
	addName := func(name string, leaves bool) {
		if leaves {
			leaving[name] = true
		} else {
			staying[name] = true
		}
	}

	// Another customer's machine keeps its name in the policy unless it is revoked. So does a
	// machine of this customer that is spared.
	for d := range log.Devices() {
		switch owned := c.deviceIDs[d.ID.String()]; {
		case owned:
			addName(d.Name, d.Revoked || !c.isSpared(d.ID))
		case !d.Revoked:
			addName(d.Name, false)
		}
	}

	for _, t := range log.Technicians() {
		if !t.Revoked {
			addName(t.Name, c.deviceIDs[t.Node.String()] && !c.isSpared(t.Node))
		}
	}
	for _, source := range c.sources {
		addName(source.GetName(), true)
	}

	for label, owned := range c.ownsSiteLabel {
		addName("site:"+label, owned && !c.othersSiteLabels[label])
	}
	for _, site := range log.Sites() {
		owned := c.ownsSite(site.Name)
		for _, route := range site.Routes {
			addName(route.Name, owned)
		}
		for _, host := range site.Hosts {
			addName(host.Name, owned)
		}
		if site.Exit != nil {
			addName(site.Exit.Name, owned)
		}
	}

	for name := range leaving {
		if !staying[name] {
			names = append(names, name)
		}
	}
	return names
}

// checkPolicy parses the text of a policy, and runs its tests against the members in now.
func checkPolicy(now view.Now, text []byte) error {
	parsed, err := policy.Parse(text)
	if err != nil {
		return fault.New(fault.Invalid, "%w", err).Says(fault.PolicyMistake, err.Error())
	}

	members, _ := parsed.Members(now.Log, time.Now())
	if _, err := parsed.Check(members, now.Policy); err != nil {
		return fault.New(fault.Invalid, "%w", err).Says(fault.PolicyMistake, err.Error())
	}
	return nil
}

// replacePolicy signs text as the successor of the policy in base. It does not use PolicyService,
// which would refuse to drop a customer who still has machines.
func (a *admin) replacePolicy(ctx context.Context, base view.Now, text []byte) error {
	if err := checkPolicy(base, text); err != nil {
		return err
	}
	_, revision := base.Log.Policy()
	_, err := a.records.ReplacePolicy(ctx, a.key, text, revision)
	return err
}
