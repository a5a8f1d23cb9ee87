package api

import (
	"context"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/node/fault"
)

// readBackward pages through a controller's audit log, newest record first, starting below the
// sequence number before. It calls visit for each record until visit returns false. Old records of
// which only a hash is left are skipped.
func readBackward(ctx context.Context, controller Way, before uint64, visit func(r *warrenv1.AuditRecord, raw []byte) (more bool)) error {
	for before > 0 {
		page, err := callWithTimeout(ctx, controller.Readable, &warrenv1.ReadableRequest{Sequence: before, Backward: true})
		if err != nil || len(page.GetRecords()) == 0 {
			return err
		}

		for _, raw := range page.GetRecords() {
			r, err := audit.Decode(raw)
			if err != nil || r.GetSequence() >= before {
				return errInvalidPage(controller)
			}
			if !visit(r, raw) {
				return nil
			}
			before = r.GetSequence()
		}
	}
	return nil
}

func errInvalidPage(controller Way) error {
	return fault.New(fault.Conflict, "controller %s has sent records that are invalid or out of order", controller.Node.Short()).
		Try("warren audit verify, and warren controllers").Says(fault.ControllerWrong)
}

// Export returns one page of audit records to an admin, in both display and canonical form. It
// implements AuditService.
func (s auditService) Export(ctx context.Context, req *warrenv1.ExportAuditRequest) (*warrenv1.ExportAuditResponse, error) {
	m := memberOf(ctx)
	if _, err := m.Caller.WhoAdmin(ctx); err != nil {
		return nil, err
	}

	out := &warrenv1.ExportAuditResponse{}
	err := m.Audit.tryControllers(ctx, func(ctx context.Context, controller Way) error {
		next := req.GetFrom()
		page, err := callWithTimeout(ctx, controller.Readable, &warrenv1.ReadableRequest{Sequence: next})
		for _, raw := range page.GetRecords() {
			r, err := audit.Decode(raw)
			if err != nil || r.GetSequence() < next {
				return errInvalidPage(controller)
			}
			next = r.GetSequence() + 1
			out.Records = append(out.Records, &warrenv1.ExportedRecord{Shown: audit.Shown(r), Canonical: raw})
		}
		return err
	})
	return out, err
}
