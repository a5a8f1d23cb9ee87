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

// forManager completes a manager's request for a new source with their customer, and with its code at
// the end of the name. It does not change req, but returns a copy.
func (s *Sources) forManager(ctx context.Context, manager trust.Technician, req *agentlessv1.SaveRequest) (*agentlessv1.SaveRequest, error) {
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

// mayChange refuses a source that lies outside the mandates of somebody who is no admin.
func mayChange(who trust.Technician, s *agentlessv1.Source) error {
	if who.Admin {
		return nil
	}
	mandate, err := caller.MandateFor(who, s.GetCustomer())
	if err != nil {
		return err
	}
	return caller.Refusal(document.CheckDelegatedSource(s, mandate))
}

// delegate decides whether the managers of a draft's customer may change it from now on. That is so
// for what a manager saves. An admin ends it by giving the source a secret, another customer, or a
// poller that is not the customer's. before is nil for a new source.
func delegate(who trust.Technician, draft, before *agentlessv1.Source, newSecret bool, log trust.Records) error {
	foreign := func(d trust.Device) bool { return !records.IsOwnPoller(d, draft.GetCustomer()) }
	ownPollers := !slices.ContainsFunc(records.Pollers(draft, log), foreign)
	if who.Admin {
		draft.Delegated = before.GetDelegated() && ownPollers && !newSecret && draft.GetCustomer() == before.GetCustomer()
		return nil
	}
	if !ownPollers {
		return caller.Refusal(trust.OutsideMandate("only the customer's own gateways and devices poll the sources that a manager adds"))
	}
	draft.Delegated = true
	if before == nil {
		draft.Id = document.DelegatedSourceID(draft)
	}
	return mayChange(who, draft)
}
