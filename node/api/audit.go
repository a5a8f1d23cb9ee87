package api

import (
	"context"
	"fmt"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/consensus/audit"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
)

// Audit gives handlers access to the audit log, a Merkle log of numbered records that the
// controllers keep. A checkpoint is a controller's signature on the log's size and root hash.
//
// Only the recent part of the log is complete. Of the older part, some records are retained, and
// the others survive only as hashes: one leaf hash each, or one hash for a whole subtree.
type Audit struct {
	// Witness holds the controllers' signed checkpoints that this machine has seen.
	Witness *audit.Witness
	// Ways returns a client for each controller, the nearest first.
	Ways func() []Way
	// Settle fetches the consistency proofs that are due, and reports whether none is missing.
	Settle func(ctx context.Context) bool
}

// Way is a client for one controller's audit service.
type Way struct {
	Node identity.NodeID
	warrenv1connect.WitnessServiceClient
	// Close drops the connection.
	Close func()
}

// auditRequestTimeout limits one request to one controller.
const auditRequestTimeout = 10 * time.Second

type auditService struct{}

// tryControllers calls one controller after another until one responds. A refusal counts as a
// response. A broken connection does not, for example to a controller that was just removed; reads
// are safe to repeat.
func (a Audit) tryControllers(ctx context.Context, call func(ctx context.Context, controller Way) error) error {
	var last error
	for _, controller := range a.Ways() {
		err := call(ctx, controller)
		controller.Close()
		kind := fault.KindOf(err)
		isRetryable := kind == fault.Unavailable || kind == fault.Internal
		if err == nil || !isRetryable {
			return err
		}
		last = err
	}
	return client.Unanswered(last)
}

// callWithTimeout limits a single call, so that a long log may take as many pages as it needs.
func callWithTimeout[Request, Response any](ctx context.Context, call func(context.Context, Request) (Response, error), req Request) (Response, error) {
	ctx, cancel := context.WithTimeout(ctx, auditRequestTimeout)
	defer cancel()
	return call(ctx, req)
}

// List returns the newest audit records that match req, oldest first. A customer's manager gets
// only an excerpt. It implements AuditService.
func (s auditService) List(ctx context.Context, req *warrenv1.ListAuditRequest) (*warrenv1.ListAuditResponse, error) {
	m := memberOf(ctx)
	technician, err := m.Caller.WhoManager(ctx)
	if err != nil {
		return nil, err
	}
	if !technician.Admin {
		return m.auditExcerpt(ctx, req)
	}

	filter, err := m.auditFilter(ctx, req)
	if err != nil {
		return nil, err
	}

	// The list is read from the newest record backwards, until it is complete.
	out := &warrenv1.ListAuditResponse{}
	complete := false
	add := func(r *warrenv1.AuditRecord) {
		if !complete && (filter == nil || filter.matches(r) && filter.hasWords(r)) {
			out.Records = append(out.Records, r)
			complete = len(out.GetRecords()) == int(req.GetLimit())
		}
	}

	// Read the recent part. Only the query for the first page has Newest set.
	query := &warrenv1.RecordsRequest{Since: req.GetSince(), Count: req.GetLimit(), Newest: true}
	if filter != nil {
		query.Count = auditPage
	}
	unread := uint64(audit.MaxSize) // the records before this sequence number are yet to be read
	for {
		first, page, err := m.auditRecords(ctx, query, out)
		if err != nil {
			return nil, err
		}
		unread = min(unread, first)
		for _, r := range slices.Backward(page) {
			// The controller has already cut the first page at Since.
			isTooOld := !query.GetNewest() && r.GetTime() < req.GetSince()
			complete = complete || isTooOld
			add(r)
		}

		reachedOldPart := !query.GetNewest() && len(page) < int(query.GetCount()) // a short page ends the recent part
		if complete || unread == 0 || reachedOldPart {
			break
		}
		count := min(unread, auditPage)
		query = &warrenv1.RecordsRequest{From: unread - count, Count: uint32(count)}
	}

	// Of the older part of the log, only some records are retained; the rest are only hashes.
	if !complete && unread > 0 {
		err = m.Audit.tryControllers(ctx, func(ctx context.Context, controller Way) error {
			return readBackward(ctx, controller, unread, func(r *warrenv1.AuditRecord, _ []byte) bool {
				out.HashesOnly += unread - 1 - r.GetSequence()
				unread = r.GetSequence()
				complete = r.GetTime() < req.GetSince()
				add(audit.Shown(r)) // in display form
				return !complete
			})
		})
	}
	if !complete {
		out.HashesOnly += unread
	}
	slices.Reverse(out.GetRecords())
	return out, err
}

// auditPage is how many records are held in memory at once for a filtered list.
const auditPage = 2000

// auditRecords returns the records that query selects, in display form, and the sequence number of
// the first. It sets out.Controller to the controller that responded.
func (m *Member) auditRecords(ctx context.Context, query *warrenv1.RecordsRequest, out *warrenv1.ListAuditResponse) (first uint64, records []*warrenv1.AuditRecord, err error) {
	err = m.Audit.tryControllers(ctx, func(ctx context.Context, controller Way) error {
		out.Controller = m.Devices.NameOf(controller.Node)
		c, err := fetchAuditLog(ctx, controller, query, m.visibleLog().Mesh())
		if err != nil {
			return err
		}

		first = c.First
		records = nil
		for i, raw := range c.Records {
			record, err := audit.Decode(raw)
			if err != nil {
				return fault.New(fault.Conflict, "%s sent a record %d that is not valid: %w", out.GetController(), c.First+uint64(i), err).
					Try("warren audit verify").Says(fault.ControllerWrong)
			}
			records = append(records, audit.Shown(record))
		}
		return nil
	})
	return first, records, err
}

// fetchAuditLog reads the part of a controller's log that query selects, page by page. It stops at
// the checkpoint that came with the first page of records.
func fetchAuditLog(ctx context.Context, controller Way, query *warrenv1.RecordsRequest, mesh identity.MeshID) (audit.Copy, error) {
	var fetched audit.Copy
	page := query
	for {
		res, err := callWithTimeout(ctx, controller.Records, page)
		if err != nil {
			return fetched, err
		}
		if query.GetLeaves() && !isNextPage(fetched, res) {
			return fetched, fault.New(fault.Unavailable, "the audit log has dropped old records while it was read").Try("again")
		}

		if len(fetched.Records) == 0 { // the log may have been shortened since the first page of hashes
			if fetched.Checkpoint, err = audit.OpenCheckpoint(res.GetCheckpoint(), mesh); err != nil || fetched.Checkpoint.Node != controller.Node {
				return fetched, fault.New(fault.Conflict, "node %s signed an invalid checkpoint: %v", controller.Node.Short(), err).Says(fault.ControllerWrong)
			}
			fetched.First = res.GetFirst()
		}

		fetched.Levels = append(fetched.Levels, res.GetLevels()...) // the heights of the subtrees among the hashes
		fetched.Leaves = append(fetched.Leaves, res.GetLeaves()...)
		fetched.Records = append(fetched.Records, res.GetRecords()...)
		next := fetched.First + uint64(len(fetched.Records))
		if extra := int64(next) - int64(fetched.Checkpoint.Size); extra > 0 && extra <= int64(len(fetched.Records)) { // both below audit.MaxSize or refused here
			fetched.Records = fetched.Records[:int64(len(fetched.Records))-extra] // committed after the checkpoint
		}

		// Stop at the end of the requested range, or of the log.
		if end := query.GetFrom() + uint64(query.GetCount()); query.GetCount() > 0 && !query.GetNewest() && next >= end {
			fetched.Records = fetched.Records[:min(uint64(len(fetched.Records)), end-min(end, fetched.First))]
			return fetched, nil
		}
		isEmpty := len(res.GetRecords()) == 0 && len(res.GetLeaves()) == 0
		if next >= fetched.Checkpoint.Size || isEmpty {
			return fetched, nil
		}
		page = &warrenv1.RecordsRequest{From: next, Leaves: query.GetLeaves(), ReadsLevels: true}
	}
}

// isNextPage reports whether page can follow c. The order is subtree hashes, leaf hashes, records.
func isNextPage(c audit.Copy, page *warrenv1.RecordsResponse) bool {
	onlySubtrees := len(c.Leaves) == len(c.Levels)*len(audit.Hash{}) // every hash so far has a height
	return page.GetFirst() >= c.First &&
		(len(page.GetLevels()) == 0 || onlySubtrees) &&
		(len(page.GetLeaves()) == 0 || len(c.Records) == 0)
}

// Verify checks a controller's whole log against this machine's own state and against the other
// controllers' checkpoints. It implements AuditService.
func (s auditService) Verify(ctx context.Context, _ *warrenv1.VerifyAuditRequest) (*warrenv1.VerifyAuditResponse, error) {
	m := memberOf(ctx)
	if _, err := m.Caller.WhoAdmin(ctx); err != nil {
		return nil, err
	}

	snapshot := m.View.Now()
	ownEvidence := audit.Held{Mesh: snapshot.Log.Mesh(), Log: snapshot.Log, Revision: snapshot.Revision, Name: m.Devices.NameOf}
	var out *warrenv1.VerifyAuditResponse
	err := m.Audit.tryControllers(ctx, func(ctx context.Context, controller Way) error {
		// Download the whole log: hashes, recent records and retained records.
		fetched, err := fetchAuditLog(ctx, controller, &warrenv1.RecordsRequest{Leaves: true, ReadsLevels: true}, ownEvidence.Mesh)
		if err != nil {
			return err
		}
		err = readBackward(ctx, controller, fetched.First, func(_ *warrenv1.AuditRecord, raw []byte) bool {
			fetched.Retained = append(fetched.Retained, raw)
			return true
		})
		if err != nil {
			return err
		}
		slices.Reverse(fetched.Retained)

		// Gather all controllers' checkpoints, and the proofs that they agree.
		_, _ = m.Audit.Witness.Hear(fetched.Checkpoint.Statement) // the witness records a contradiction
		m.collectCheckpoints(ctx, controller.Node)
		bounded, cancel := context.WithTimeout(ctx, auditRequestTimeout)
		m.Audit.Settle(bounded)
		cancel()

		ownEvidence.Checkpoints = m.Audit.Witness.All()
		ownEvidence.Checkpoints = slices.DeleteFunc(ownEvidence.Checkpoints, func(k audit.Checkpoint) bool {
			return k.Size > fetched.Checkpoint.Size && k.Time.After(fetched.Checkpoint.Time) // signed after c was read
		})
		out = m.verifyResponse(controller, fetched, audit.Verify(fetched, ownEvidence))
		return nil
	})
	return out, err
}

// collectCheckpoints passes the checkpoints of all controllers but except to the witness. It
// ignores a controller that does not respond, because gossip delivers checkpoints too.
func (m *Member) collectCheckpoints(ctx context.Context, except identity.NodeID) {
	for _, controller := range m.Audit.Ways() {
		if controller.Node != except {
			ctx, cancel := context.WithTimeout(ctx, auditRequestTimeout/4)
			if res, err := controller.Checkpoint(ctx, &warrenv1.CheckpointRequest{}); err == nil {
				for _, c := range res.GetCheckpoints() {
					_, _ = m.Audit.Witness.Hear(c)
				}
			}
			cancel()
		}
		controller.Close()
	}
}

func (m *Member) verifyResponse(controller Way, c audit.Copy, report audit.Report) *warrenv1.VerifyAuditResponse {
	out := &warrenv1.VerifyAuditResponse{
		Controller: m.Devices.NameOf(controller.Node), Size: report.Size, Root: report.Root[:], HashesOnly: c.First - uint64(len(c.Retained)),
		Checkpoints: uint32(report.Checkpoints), Devices: uint32(report.Devices), Notes: uint64(report.Notes),
		Entries: uint64(report.Entries), OutdatedCheckpoints: uint32(report.Outdated),
	}

	for _, id := range report.Vouchers { // the controllers whose checkpoints match the log
		out.Vouchers = append(out.Vouchers, m.Devices.NameOf(id))
	}
	for _, f := range report.Findings {
		out.Findings = append(out.Findings, &warrenv1.AuditFinding{First: f.First, Last: f.Last, Text: f.Text})
	}
	for _, k := range m.Audit.Witness.Contradictions() {
		first := min(k.Held.Size, k.Told.Size)
		last := max(k.Held.Size, k.Told.Size)
		out.Findings = append(out.Findings, &warrenv1.AuditFinding{
			First: first - 1, Last: last - 1, Text: Contradicts(k, m.Devices.NameOf),
		})
	}
	return out
}

// Contradicts describes, in a sentence for users, two checkpoints that cannot both be true: k.Held,
// which was known first, and k.Told, whose signer is the suspect.
func Contradicts(k audit.Contradiction, name func(identity.NodeID) string) string {
	at := func(c audit.Checkpoint) string { return c.Time.UTC().Format(time.RFC3339) }
	return fmt.Sprintf("%s contradicts itself or the other controllers: %s (%s at %s, %s at %s)",
		name(k.Told.Node), k.Why, name(k.Held.Node), at(k.Held), name(k.Told.Node), at(k.Told))
}
