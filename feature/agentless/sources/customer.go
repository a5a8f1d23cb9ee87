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

// placeAtCustomer is place, in a mesh with customers also for the customer. A new source without
// one belongs to that of its site or its pollers.
func (s *Sources) placeAtCustomer(ctx context.Context, out, before *agentlessv1.Source, pollers []string) (err error) {
	now := s.view.Now()
	if !now.Policy.HasBoundaries() {
		return place(out, pollers, before == nil, now.Log)
	}
	if before != nil && out.GetSite() == before.GetSite() && !identity.SameCustomer(out.GetCustomer(), before.GetCustomer()) {
		out.Site = identity.ShortSite(out.GetSite(), before.GetCustomer())
	}
	if out.Site, out.Customer, err = s.records.Place(ctx, out.GetSite(), out.GetCustomer()); err != nil {
		return err
	}
	if len(pollers) == 0 && out.GetSite() == "" && out.GetCustomer() != "" {
		out.Site = onlySite(hostOf(out), now.Log, func(d trust.Device) bool { return identity.SameCustomer(d.Customer, out.GetCustomer()) })
	}
	if err := place(out, pollers, before == nil, now.Log); err != nil {
		return err
	}
	for _, d := range records.Pollers(out, now.Log) {
		if before == nil {
			out.Customer = cmp.Or(out.GetCustomer(), identity.CustomerCode(d.Customer))
		}
		if !records.PollerFitsCustomer(d.Customer, out) {
			return fault.New(fault.Conflict, "%s belongs to the customer %s, so it can poll only that customer's sources", d.Name, identity.CustomerCode(d.Customer)).
				Try("--poller with a machine of the source's customer, or one of your own")
		}
	}
	return nil
}

// withOwnName calls a customer's new source NAME-CODE where something of another customer is
// called NAME.
func (s *Sources) withOwnName(ctx context.Context, req *agentlessv1.SaveRequest) (*agentlessv1.SaveRequest, error) {
	now, in := s.view.Now(), req.GetSource()
	if !now.Policy.HasBoundaries() || req.GetRevision() != 0 || !identity.ValidName(in.GetName()) {
		return req, nil
	}
	if _, err := s.caller.WhoAdmin(ctx); err != nil {
		return nil, err
	}
	_, code, err := s.records.Place(ctx, in.GetSite(), in.GetCustomer())
	if err != nil {
		return nil, err
	}
	for _, word := range in.GetPollers() {
		d, _ := directory.Find(now.Log.Unfiltered(), word) // place refuses an unknown one
		code = cmp.Or(code, identity.CustomerCode(d.Customer))
	}
	if code == "" || !s.records.OthersHave(ctx, in.GetName(), code, false) {
		return req, nil
	}
	req = proto.CloneOf(req)
	req.Source.Name = identity.Suffixed(in.GetName(), "-"+code)
	return req, nil
}
