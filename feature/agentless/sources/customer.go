package sources

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/records"
)

// assignCustomerAndPollers is assignPollers, and in a mesh with customers also settles the draft's
// customer and checks that its pollers may serve that customer. A new source without a customer
// gets the customer of its site or of its pollers. before is nil for a new source.
func (s *Sources) assignCustomerAndPollers(ctx context.Context, draft, before *agentlessv1.Source, pollers []string) (err error) {
	now := s.view.Now()
	log := s.view.Shown(s.caller.Self)
	if !now.Policy.HasBoundaries() {
		return assignPollers(draft, pollers, before == nil, log)
	}
	if before != nil && draft.GetSite() == before.GetSite() && !identity.SameCustomer(draft.GetCustomer(), before.GetCustomer()) {
		// The source moves to another customer, and so to that customer's site of the same name.
		draft.Site = identity.ShortSite(draft.GetSite(), before.GetCustomer())
	}
	if draft.Site, draft.Customer, err = s.records.Place(ctx, draft.GetSite(), draft.GetCustomer()); err != nil {
		return err
	}
	if len(pollers) == 0 && draft.GetSite() == "" && draft.GetCustomer() != "" {
		draft.Site = defaultSite(hostOf(draft), log, func(d trust.Device) bool { return identity.SameCustomer(d.Customer, draft.GetCustomer()) })
	}
	if err := assignPollers(draft, pollers, before == nil, log); err != nil {
		return err
	}
	for _, d := range records.Pollers(draft, log) {
		if before == nil {
			draft.Customer = cmp.Or(draft.GetCustomer(), identity.CustomerCode(d.Customer))
		}
		if !records.PollerFitsCustomer(d.Customer, draft) {
			return fault.New(fault.Conflict, "%s belongs to the customer %s, so it can poll only that customer's sources", d.Name, identity.CustomerCode(d.Customer)).
				Try("--poller with a machine of the source's customer, or one of your own")
		}
	}
	return nil
}

// withUniqueName renames a customer's new source from NAME to NAME-CODE if something of another
// customer is called NAME, or if a manager adds it. It does not change req, but returns a copy.
func (s *Sources) withUniqueName(ctx context.Context, req *agentlessv1.SaveRequest) (*agentlessv1.SaveRequest, error) {
	now := s.view.Now()
	given := req.GetSource()
	if !now.Policy.HasBoundaries() || req.GetRevision() != 0 || !identity.ValidName(given.GetName()) {
		return req, nil
	}
	who, err := s.caller.WhoManager(ctx)
	if err != nil {
		return nil, err
	}
	if !who.Admin {
		return s.forManager(ctx, who, req)
	}
	code, err := s.customerOf(ctx, given)
	if err != nil {
		return nil, err
	}
	if code == "" || !s.records.OthersHave(ctx, given.GetName(), code, false) {
		return req, nil
	}
	req = proto.CloneOf(req)
	req.Source.Name = identity.Suffixed(given.GetName(), "-"+code)
	return req, nil
}

// customerOf returns the code of the customer that a new source names, or else of its site or pollers.
func (s *Sources) customerOf(ctx context.Context, given *agentlessv1.Source) (string, error) {
	_, code, err := s.records.Place(ctx, given.GetSite(), given.GetCustomer())
	for _, word := range given.GetPollers() {
		d, _ := directory.Find(s.view.Shown(s.caller.Self), word) // assignPollers refuses an unknown poller
		code = cmp.Or(code, identity.CustomerCode(d.Customer))
	}
	return code, err
}
