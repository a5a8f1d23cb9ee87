package sources

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/node/caller"
	"warren/node/records"
)

// withManagerCustomer completes a manager's request for a new source. A manager is a technician
// with a mandate for a customer. The result is a copy of req in which the source belongs to that
// customer, and its name ends in the customer's code.
func (s *Sources) withManagerCustomer(ctx context.Context, manager trust.Technician, req *agentlessv1.SaveRequest) (*agentlessv1.SaveRequest, error) {
	code, err := s.customerOf(ctx, req.GetSource())
	if err != nil {
		return nil, err
	}
	mandate, err := caller.MandateFor(manager, code)
	if err != nil {
		return nil, err
	}

	req = proto.CloneOf(req)
	req.Source.Customer = mandate.Customer
	req.Source.Name = mandate.Suffixed(req.GetSource().GetName())
	return req, nil
}

// checkMayChange returns an error unless who is an admin, or has a mandate that covers the source.
func checkMayChange(who trust.Technician, s *agentlessv1.Source) error {
	if who.Admin {
		return nil
	}
	mandate, err := caller.MandateFor(who, s.GetCustomer())
	if err != nil {
		return err
	}
	return caller.Refusal(document.CheckDelegatedSource(s, mandate))
}

// setDelegated sets draft.Delegated, which lets the managers of the source's customer change it. A
// source that a manager saves is always delegated. It stays so when an admin saves it, unless the
// admin gives it a new secret, another customer, or a poller that is not the customer's. previous
// is the stored revision, or nil for a new source.
func setDelegated(who trust.Technician, draft, previous *agentlessv1.Source, hasNewSecret bool, log trust.Records) error {
	isForeign := func(d trust.Device) bool { return !records.IsOwnPoller(d, draft.GetCustomer()) }
	onlyOwnPollers := !slices.ContainsFunc(records.Pollers(draft, log), isForeign)
	if who.Admin {
		draft.Delegated = previous.GetDelegated() && onlyOwnPollers && !hasNewSecret && draft.GetCustomer() == previous.GetCustomer()
		return nil
	}

	if !onlyOwnPollers {
		return caller.Refusal(trust.OutsideMandate("only the customer's own gateways and devices poll the sources that a manager adds"))
	}

	draft.Delegated = true
	if previous == nil {
		draft.Id = document.DelegatedSourceID(draft)
	}
	return checkMayChange(who, draft)
}
