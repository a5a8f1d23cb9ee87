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

// Audit is this machine's part in the audit log.
type Audit struct {
	Witness *audit.Witness
	// Ways are the controllers to ask, the nearest first.
	Ways func() []Way
	// Settle asks for the proofs that are due between checkpoints.
	Settle func(ctx context.Context) bool
}

// Way is one controller to ask about its audit log.
type Way struct {
	Node identity.NodeID
	warrenv1connect.WitnessServiceClient
	// Close drops the connection.
	Close func()
}

// askFor bounds one question to one controller.
const askFor = 10 * time.Second

type auditService struct{}

// anyway asks one controller after the other until one answers. A refusal is
// an answer; a connection that is cut, by one that just lost its right say, is
// none, and reading can be repeated.
func (a Audit) anyway(ctx context.Context, ask func(ctx context.Context, w Way) error) error {
	var last error
	for _, w := range a.Ways() {
		err := ask(ctx, w)
		w.Close()
		if kind := fault.KindOf(err); err == nil || kind != fault.Unavailable && kind != fault.Internal {
			return err
		}
		last = err
	}
	return client.Unanswered(last)
}

// askWithTimeout bounds one call, so that a long log may take as many pages as it needs.
func askWithTimeout[Request, Response any](ctx context.Context, call func(context.Context, Request) (Response, error), req Request) (Response, error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	return call(ctx, req)
}

// List implements AuditService.
func (s auditService) List(ctx context.Context, req *warrenv1.ListAuditRequest) (*warrenv1.ListAuditResponse, error) {
	m := memberOf(ctx)
	who, err := m.Caller.WhoManager(ctx)
	if err != nil {
		return nil, err
	}
	if !who.Admin {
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
		if !complete && (filter == nil || filter.keeps(r)) {
			out.Records = append(out.Records, r)
			complete = len(out.GetRecords()) == int(req.GetLimit())
		}
	}

	ask := &warrenv1.RecordsRequest{Since: req.GetSince(), Count: req.GetLimit(), Newest: true}
	if filter != nil {
		ask.Count = auditPage
	}
	unread := uint64(audit.MaxSize) // all records before this sequence
	for {
		first, page, err := m.auditRecords(ctx, ask, out)
		if err != nil {
			return nil, err
		}
		unread = min(unread, first)
		for _, r := range slices.Backward(page) {
			complete = complete || !ask.GetNewest() && r.GetTime() < req.GetSince() // the controller has chosen the first page
			add(r)
		}
		passedFirst := !ask.GetNewest() && len(page) < int(ask.GetCount())
		if complete || unread == 0 || passedFirst {
			break
		}
		count := min(unread, auditPage)
		ask = &warrenv1.RecordsRequest{From: unread - count, Count: uint32(count)}
	}

	if !complete && unread > 0 {
		err = m.Audit.anyway(ctx, func(ctx context.Context, w Way) error {
			return readBackward(ctx, w, unread, func(r *warrenv1.AuditRecord, _ []byte) bool {
				out.HashesOnly += unread - 1 - r.GetSequence()
				unread = r.GetSequence()
				complete = r.GetTime() < req.GetSince()
				add(audit.Shown(r))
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

// auditPage is how many records are held at once for a narrowed list.
const auditPage = 2000

// auditRecords gives the records that ask names as people are shown them, and the number of the
// first. It notes in out which controller has answered.
func (m *Member) auditRecords(ctx context.Context, ask *warrenv1.RecordsRequest, out *warrenv1.ListAuditResponse) (first uint64, records []*warrenv1.AuditRecord, err error) {
	err = m.Audit.anyway(ctx, func(ctx context.Context, w Way) error {
		out.Controller = m.Devices.NameOf(w.Node)
		c, err := fetch(ctx, w, ask, m.log().Mesh())
		if err != nil {
			return err
		}
		first = c.First
		records = nil
		for i, raw := range c.Records {
			record, err := audit.Decode(raw)
			if err != nil {
				return fault.New(fault.Conflict, "%s sent a record %d that is not valid: %w", out.GetController(), c.First+uint64(i), err).
					Try("warren audit verify")
			}
			records = append(records, audit.Shown(record))
		}
		return nil
	})
	return first, records, err
}

// fetch gets the part of a controller's log that ask names, page by page, up
// to what the controller vouched for in the first answer with records.
func fetch(ctx context.Context, w Way, ask *warrenv1.RecordsRequest, mesh identity.MeshID) (audit.Copy, error) {
	var c audit.Copy
	page := ask
	for {
		res, err := askWithTimeout(ctx, w.Records, page)
		if err != nil {
			return c, err
		}
		if ask.GetLeaves() && !continues(c, res) {
			return c, fault.New(fault.Unavailable, "the audit log has dropped old records while it was read").Try("again")
		}
		if len(c.Records) == 0 { // it may have been shortened since the first page of hashes
			if c.Checkpoint, err = audit.OpenCheckpoint(res.GetCheckpoint(), mesh); err != nil || c.Checkpoint.Node != w.Node {
				return c, fault.New(fault.Conflict, "node %s signed an invalid checkpoint: %v", w.Node.Short(), err)
			}
			c.First = res.GetFirst()
		}
		c.Levels = append(c.Levels, res.GetLevels()...)
		c.Leaves = append(c.Leaves, res.GetLeaves()...)
		c.Records = append(c.Records, res.GetRecords()...)
		next := c.First + uint64(len(c.Records))
		if extra := int64(next) - int64(c.Checkpoint.Size); extra > 0 && extra <= int64(len(c.Records)) { // both below audit.MaxSize or refused here
			c.Records = c.Records[:int64(len(c.Records))-extra] // ordered meanwhile
		}
		if end := ask.GetFrom() + uint64(ask.GetCount()); ask.GetCount() > 0 && !ask.GetNewest() && next >= end {
			c.Records = c.Records[:min(uint64(len(c.Records)), end-min(end, c.First))]
			return c, nil
		}
		if next >= c.Checkpoint.Size || len(res.GetRecords()) == 0 && len(res.GetLeaves()) == 0 {
			return c, nil
		}
		page = &warrenv1.RecordsRequest{From: next, Leaves: ask.GetLeaves(), ReadsLevels: true}
	}
}

// continues tells that a page fits behind what was read before: subtrees, then leaves, then records.
func continues(c audit.Copy, page *warrenv1.RecordsResponse) bool {
	onlySubtrees := len(c.Leaves) == len(c.Levels)*len(audit.Hash{})
	return page.GetFirst() >= c.First &&
		(len(page.GetLevels()) == 0 || onlySubtrees) &&
		(len(page.GetLeaves()) == 0 || len(c.Records) == 0)
}

// Verify implements AuditService: it compares a controller's whole log with
// what this machine holds, and with what the other controllers vouch for.
func (s auditService) Verify(ctx context.Context, _ *warrenv1.VerifyAuditRequest) (*warrenv1.VerifyAuditResponse, error) {
	m := memberOf(ctx)
	if _, err := m.Caller.WhoAdmin(ctx); err != nil {
		return nil, err
	}
	now := m.View.Now()
	held := audit.Held{Mesh: now.Log.Mesh(), Log: now.Log, Revision: now.Revision, Name: m.Devices.NameOf}
	var out *warrenv1.VerifyAuditResponse
	err := m.Audit.anyway(ctx, func(ctx context.Context, w Way) error {
		c, err := fetch(ctx, w, &warrenv1.RecordsRequest{Leaves: true, ReadsLevels: true}, held.Mesh)
		if err != nil {
			return err
		}
		err = readBackward(ctx, w, c.First, func(_ *warrenv1.AuditRecord, raw []byte) bool {
			c.Retained = append(c.Retained, raw)
			return true
		})
		if err != nil {
			return err
		}
		slices.Reverse(c.Retained)
		_, _ = m.Audit.Witness.Hear(c.Checkpoint.Statement) // a contradiction is kept there
		m.gather(ctx, w.Node)
		bounded, cancel := context.WithTimeout(ctx, askFor)
		m.Audit.Settle(bounded)
		cancel()
		held.Checkpoints = m.Audit.Witness.All()
		held.Checkpoints = slices.DeleteFunc(held.Checkpoints, func(k audit.Checkpoint) bool {
			return k.Size > c.Checkpoint.Size && k.Time.After(c.Checkpoint.Time) // vouched for since
		})
		out = m.report(w, c, audit.Verify(c, held))
		return nil
	})
	return out, err
}

// gather hears what the other controllers vouch for. One that does not answer
// is heard by gossip, or was.
func (m *Member) gather(ctx context.Context, asked identity.NodeID) {
	for _, w := range m.Audit.Ways() {
		if w.Node != asked {
			ctx, cancel := context.WithTimeout(ctx, askFor/4)
			if res, err := w.Checkpoint(ctx, &warrenv1.CheckpointRequest{}); err == nil {
				for _, c := range res.GetCheckpoints() {
					_, _ = m.Audit.Witness.Hear(c)
				}
			}
			cancel()
		}
		w.Close()
	}
}

func (m *Member) report(w Way, c audit.Copy, found audit.Report) *warrenv1.VerifyAuditResponse {
	out := &warrenv1.VerifyAuditResponse{
		Controller: m.Devices.NameOf(w.Node), Size: found.Size, Root: found.Root[:], HashesOnly: c.First - uint64(len(c.Retained)),
		Checkpoints: uint32(found.Checkpoints), Devices: uint32(found.Devices), Notes: uint64(found.Notes),
		Entries: uint64(found.Entries), OutdatedCheckpoints: uint32(found.Outdated),
	}
	for _, id := range found.Vouchers {
		out.Vouchers = append(out.Vouchers, m.Devices.NameOf(id))
	}
	for _, f := range found.Findings {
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

// Contradicts says a contradiction to people.
func Contradicts(k audit.Contradiction, name func(identity.NodeID) string) string {
	at := func(c audit.Checkpoint) string { return c.Time.UTC().Format(time.RFC3339) }
	return fmt.Sprintf("%s contradicts itself or the other controllers: %s (%s at %s, %s at %s)",
		name(k.Told.Node), k.Why, name(k.Held.Node), at(k.Held), name(k.Told.Node), at(k.Told))
}
