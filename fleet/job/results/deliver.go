package results

import (
	"context"
	"encoding/hex"
	"slices"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/internal/rpc"
	"warren/internal/safetext"
	"warren/mesh/identity"
)

// Machines deliver job results to a controller in batches, from numbered queues called lanes. A
// cursor is the last number that the store has taken from a lane, so that a repeated batch is
// harmless. A machine may report only for itself, and for polled devices: devices without an agent,
// whose results are stored under an ID that is derived from the reporting machine.

// Bounds of one result, in bytes.
const (
	maxEntry    = 1 << 20
	maxOutput   = 64 << 10 // of each stream
	maxChanges  = 256 << 10
	maxManifest = 4 << 10
	maxText     = 1 << 10
	maxAlert    = 64
)

// Deliver implements DeliveryService for the lane "results". The batch's node is the authenticated
// sender. An entry that is not a result is acknowledged and dropped.
func (s *Store) Deliver(_ context.Context, b *fleetv1.Batch) (*fleetv1.Receipt, error) {
	const polled = false
	return s.storeBatch(b, polled)
}

// DeliverPolled stores a batch of the lane "polled-results", in which each entry holds the results
// of many polled devices.
func (s *Store) DeliverPolled(_ context.Context, b *fleetv1.Batch) (*fleetv1.Receipt, error) {
	const polled = true
	return s.storeBatch(b, polled)
}

// decodeResults returns the results in one entry of a lane. The entry has many results if polled is
// set, and otherwise one. A direct job is handed out by its author's node, and controllers do not
// have the job itself. So its results come with its manifest, and are dropped unless the author
// signed that.
func decodeResults(body []byte, polled bool) []*jobv1.Result {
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

	// A machine's own results must come through the lane "results", which defines their order.
	return slices.DeleteFunc(all.GetResults(), func(r *jobv1.Result) bool { return polled && r.GetPolled() == nil })
}

// storeBatch stores the entries that are beyond the lane's cursor, and acknowledges them.
func (s *Store) storeBatch(b *fleetv1.Batch, polled bool) (*fleetv1.Receipt, error) {
	node, err := identity.ParseNodeID(b.GetNode())
	if err != nil {
		return nil, err
	}

	// The saved cursor counts only if the batch continues the same stream of numbers.
	cursor := &jobv1.ResultCursor{Node: node[:], Stream: b.GetStream(), Polled: polled}
	if saved := s.cursorOf(sourceOf(cursor)); saved.GetStream() == b.GetStream() {
		cursor.Sequence = saved.GetSequence()
	}
	previous := cursor.GetSequence()

	now := s.cfg.Clock.Latest().UnixMilli()
	var all []incoming
	for _, e := range b.GetEntries() {
		if e.GetSequence() <= cursor.GetSequence() {
			continue
		}
		cursor.Sequence = e.GetSequence()

		// The entry's age dates its results by the controller's clock. The sender is recorded as
		// the poller of any polled device, so that it cannot report for another poller's devices.
		age := int64(min(e.GetAgeMs(), uint64(Retention.Milliseconds())))
		for _, r := range decodeResults(e.GetBody(), polled) {
			target := node
			if p := r.GetPolled(); p != nil {
				p.Poller = node[:]
				target = job.TargetOf(p)
			}
			if in, ok := sanitiseResult(&jobv1.StoredResult{Result: r, Lane: e.GetSequence(), Time: now - age}, target); ok {
				all = append(all, in)
			}
		}
	}

	if cursor.GetSequence() > previous {
		if err := s.storeResults(all, cursor); err != nil {
			return nil, rpc.Refuse(connect.CodeUnavailable, "make room on the controller's disk", "the controller cannot store the results: %w", err)
		}
	}
	return &fleetv1.Receipt{Sequence: cursor.GetSequence()}, nil
}

func (s *Store) cursorOf(src source) *jobv1.ResultCursor {
	defer s.lockForReading()()
	return s.cursors[src]
}

// incoming is a result that is about to be stored.
type incoming struct {
	job     Job
	created int64
	entry   *Entry
	stored  *jobv1.StoredResult
	// isNote is set if the leading controller has recorded this state itself.
	isNote bool
	// basedOn is the entry that such a note replaces, or nil.
	basedOn *Entry
}

// sanitiseResult attributes a result to node, and truncates its fields to their limits. It returns
// false if the result is invalid.
func sanitiseResult(stored *jobv1.StoredResult, node identity.NodeID) (incoming, bool) {
	r := stored.GetResult()
	if r == nil || proto.Size(r.GetManifest()) > maxManifest {
		return incoming{}, false
	}
	if p := r.GetPolled(); p != nil && (!job.ValidPolled(p) || job.TargetOf(p) != node) {
		return incoming{}, false
	}

	r.Node = node.String()
	r.Device = ""
	r.Reason = safetext.Cut(r.GetReason(), maxText)
	r.Hint = safetext.Cut(r.GetHint(), maxText)
	r.Summary = safetext.Cut(r.GetSummary(), maxText)
	r.Alert = safetext.Cut(r.GetAlert(), maxAlert)

	r.StdoutSize = max(r.GetStdoutSize(), uint64(len(r.GetStdout())))
	r.StderrSize = max(r.GetStderrSize(), uint64(len(r.GetStderr())))
	r.Stdout = clipOutput(r.GetStdout())
	r.Stderr = clipOutput(r.GetStderr())

	// Keep the first changes, as many as fit into maxChanges.
	remaining := maxChanges
	r.Changes = slices.DeleteFunc(r.GetChanges(), func(c *jobv1.Change) bool {
		remaining -= proto.Size(c) + 8
		return remaining < 0
	})
	return newIncoming(stored)
}

// newIncoming builds the index entry for a result. It returns false if the result is incomplete.
func newIncoming(stored *jobv1.StoredResult) (incoming, bool) {
	r := stored.GetResult()
	id, idErr := hex.DecodeString(r.GetJob())
	node, nodeErr := identity.ParseNodeID(r.GetNode())
	hasValidIDs := idErr == nil && nodeErr == nil && len(id) == len(job.ID{})
	hasValidState := r.GetState() >= jobv1.State_STATE_SCHEDULED && r.GetState() <= jobv1.State_STATE_SKIPPED
	if !hasValidIDs || r.GetVersion() == 0 || !hasValidState {
		return incoming{}, false
	}

	in := incoming{job: Job{ID: job.ID(id)}, stored: stored, entry: &Entry{
		Key:   Key{Job: job.ID(id), Node: node, Run: r.GetRun(), Version: r.GetVersion()},
		State: r.GetState(), Finding: stored.GetFinding(), Attempt: r.GetAttempt(), Alert: r.GetAlert(), Time: stored.GetTime(), Due: r.GetDue(), Polled: r.GetPolled(),
		Asleep:       r.GetAsleep() && r.GetState() == jobv1.State_STATE_RUNNING,
		laneSequence: stored.GetLane(), step: stored.GetStep(), sequence: stored.GetSequence(), hasChanges: len(r.GetChanges()) > 0,
	}}
	// Only the result of a direct job has a manifest.
	if r.GetManifest() == nil {
		return in, true
	}

	// A result with a manifest must be of that very direct job, and is filed under its author.
	var m jobv1.Manifest
	isDirect := identity.Decode(r.GetManifest(), identity.TypeJob, &m) == nil && m.GetDirect()
	if !isDirect || job.ID(id) != idOf(&m) || m.GetVersion() != r.GetVersion() {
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

// clipOutput shortens output to maxOutput bytes by removing its middle.
func clipOutput(output []byte) []byte {
	if len(output) <= maxOutput {
		return output
	}
	return slices.Concat(output[:maxOutput/2], output[len(output)-maxOutput/2:])
}
