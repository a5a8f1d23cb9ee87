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
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
	"warren/node/problem"
	"warren/node/proposer"
	"warren/node/view"
)

const (
	// maxRecords and maxLeaves bound one answer, in bytes and in hashes.
	maxRecords = 2 << 20
	maxLeaves  = 64 << 10
	// maxNotes bounds the notes of one call, in bytes.
	maxNotes = 256 << 10
)

// HashesDropped is the reason for refusing a proof that the audit log can no longer give.
const HashesDropped = "hashes-dropped"

// Replica is a controller's copy of what all agree on.
type Replica interface {
	State() *state.State
	// Current returns when the copy has all that was ordered before the call.
	Current(ctx context.Context) error
	Propose(ctx context.Context, body proto.Message) (uint64, error)
}

// WitnessService answers members on what a controller logs: it takes their
// notes and shows what it vouches for.
type WitnessService struct {
	View    *view.Cache
	Replica Replica
	Witness *audit.Witness
	Key     identity.NodeKey
	// Caller is who asks.
	Caller func(ctx context.Context) (identity.NodeID, error)
	Rates  *Rates
	// Problems are those of this controller.
	Problems func() []problem.Problem
}

// Caller is the peer of the node port that ctx belongs to.
func Caller(ctx context.Context) (identity.NodeID, error) {
	p, ok := peertls.PeerFrom(ctx)
	if !ok {
		return identity.NodeID{}, fault.New(fault.Denied, "the caller did not prove its key")
	}
	return p.ID, nil
}

// caller is a member that does not ask too much.
func (s WitnessService) caller(ctx context.Context) (identity.NodeID, error) {
	id, err := s.Caller(ctx)
	if err != nil {
		return id, err
	}
	if err := mustBeMember(s.View.Now().Log, id); err != nil {
		return id, err
	}
	return id, s.Rates.Allow(ctx, id)
}

// vouch signs for the log as it is now. What was ordered before the call is
// in it.
func (s WitnessService) vouch(ctx context.Context) (state.View, audit.Checkpoint, error) {
	if err := s.Replica.Current(ctx); err != nil {
		return state.View{}, audit.Checkpoint{}, err
	}
	v := s.Replica.State().Snapshot()
	_, err := s.Witness.Vouch(v.Audit(), s.Key, time.Now())
	c, ok := s.Witness.Of(s.Key.ID())
	switch {
	case errors.Is(err, audit.ErrContradiction):
		return v, c, fault.New(fault.Conflict, "this controller's audit log differs from the one it signed: %w", err)
	case err != nil:
		return v, c, err
	case !ok || c.Size > v.Audit().Size():
		return v, c, fault.New(fault.Unavailable, "this controller is still reading its log").Try("again in a moment").Because("no-leader")
	}
	return v, c, nil
}

// Note implements WitnessService.
func (s WitnessService) Note(ctx context.Context, req *warrenv1.NoteRequest) (*warrenv1.NoteResponse, error) {
	id, err := s.caller(ctx)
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
		return nil, tooManyNotes(id) // what is refused later is written to disk before
	}
	_, err = s.Replica.Propose(ctx, &warrenv1.AuditNoted{Notes: req.GetNotes()})
	if errors.Is(err, state.ErrOften) {
		return nil, tooManyNotes(id)
	}
	if errors.Is(err, state.ErrStale) {
		if err := s.Replica.Current(ctx); err != nil {
			return nil, err
		}
		return &warrenv1.NoteResponse{Chain: state.ChainMessage(id, s.Replica.State().Snapshot().Chain(id))}, nil
	}
	if err != nil {
		return nil, proposer.Fault(err)
	}
	v, c, err := s.vouch(ctx)
	if err != nil {
		return nil, err
	}
	out := &warrenv1.NoteResponse{Checkpoint: c.Statement}
	found := noted(v, id, notes)
	for _, n := range notes {
		at, ok := found[n.Hash]
		if !ok || at >= c.Size {
			// Its number was passed over, or is too long ago: in another chain it
			// is recorded all the same.
			return &warrenv1.NoteResponse{Chain: state.ChainMessage(id, v.Chain(id))}, nil
		}
		r := &warrenv1.NotedRecord{Record: v.Audit().Record(at)}
		if r.Proof, err = v.Audit().Inclusion(at, c.Size); err != nil {
			return nil, err
		}
		out.Noted = append(out.Noted, r)
	}
	return out, nil
}

func tooManyNotes(id identity.NodeID) error {
	return fault.New(fault.Unavailable, "node %s sends too many session records", id.Short()).Try("again in a few minutes")
}

// noted finds the records of a device's notes, the newest first.
func noted(v state.View, id identity.NodeID, notes []audit.Note) map[[32]byte]uint64 {
	wanted := map[string]bool{}
	for _, n := range notes {
		wanted[string(n.Hash[:])] = true
	}
	out := map[[32]byte]uint64{}
	log := v.Audit()
	for at := v.Chain(id).Record + 1; at > log.First() && len(wanted) > 0; at-- {
		r, err := audit.Decode(log.Record(at - 1))
		if err == nil && wanted[string(r.GetStatement())] {
			delete(wanted, string(r.GetStatement()))
			out[[32]byte(r.GetStatement())] = at - 1
		}
	}
	return out
}

// Checkpoint implements WitnessService.
func (s WitnessService) Checkpoint(ctx context.Context, _ *warrenv1.CheckpointRequest) (*warrenv1.CheckpointResponse, error) {
	if _, err := s.caller(ctx); err != nil {
		return nil, err
	}
	if _, _, err := s.vouch(ctx); err != nil {
		return nil, err
	}
	return &warrenv1.CheckpointResponse{Checkpoints: s.Witness.Statements()}, nil
}

// Consistency implements WitnessService. It answers out of what this
// controller has: no leader is needed.
func (s WitnessService) Consistency(ctx context.Context, req *warrenv1.ConsistencyRequest) (*warrenv1.ConsistencyResponse, error) {
	if _, err := s.caller(ctx); err != nil {
		return nil, err
	}
	proof, err := s.Replica.State().Snapshot().Audit().Consistency(req.GetFrom(), req.GetTo())
	if errors.Is(err, audit.ErrDropped) { // older members would take an empty proof for a lie
		return nil, fault.New(fault.NotFound, "%w", err).Because(HashesDropped)
	}
	if err != nil {
		return nil, fault.New(fault.NotFound, "%w", err)
	}
	return &warrenv1.ConsistencyResponse{Proof: proof}, nil
}

// reader is a caller that may read the whole log: a machine that an admin works from, or a controller.
func (s WitnessService) reader(ctx context.Context) (identity.NodeID, error) {
	id, err := s.caller(ctx)
	if err != nil {
		return id, err
	}
	log := s.View.Now().Log
	if t, ok := log.TechnicianOfNode(id); (!ok || t.Revoked || !t.Admin) && !log.IsController(id) {
		return id, fault.New(fault.Denied, "no admin works from node %s", id.Short()).Because("no-technician")
	}
	return id, nil
}

// Limits implements WitnessService.
func (s WitnessService) Limits(ctx context.Context, _ *warrenv1.LimitsRequest) (*warrenv1.LimitsResponse, error) {
	if _, err := s.reader(ctx); err != nil {
		return nil, err
	}
	var status warrenv1.StatusResponse
	tell(&status, slices.DeleteFunc(s.Problems(), func(p problem.Problem) bool { return !p.Code.IsLimit() }))
	return &warrenv1.LimitsResponse{Problems: status.GetProblems()}, nil
}

// Readable implements WitnessService.
func (s WitnessService) Readable(ctx context.Context, req *warrenv1.ReadableRequest) (*warrenv1.ReadableResponse, error) {
	if _, err := s.reader(ctx); err != nil {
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
		if size > maxRecords/2 { // an export passes each record on twice
			break
		}
		page.Records = append(page.Records, raw)
	}
	return page, nil
}

// Records implements WitnessService.
func (s WitnessService) Records(ctx context.Context, req *warrenv1.RecordsRequest) (*warrenv1.RecordsResponse, error) {
	id, err := s.reader(ctx)
	if err != nil {
		return nil, err
	}
	log := s.View.Now().Log
	// Only who verifies asks for leaves, and would take a name it was not sent for forged.
	if log.Changed() > 0 && !s.View.Reads(id) || req.GetLeaves() && !s.View.ReadsSites(id) && renamedSinceSites(log) {
		return nil, fault.New(fault.Conflict, "the audit log contains changes of machines, which the version of warren on this machine cannot read").
			Because("format").Try("again after upgrading this machine to the version of the controllers")
	}
	v, c, err := s.vouch(ctx)
	if err != nil {
		return nil, err
	}
	if req.GetLeaves() && !req.GetReadsLevels() && v.Audit().Base() > 0 {
		return nil, fault.New(fault.Conflict, "the audit log has been shortened, so the version of warren on this machine cannot verify it").
			Because("format").Try("again after upgrading this machine to the version of the controllers")
	}
	out := &warrenv1.RecordsResponse{Checkpoint: c.Statement}
	pageOfRecords(out, v.Audit(), req)
	return out, nil
}

func renamedSinceSites(log *trust.Log) bool {
	return slices.ContainsFunc(log.Changes(log.ChangedBeforeSites()), func(s *warrenv1.Statement) bool {
		var c warrenv1.Change
		return proto.Unmarshal(s.GetPayload(), &c) == nil &&
			slices.ContainsFunc(c.GetMembers(), func(m *warrenv1.MemberChange) bool { return m.Name != nil })
	})
}

// pageOfRecords fills an answer with the part of the log that was asked for.
func pageOfRecords(out *warrenv1.RecordsResponse, log audit.Log, req *warrenv1.RecordsRequest) {
	from := req.GetFrom()
	if since := req.GetSince(); since > 0 {
		held := int(log.Size() - log.First()) // at most audit.KeepRecords
		from = log.First() + uint64(sort.Search(held, func(i int) bool {
			r, err := audit.Decode(log.Record(log.First() + uint64(i)))
			return err != nil || r.GetTime() >= since
		}))
	}
	if n := uint64(req.GetCount()); req.GetNewest() && n > 0 && log.Size() > n {
		from = max(from, log.Size()-n)
	}
	if from < log.First() {
		if req.GetLeaves() {
			// If the log was shortened since the last page, First is 0, which the caller notices.
			out.Leaves, out.Levels, out.First, _ = log.Hashes(from, log.First(), maxLeaves)
			if out.GetFirst() < log.First() {
				return
			}
		}
		from = log.First()
	}
	out.First = from
	for size := 0; from < log.Size() && (req.GetCount() == 0 || len(out.GetRecords()) < int(req.GetCount())); from++ {
		raw := log.Record(from)
		if size += len(raw); size > maxRecords {
			return
		}
		out.Records = append(out.Records, raw)
	}
}
