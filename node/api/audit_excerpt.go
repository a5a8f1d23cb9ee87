package api

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/document"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/proposer"
	"warren/node/view"
)

// auditExcerpt lists the audit log for a manager: a technician whom an admin has given a mandate
// for some customers, and who may see only their records. It runs on the manager's machine. A
// controller selects and redacts the records, so they cannot be verified here.
func (m *Member) auditExcerpt(ctx context.Context, req *warrenv1.ListAuditRequest) (out *warrenv1.ListAuditResponse, err error) {
	if req.GetCustomer() != "" {
		if req.Customer, err = m.Records.Customer(ctx, req.GetCustomer()); err != nil {
			return nil, err
		}
	}

	err = m.Audit.tryControllers(ctx, func(ctx context.Context, controller Way) error {
		out = &warrenv1.ListAuditResponse{Controller: m.Devices.NameOf(controller.Node)}
		for pageReq := (&warrenv1.ExcerptRequest{Query: req}); ; {
			page, err := callWithTimeout(ctx, controller.Excerpt, pageReq)
			out.Records = append(out.Records, page.GetRecords()...)
			out.HashesOnly = page.GetHashesOnly() // the number of old records whose content is gone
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
	if err := s.Replica.Current(ctx); err != nil { // wait for everything that is committed
		return nil, err
	}

	// Select the customers: all that the caller manages, or the requested one of them.
	log := s.View.Now().Log
	query := req.GetQuery()
	manager, _ := log.TechnicianOfNode(id)
	codes := manager.Managed()
	if len(codes) == 0 {
		return nil, fault.New(fault.Denied, "no manager works from node %s", id.Short()).Because("no-technician").Try("ask an admin")
	}
	if query.GetCustomer() != "" {
		mandate, err := caller.MandateFor(manager, query.GetCustomer())
		if err != nil {
			return nil, err
		}
		codes = []string{mandate.Customer}
	}

	visible := s.View.Visible(id, manager.Name)
	reader := excerptReader{visible: visible, visibleLog: view.ShownTo(log, visible), fullLog: log}
	filter, err := newAuditFilter(reader.visibleLog, query)
	if err != nil {
		return nil, err
	}

	state := s.Replica.State().Snapshot()
	filter.narrowTo(codes, log.Unfiltered(), proposer.LedgerOf(state, proposer.AllClaims), func(name string) string {
		if versions := state.Documents().History(document.Secret, name); len(versions) > 0 {
			return versions[0].Customer
		}
		return ""
	})
	return reader.readPage(state.Audit(), filter, req)
}

// excerptReader reads the audit log on behalf of one manager.
type excerptReader struct {
	visible    policy.Visibility // the customers that the manager may see
	visibleLog trust.Shown       // the trust log without the other customers
	fullLog    *trust.Log
}

// readPage fills one response, newest record first. Every page starts its scan at the newest
// record, because the filter has to see every move of a machine between customers.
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
		displayed := audit.Shown(r) // converts r in place
		if !filter.matches(displayed) {
			continue
		}
		e.redactRecord(r) // first, or a search would tell what is hidden
		if !filter.hasWords(r) {
			continue
		}

		matched++
		if req.GetBefore() != 0 && r.GetSequence() >= req.GetBefore() {
			continue // an earlier page had it
		}

		size += proto.Size(r)
		if size > maxRecordBytes {
			out.More = true
			return out, nil
		}
		out.Records = append(out.Records, r)
	}

	out.HashesOnly = log.Unreadable()
	return out, nil
}

// redactRecord removes from r everything that reveals hidden customers.
func (e excerptReader) redactRecord(r *warrenv1.AuditRecord) {
	// Before and After hold the values that the recorded act changed. If a machine moved between
	// customers, hide the other customer's side, including the machine's name there.
	another := []*warrenv1.AuditValue{{Name: "customer", Value: "(another)"}}
	if !e.visible.Customer(valueOf(r.GetBefore(), "customer")) {
		r.Before = another
		r.Target.Name = cmp.Or(valueOf(r.GetAfter(), "name"), r.GetTarget().GetName())
	}
	if !e.visible.Customer(valueOf(r.GetAfter(), "customer")) {
		r.After = another
	}

	// Drop the free text if an actor is hidden, or if the record is of a job (the verb Run). A job
	// may be for several customers, and its name and reason may say so.
	// The text of a note that names its customer is about that customer's thing, whoever wrote it.
	keepsText := valueOf(r.GetAfter(), "verb") != string(policy.Run)
	namesCustomer := r.GetNote() != nil && valueOf(r.GetAfter(), "customer") != ""
	if namesCustomer && e.isHidden(r.GetTarget()) {
		r.Target = &warrenv1.AuditParty{Kind: r.GetTarget().GetKind(), Name: "(hidden)"}
	}
	if namesCustomer {
		r.Note = nil // it has the key of the machine, and the mark
	}
	for i, actor := range r.GetActors() {
		if e.isHidden(actor) {
			r.Actors[i] = &warrenv1.AuditParty{Kind: actor.GetKind(), Name: "(hidden)"}
			keepsText = keepsText && namesCustomer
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
	if _, known := e.fullLog.Technician(p.GetId()); known {
		_, shown := e.visibleLog.Technician(p.GetId())
		return !shown
	}

	if len(p.GetId()) != len(identity.NodeID{}) {
		return false
	}
	_, known := e.fullLog.Device(identity.NodeID(p.GetId()))
	_, shown := e.visibleLog.Device(identity.NodeID(p.GetId()))
	return known && !shown
}
