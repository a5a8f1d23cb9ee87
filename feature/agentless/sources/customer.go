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

// assignCustomerAndPollers calls assignPollers. In a mesh with customers it also sets the draft's
// customer, and checks that its pollers may serve that customer. A new source without a customer
// gets the customer of its site or of its pollers. previous is the stored revision, or nil for a
// new source.
func (s *Sources) assignCustomerAndPollers(ctx context.Context, draft, previous *agentlessv1.Source, pollerNames []string) (err error) {
	current := s.view.Now()
	log := s.view.Shown(s.caller.Self)
	// HasBoundaries is true once the policy declares a customer.
	if !current.Policy.HasBoundaries() {
		return assignPollers(draft, pollerNames, previous == nil, log)
	}

	if previous != nil && draft.GetSite() == previous.GetSite() && !identity.SameCustomer(draft.GetCustomer(), previous.GetCustomer()) {
		// The source moves to another customer, and so to that customer's site of the same name.
		draft.Site = identity.ShortSite(draft.GetSite(), previous.GetCustomer())
	}
	// Place resolves the names that the user gave to a site and a customer code.
	if draft.Site, draft.Customer, err = s.records.Place(ctx, draft.GetSite(), draft.GetCustomer()); err != nil {
		return err
	}
	if len(pollerNames) == 0 && draft.GetSite() == "" && draft.GetCustomer() != "" {
		draft.Site = defaultSite(hostOf(draft), log, func(d trust.Device) bool { return identity.SameCustomer(d.Customer, draft.GetCustomer()) })
	}

	if err := assignPollers(draft, pollerNames, previous == nil, log); err != nil {
		return err
	}

	for _, d := range records.Pollers(draft, log) {
		if previous == nil {
			draft.Customer = cmp.Or(draft.GetCustomer(), identity.CustomerCode(d.Customer))
		}
		if !records.PollerFitsCustomer(d.Customer, draft) {
			return fault.New(fault.Conflict, "%s belongs to the customer %s, so it can poll only that customer's sources", d.Name, identity.CustomerCode(d.Customer)).
				Try("--poller with a machine of the source's customer, or one of your own").Says(fault.BadPoller, d.Name)
		}
	}
	return nil
}

// withUniqueName returns req with a customer's new source renamed from NAME to NAME-CODE, where
// CODE is the customer's code. It does that if another customer uses NAME, or if the caller is a
// manager. It never changes req itself, but renames a copy.
func (s *Sources) withUniqueName(ctx context.Context, req *agentlessv1.SaveRequest) (*agentlessv1.SaveRequest, error) {
	current := s.view.Now()
	requested := req.GetSource()
	// Only a new source in a mesh with customers is renamed. An invalid name is left for checkName
	// to refuse.
	if !current.Policy.HasBoundaries() || req.GetRevision() != 0 || !identity.ValidName(requested.GetName()) {
		return req, nil
	}

	who, err := s.caller.WhoManager(ctx)
	if err != nil {
		return nil, err
	}
	if !who.Admin {
		return s.withManagerCustomer(ctx, who, req)
	}

	code, err := s.customerOf(ctx, requested)
	if err != nil {
		return nil, err
	}
	if code == "" || !s.records.OthersHave(ctx, requested.GetName(), code, false) {
		return req, nil
	}

	req = proto.CloneOf(req)
	req.Source.Name = identity.Suffixed(requested.GetName(), "-"+code)
	return req, nil
}

// customerOf returns the customer code for a new source: that of the customer that the source
// names, or else of its site or its pollers.
func (s *Sources) customerOf(ctx context.Context, requested *agentlessv1.Source) (string, error) {
	_, code, err := s.records.Place(ctx, requested.GetSite(), requested.GetCustomer())
	for _, pollerName := range requested.GetPollers() {
		d, _ := directory.Find(s.view.Shown(s.caller.Self), pollerName) // assignPollers refuses an unknown poller
		code = cmp.Or(code, identity.CustomerCode(d.Customer))
	}
	return code, err
}
