package results

import (
	"context"
	"encoding/hex"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/internal/rpc"
	"warren/mesh/identity"
)

// Bounds of one result, in bytes.
const (
	maxEntry    = 1 << 20
	maxOutput   = 64 << 10 // of each stream
	maxChanges  = 256 << 10
	maxManifest = 4 << 10
	maxText     = 1 << 10
	maxAlert    = 64
)

// Deliver implements DeliveryService for the lane "results". The batch's node is the
// caller. An entry that is no result is acknowledged and dropped.
func (s *Store) Deliver(_ context.Context, b *fleetv1.Batch) (*fleetv1.Receipt, error) {
	return s.deliver(b, false)
}

// DeliverPolled does that for the lane "polled-results", whose entries hold many results each.
func (s *Store) DeliverPolled(_ context.Context, b *fleetv1.Batch) (*fleetv1.Receipt, error) {
	return s.deliver(b, true)
}

// reported gives the results in an entry of a lane. It drops those of a direct job whose
// manifest its author has not signed.
func reported(body []byte, polled bool) []*jobv1.Result {
	decode := func(m proto.Message) bool {
		return len(body) <= maxEntry && (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(body, m) == nil
	}
	all := &jobv1.Results{}
	if one := (&jobv1.Result{}); !polled && decode(one) {
		all = &jobv1.Results{Results: []*jobv1.Result{one}, Manifest: one.GetManifest(), Summary: one.GetSummary()}
	} else if !polled || !decode(all) {
		return nil
	}
	if m := all.GetManifest(); m != nil {
		if _, err := job.OpenManifest(m); err != nil {
			return nil
		}
	}
	for _, r := range all.GetResults() {
		r.Manifest = all.GetManifest()
		r.Summary = all.GetSummary()
	}
	// A machine's own results are ordered by the other lane.
	return slices.DeleteFunc(all.GetResults(), func(r *jobv1.Result) bool { return polled && r.GetPolled() == nil })
}

func (s *Store) deliver(b *fleetv1.Batch, polled bool) (*fleetv1.Receipt, error) {
	node, err := identity.ParseNodeID(b.GetNode())
	if err != nil {
		return nil, err
	}
	cursor := &jobv1.ResultCursor{Node: node[:], Stream: b.GetStream(), Polled: polled}
	if held := s.cursor(sourceOf(cursor)); held.GetStream() == b.GetStream() {
		cursor.Sequence = held.GetSequence()
	}
	had := cursor.GetSequence()
	now := s.cfg.Clock.Latest().UnixMilli()
	var all []incoming
	for _, e := range b.GetEntries() {
		if e.GetSequence() <= cursor.GetSequence() {
			continue
		}
		cursor.Sequence = e.GetSequence()
		age := int64(min(e.GetAgeMs(), uint64(Retention.Milliseconds())))
		for _, r := range reported(e.GetBody(), polled) {
			target := node
			if p := r.GetPolled(); p != nil {
				p.Poller = node[:]
				target = job.TargetOf(p)
			}
			if in, ok := admit(&jobv1.StoredResult{Result: r, Lane: e.GetSequence(), Time: now - age}, target); ok {
				all = append(all, in)
			}
		}
	}
	if cursor.GetSequence() > had {
		if err := s.put(all, cursor); err != nil {
			return nil, rpc.Refuse(connect.CodeUnavailable, "make room on the controller's disk", "the controller cannot store the results: %w", err)
		}
	}
	return &fleetv1.Receipt{Sequence: cursor.GetSequence()}, nil
}

func (s *Store) cursor(of source) *jobv1.ResultCursor {
	defer s.reading()()
	return s.cursors[of]
}

// incoming is a result that is about to be stored.
type incoming struct {
	job     Job
	created int64
	entry   *Entry
	stored  *jobv1.StoredResult
	// Of the leader's note: the entry that it went by.
	noted bool
	seen  *Entry
}

// admit makes a result that of node, and cuts it to its bounds.
func admit(stored *jobv1.StoredResult, node identity.NodeID) (incoming, bool) {
	r := stored.GetResult()
	if p := r.GetPolled(); r == nil || proto.Size(r.GetManifest()) > maxManifest || p != nil && (!job.ValidPolled(p) || job.TargetOf(p) != node) {
		return incoming{}, false
	}
	r.Node = node.String()
	r.Device = ""
	r.Reason = cut(r.GetReason(), maxText)
	r.Hint = cut(r.GetHint(), maxText)
	r.Summary = cut(r.GetSummary(), maxText)
	r.Alert = cut(r.GetAlert(), maxAlert)
	r.StdoutSize = max(r.GetStdoutSize(), uint64(len(r.GetStdout())))
	r.StderrSize = max(r.GetStderrSize(), uint64(len(r.GetStderr())))
	r.Stdout, r.Stderr = clip(r.GetStdout()), clip(r.GetStderr())
	room := maxChanges
	r.Changes = slices.DeleteFunc(r.GetChanges(), func(c *jobv1.Change) bool {
		room -= proto.Size(c) + 8
		return room < 0
	})
	return describe(stored)
}

// describe makes the entry for a result, and is false for one that is incomplete.
func describe(stored *jobv1.StoredResult) (incoming, bool) {
	r := stored.GetResult()
	id, badID := hex.DecodeString(r.GetJob())
	node, badNode := identity.ParseNodeID(r.GetNode())
	if badID != nil || badNode != nil || len(id) != len(job.ID{}) || r.GetVersion() == 0 ||
		r.GetState() < jobv1.State_STATE_SCHEDULED || r.GetState() > jobv1.State_STATE_SKIPPED {
		return incoming{}, false
	}
	in := incoming{job: Job{ID: job.ID(id)}, stored: stored, entry: &Entry{
		Key:   Key{Job: job.ID(id), Node: node, Run: r.GetRun(), Version: r.GetVersion()},
		State: r.GetState(), Finding: stored.GetFinding(), Attempt: r.GetAttempt(), Alert: r.GetAlert(), Time: stored.GetTime(), Due: r.GetDue(), Polled: r.GetPolled(),
		Asleep: r.GetAsleep() && r.GetState() == jobv1.State_STATE_RUNNING,
		lane:   stored.GetLane(), step: stored.GetStep(), sequence: stored.GetSequence(), changes: len(r.GetChanges()) > 0,
	}}
	if r.GetManifest() == nil {
		return in, true
	}
	var m jobv1.Manifest
	if identity.Decode(r.GetManifest(), identity.TypeJob, &m) != nil || !m.GetDirect() || job.ID(id) != idOf(&m) || m.GetVersion() != r.GetVersion() {
		return incoming{}, false
	}
	copy(in.job.Author[:], m.GetAuthor())
	in.created = m.GetCreated()
	return in, in.job.Direct()
}

func idOf(m *jobv1.Manifest) (id job.ID) {
	copy(id[:], m.GetId())
	return id
}

func cut(s string, most int) string { return strings.ToValidUTF8(s[:min(len(s), most)], "") }

// clip keeps the beginning and the end.
func clip(output []byte) []byte {
	if len(output) <= maxOutput {
		return output
	}
	return slices.Concat(output[:maxOutput/2], output[len(output)-maxOutput/2:])
}
