package api

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/proposer"
	"warren/node/view"
)

// auditExcerpt lists the audit log for a manager, who may see only the records of their own
// customers. A controller selects the records, so they cannot be verified here.
func (m *Member) auditExcerpt(ctx context.Context, req *warrenv1.ListAuditRequest) (out *warrenv1.ListAuditResponse, err error) {
	if req.GetCustomer() != "" {
		if req.Customer, err = m.Records.Customer(ctx, req.GetCustomer()); err != nil {
			return nil, err
		}
	}

	err = m.Audit.tryControllers(ctx, func(ctx context.Context, w Way) error {
		out = &warrenv1.ListAuditResponse{Controller: m.Devices.NameOf(w.Node)}
		for pageReq := (&warrenv1.ExcerptRequest{Query: req}); ; {
			page, err := callWithTimeout(ctx, w.Excerpt, pageReq)
			out.Records = append(out.Records, page.GetRecords()...)
			out.HashesOnly = page.GetHashesOnly()
			if !page.GetMore() || len(page.GetRecords()) == 0 {
				return err
			}
			pageReq.Before = out.GetRecords()[len(out.GetRecords())-1].GetSequence()
		}
	})

	slices.Reverse(out.GetRecords())
	return out, err
}

// Excerpt is the controller's side of auditExcerpt, and serves only managers' machines. It
// implements WitnessService.
func (s WitnessService) Excerpt(ctx context.Context, req *warrenv1.ExcerptRequest) (*warrenv1.ExcerptResponse, error) {
	id, err := s.authenticateMember(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.Replica.Current(ctx); err != nil {
		return nil, err
	}

	log := s.View.Now().Log
	query := req.GetQuery()
	t, _ := log.TechnicianOfNode(id)
	codes := t.Managed()
	if len(codes) == 0 {
		return nil, fault.New(fault.Denied, "no manager works from node %s", id.Short()).Because("no-technician").Try("ask an admin")
	}
	if query.GetCustomer() != "" {
		mandate, err := caller.MandateFor(t, query.GetCustomer())
		if err != nil {
			return nil, err
		}
		codes = []string{mandate.Customer}
	}

	visible := s.View.Visible(id, t.Name)
	reader := excerptReader{visible: visible, shown: view.ShownTo(log, visible), whole: log}
	filter, err := newAuditFilter(reader.shown, query)
	if err != nil {
		return nil, err
	}

	state := s.Replica.State().Snapshot()
	filter.narrowTo(codes, log.Unfiltered(), proposer.LedgerOf(state, proposer.AllClaims))
	return reader.readPage(state.Audit(), filter, req)
}

// excerptReader reads the audit log on behalf of one manager.
type excerptReader struct {
	visible policy.Visibility // the customers that the manager may see
	shown   trust.Shown       // the trust log without the other customers
	whole   *trust.Log
}

// readPage fills one response. Every page starts its scan at the newest record, because the filter
// has to see all records.
func (e excerptReader) readPage(log audit.Log, filter *auditFilter, req *warrenv1.ExcerptRequest) (*warrenv1.ExcerptResponse, error) {
	out := &warrenv1.ExcerptResponse{}
	limit := int(req.GetQuery().GetLimit())
	var matched, size int
	for _, raw := range log.Before(log.Size()) {
		r, err := audit.Decode(raw)
		if err != nil {
			return nil, err
		}
		reachedLimit := limit > 0 && matched == limit
		if r.GetTime() < req.GetQuery().GetSince() || reachedLimit {
			return out, nil
		}
		if !filter.matches(audit.Shown(r)) {
			continue
		}

		matched++
		if req.GetBefore() != 0 && r.GetSequence() >= req.GetBefore() {
			continue
		}

		size += proto.Size(r)
		if size > maxRecordBytes {
			out.More = true
			return out, nil
		}
		e.redactRecord(r)
		out.Records = append(out.Records, r)
	}

	out.HashesOnly = log.Unreadable()
	return out, nil
}

// redactRecord removes from r everything that reveals hidden customers.
func (e excerptReader) redactRecord(r *warrenv1.AuditRecord) {
	another := []*warrenv1.AuditValue{{Name: "customer", Value: "(another)"}}
	if !e.visible.Customer(valueOf(r.GetBefore(), "customer")) {
		r.Before = another
		r.Target.Name = cmp.Or(valueOf(r.GetAfter(), "name"), r.GetTarget().GetName())
	}
	if !e.visible.Customer(valueOf(r.GetAfter(), "customer")) {
		r.After = another
	}

	// A job may be for several customers, and its name and reason may say so.
	keepsText := valueOf(r.GetAfter(), "verb") != string(policy.Run)
	for i, actor := range r.GetActors() {
		if e.isHidden(actor) {
			r.Actors[i] = &warrenv1.AuditParty{Kind: actor.GetKind(), Name: "(hidden)"}
			keepsText = false
		}
	}
	if !keepsText && !e.visible.All {
		r.Note = nil
		r.Reason = ""
		r.After = slices.DeleteFunc(r.After, func(v *warrenv1.AuditValue) bool { return v.GetName() == "cause" })
	}

	if target := r.GetTarget(); target.GetKind() == warrenv1.AuditPartyKind_AUDIT_PARTY_KIND_TECHNICIAN && e.isHidden(target) {
		r.Target = &warrenv1.AuditParty{Kind: target.GetKind(), Name: "(hidden)"}
	}
}

// isHidden reports whether p is a technician or a machine of a hidden customer.
func (e excerptReader) isHidden(p *warrenv1.AuditParty) bool {
	if _, known := e.whole.Technician(p.GetId()); known {
		_, shown := e.shown.Technician(p.GetId())
		return !shown
	}

	if len(p.GetId()) != len(identity.NodeID{}) {
		return false
	}
	_, known := e.whole.Device(identity.NodeID(p.GetId()))
	_, shown := e.shown.Device(identity.NodeID(p.GetId()))
	return known && !shown
}
