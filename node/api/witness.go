package api

import (
	"context"
	"errors"
	"slices"
	"sort"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/state"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
	"warren/node/problem"
	"warren/node/proposer"
	"warren/node/view"
)

const (
	// maxRecordBytes and maxLeaves limit the records and the hashes in one response.
	maxRecordBytes = 2 << 20
	maxLeaves      = 64 << 10
	// maxNoteBytes limits the notes in one call.
	maxNoteBytes = 256 << 10
)

// HashesDropped is the reason for refusing a proof that the audit log can no longer give.
const HashesDropped = "hashes-dropped"

// Replica is a controller's copy of the Raft-replicated state.
type Replica interface {
	State() *state.State
	// Current returns once the copy has everything that was committed before the call.
	Current(ctx context.Context) error
	Propose(ctx context.Context, body proto.Message) (uint64, error)
}

// WitnessService serves a controller's audit log, a Merkle log of numbered records, to members:
//   - They add notes, signed records of their sessions. Each member's notes form a hash chain.
//   - They act as witnesses, by checking checkpoints (signatures on the log's size and root hash)
//     against proofs.
//   - Admins read the records. The log is complete from Log.First on; of most older records, only
//     hashes (leaves) are left.
type WitnessService struct {
	View    *view.Cache
	Replica Replica
	Witness *audit.Witness // signs this controller's checkpoints, and stores the others'
	Key     identity.NodeKey
	// Caller identifies the calling machine.
	Caller func(ctx context.Context) (identity.NodeID, error)
	Rates  *Rates
	// Problems returns this controller's problems.
	Problems func() []problem.Problem
}

// Caller returns the machine whose connection to the node port ctx belongs to.
func Caller(ctx context.Context) (identity.NodeID, error) {
	p, ok := peertls.PeerFrom(ctx)
	if !ok {
		return identity.NodeID{}, fault.New(fault.Denied, "the caller did not prove its key")
	}
	return p.ID, nil
}

// authenticateMember returns the caller, with an error unless it is a member and within its rate
// limit.
func (s WitnessService) authenticateMember(ctx context.Context) (identity.NodeID, error) {
	id, err := s.Caller(ctx)
	if err != nil {
		return id, err
	}
	if err := mustBeMember(s.View.Now().Log, id); err != nil {
		return id, err
	}
	return id, s.Rates.Allow(ctx, id)
}

// signCheckpoint signs a checkpoint of the audit log that covers everything committed before the
// call.
func (s WitnessService) signCheckpoint(ctx context.Context) (state.View, audit.Checkpoint, error) {
	if err := s.Replica.Current(ctx); err != nil {
		return state.View{}, audit.Checkpoint{}, err
	}

	snapshot := s.Replica.State().Snapshot()
	// Vouch signs, unless the log is still being replayed. Of returns the newest checkpoint.
	_, err := s.Witness.Vouch(snapshot.Audit(), s.Key, time.Now())
	c, ok := s.Witness.Of(s.Key.ID())
	switch {
	case errors.Is(err, audit.ErrContradiction):
		return snapshot, c, fault.New(fault.Conflict, "this controller's audit log differs from the one it signed: %w", err)
	case err != nil:
		return snapshot, c, err
	case !ok || c.Size > snapshot.Audit().Size():
		return snapshot, c, fault.New(fault.Unavailable, "this controller is still reading its log").Try("again in a moment").Because("no-leader")
	}
	return snapshot, c, nil
}

// Note commits a member's notes, and returns proofs that the log includes them. If the notes do not
// continue the member's chain of notes, it returns the state of that chain instead. It implements
// WitnessService.
func (s WitnessService) Note(ctx context.Context, req *warrenv1.NoteRequest) (*warrenv1.NoteResponse, error) {
	id, err := s.authenticateMember(ctx)
	if err != nil {
		return nil, err
	}

	if n := len(req.GetNotes()); n == 0 || n > audit.MaxNotes {
		return nil, fault.New(fault.Invalid, "%d notes, want 1 to %d", n, audit.MaxNotes)
	}
	var notes []audit.Note
	for _, stmt := range req.GetNotes() {
		n, err := audit.OpenNote(stmt, s.View.Now().Log.Mesh())
		if err != nil || n.Device != id {
			return nil, fault.New(fault.Invalid, "a device may only record its own sessions: %v", err)
		}
		notes = append(notes, n)
	}

	if !s.Replica.State().Snapshot().MayNote(id, notes, time.Now()) {
		return nil, tooManyNotes(id) // checked early, as even a refused proposal is written to disk
	}

	_, err = s.Replica.Propose(ctx, &warrenv1.AuditNoted{Notes: req.GetNotes()})
	if errors.Is(err, state.ErrOften) {
		return nil, tooManyNotes(id)
	}
	if errors.Is(err, state.ErrStale) { // the notes do not continue the chain
		if err := s.Replica.Current(ctx); err != nil {
			return nil, err
		}
		return &warrenv1.NoteResponse{Chain: state.ChainMessage(id, s.Replica.State().Snapshot().Chain(id))}, nil
	}
	if err != nil {
		return nil, proposer.Fault(err)
	}

	// Prove that each note is in the log.
	snapshot, checkpoint, err := s.signCheckpoint(ctx)
	if err != nil {
		return nil, err
	}

	out := &warrenv1.NoteResponse{Checkpoint: checkpoint.Statement}
	found := findNoteRecords(snapshot, id, notes)
	for _, n := range notes {
		sequence, ok := found[n.Hash]
		if !ok || sequence >= checkpoint.Size {
			// The note's number was skipped, or is too old. The member can still record it in a new
			// chain.
			return &warrenv1.NoteResponse{Chain: state.ChainMessage(id, snapshot.Chain(id))}, nil
		}

		r := &warrenv1.NotedRecord{Record: snapshot.Audit().Record(sequence)}
		if r.Proof, err = snapshot.Audit().Inclusion(sequence, checkpoint.Size); err != nil {
			return nil, err
		}
		out.Noted = append(out.Noted, r)
	}
	return out, nil
}

func tooManyNotes(id identity.NodeID) error {
	return fault.New(fault.Unavailable, "node %s sends too many session records", id.Short()).Try("again in a few minutes")
}

// findNoteRecords returns the sequence numbers of the records of a device's notes, by each note's
// hash. It searches from the newest record backwards.
func findNoteRecords(snapshot state.View, id identity.NodeID, notes []audit.Note) map[[32]byte]uint64 {
	wanted := map[string]bool{}
	for _, n := range notes {
		wanted[string(n.Hash[:])] = true
	}

	out := map[[32]byte]uint64{}
	log := snapshot.Audit()
	for at := snapshot.Chain(id).Record + 1; at > log.First() && len(wanted) > 0; at-- {
		r, err := audit.Decode(log.Record(at - 1))
		if err == nil && wanted[string(r.GetStatement())] {
			delete(wanted, string(r.GetStatement()))
			out[[32]byte(r.GetStatement())] = at - 1
		}
	}
	return out
}

// Checkpoint signs a fresh checkpoint, and returns it with the others that this controller passes
// on. It implements WitnessService.
func (s WitnessService) Checkpoint(ctx context.Context, _ *warrenv1.CheckpointRequest) (*warrenv1.CheckpointResponse, error) {
	if _, err := s.authenticateMember(ctx); err != nil {
		return nil, err
	}
	if _, _, err := s.signCheckpoint(ctx); err != nil {
		return nil, err
	}
	return &warrenv1.CheckpointResponse{Checkpoints: s.Witness.Statements()}, nil
}

// Consistency proves that the log at one size extends the log at a smaller size. It uses this
// controller's own copy, and so needs no leader. It implements WitnessService.
func (s WitnessService) Consistency(ctx context.Context, req *warrenv1.ConsistencyRequest) (*warrenv1.ConsistencyResponse, error) {
	if _, err := s.authenticateMember(ctx); err != nil {
		return nil, err
	}

	proof, err := s.Replica.State().Snapshot().Audit().Consistency(req.GetFrom(), req.GetTo())
	if errors.Is(err, audit.ErrDropped) { // a member would treat an empty proof as a forgery
		return nil, fault.New(fault.NotFound, "%w", err).Because(HashesDropped)
	}
	if err != nil {
		return nil, fault.New(fault.NotFound, "%w", err)
	}
	return &warrenv1.ConsistencyResponse{Proof: proof}, nil
}

// authenticateReader admits the callers who may read the whole log: admins' machines and
// controllers.
func (s WitnessService) authenticateReader(ctx context.Context) (identity.NodeID, error) {
	id, err := s.authenticateMember(ctx)
	if err != nil {
		return id, err
	}

	log := s.View.Now().Log
	t, ok := log.TechnicianOfNode(id)
	hasAdmin := ok && !t.Revoked && t.Admin
	if !hasAdmin && !log.IsController(id) {
		return id, fault.New(fault.Denied, "no admin works from node %s", id.Short()).Because("no-technician")
	}
	return id, nil
}

// Limits returns this controller's warnings about capacity limits. It implements WitnessService.
func (s WitnessService) Limits(ctx context.Context, _ *warrenv1.LimitsRequest) (*warrenv1.LimitsResponse, error) {
	if _, err := s.authenticateReader(ctx); err != nil {
		return nil, err
	}

	var status warrenv1.StatusResponse
	addProblems(&status, slices.DeleteFunc(s.Problems(), func(p problem.Problem) bool { return !p.Code.IsLimit() }))
	return &warrenv1.LimitsResponse{Problems: status.GetProblems()}, nil
}

// Readable returns a page of the records that the log still has in full. It implements
// WitnessService.
func (s WitnessService) Readable(ctx context.Context, req *warrenv1.ReadableRequest) (*warrenv1.ReadableResponse, error) {
	if _, err := s.authenticateReader(ctx); err != nil {
		return nil, err
	}
	if err := s.Replica.Current(ctx); err != nil {
		return nil, err
	}

	log := s.Replica.State().Snapshot().Audit()
	if !req.GetBackward() && req.GetSequence() > log.Size() {
		return nil, fault.New(fault.Conflict, "the audit log has only %d records; after a restore it uses numbers again", log.Size()).
			Try("a new export without --from")
	}
	records := log.From(req.GetSequence())
	if req.GetBackward() {
		records = log.Before(req.GetSequence())
	}

	page := &warrenv1.ReadableResponse{}
	size := 0
	for _, raw := range records {
		size += len(raw)
		if size > maxRecordBytes/2 { // an export passes each record on twice
			break
		}
		page.Records = append(page.Records, raw)
	}
	return page, nil
}

// Records returns a page of consecutive records with a fresh checkpoint. A caller that verifies the
// log also asks for the hashes of the older records. It implements WitnessService.
func (s WitnessService) Records(ctx context.Context, req *warrenv1.RecordsRequest) (*warrenv1.RecordsResponse, error) {
	if _, err := s.authenticateReader(ctx); err != nil {
		return nil, err
	}

	snapshot, c, err := s.signCheckpoint(ctx)
	if err != nil {
		return nil, err
	}

	out := &warrenv1.RecordsResponse{Checkpoint: c.Statement}
	pageOfRecords(out, snapshot.Audit(), req)
	return out, nil
}

// pageOfRecords fills out with the part of the log that req selects.
func pageOfRecords(out *warrenv1.RecordsResponse, log audit.Log, req *warrenv1.RecordsRequest) {
	// Find the first record: by number or by time, and no further back than the newest Count.
	from := req.GetFrom()
	if since := req.GetSince(); since > 0 {
		count := int(log.Size() - log.First()) // at most audit.KeepRecords
		from = log.First() + uint64(sort.Search(count, func(i int) bool {
			r, err := audit.Decode(log.Record(log.First() + uint64(i)))
			return err != nil || r.GetTime() >= since
		}))
	}
	if n := uint64(req.GetCount()); req.GetNewest() && n > 0 && log.Size() > n {
		from = max(from, log.Size()-n)
	}

	// For the old part of the log, send hashes or nothing.
	if from < log.First() {
		if req.GetLeaves() {
			// If the log was shortened since the last page, First is 0, which the caller notices.
			out.Leaves, out.Levels, out.First, _ = log.Hashes(from, log.First(), maxLeaves)
			if out.GetFirst() < log.First() {
				return // more hashes follow on the next page
			}
		}
		from = log.First()
	}

	out.First = from
	for size := 0; from < log.Size() && (req.GetCount() == 0 || len(out.GetRecords()) < int(req.GetCount())); from++ {
		raw := log.Record(from)
		size += len(raw)
		if size > maxRecordBytes {
			return
		}
		out.Records = append(out.Records, raw)
	}
}
