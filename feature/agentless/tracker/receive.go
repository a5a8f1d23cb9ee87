package tracker

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/catalog"
	"warren/fleet/source"
	"warren/internal/retry"
	"warren/internal/rpc"
)

const (
	// A poll that this controller does not expect holds up its lane until the controller has
	// had a leader to learn from for learnWait, and for longestDoubt at most.
	learnWait, longestDoubt = 15 * time.Second, 10 * time.Minute
	// handOver is how long a machine may go on polling after another has been named.
	handOver = time.Minute
	// maxDoubts bounds what senders can make a controller remember.
	maxDoubts = 100_000
	// notesAtOnce is how many polls are noted while questions wait for the table.
	notesAtOnce = 1000
	// maxAge is how far back a poll can be dated.
	maxAge = 366 * 24 * time.Hour
	// A poller's events are written at most every writeEvery, and with pauses that are
	// writeYield times as long as the writing. They gather in its outbox meanwhile.
	writeEvery   = time.Second
	writeYield   = 4
	longestPause = 15 * time.Second
)

// duty is a machine polling a source, both by their IDs.
type duty struct{ source, poller string }

// sender is a machine that delivers polls.
type sender struct {
	// behind is when it last delivered a poll that was stale already.
	behind time.Time
	// refused tells that the telemetry program did not take its last batch, so that it sends no polls.
	refused bool
	// nextWrite is when its events are taken again.
	nextWrite time.Time
}

// sender gives the one with a NodeID. The caller holds t.mu.
func (t *Tracker) sender(id string) *sender {
	if t.senders[id] == nil {
		t.senders[id] = &sender{}
	}
	return t.senders[id]
}

func (t *Tracker) receiveSamples(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	polls, err := t.admit(batch)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	for some := range slices.Chunk(polls, notesAtOnce) {
		t.mu.Lock()
		for _, p := range some {
			t.note(batch.GetNode(), p, now)
		}
		t.mu.Unlock()
	}
	for _, p := range slices.Backward(polls) {
		t.storage.Catalog().Observe(p)
	}
	receipt, err := t.storage.DeliverSamples(ctx, batch)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sender(batch.GetNode()).refused = err != nil
	return receipt, err
}

func (t *Tracker) receiveStored(_ context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	polls, err := t.admit(batch)
	if err != nil {
		return nil, err
	}
	return t.storage.Catalog().DeliverPolled(batch, polls)
}

// receiveEvents makes a poller wait, since each delivery rewrites the files of its devices.
func (t *Tracker) receiveEvents(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	t.mu.Lock()
	from := t.sender(batch.GetNode())
	wait := time.Until(from.nextWrite)
	t.mu.Unlock()
	if wait > 0 && !retry.Pause(ctx, wait) {
		return nil, ctx.Err()
	}
	started := time.Now()
	receipt, err := t.receiveStored(ctx, batch)
	if len(batch.GetEntries()) > 0 {
		t.mu.Lock()
		defer t.mu.Unlock()
		from.nextWrite = time.Now().Add(min(max(writeEvery, writeYield*time.Since(started)), longestPause))
	}
	return receipt, err
}

// admit gives the polls that the sender of a batch may report, and takes all others out of the
// batch. It ends the batch before an entry that has to wait, or that would take too much memory.
func (t *Tracker) admit(batch *fleetv1.Batch) (polls []catalog.Poll, err error) {
	roster, now := t.controller.Roster(), time.Now()
	refreshed, size := false, 0
	for i, entry := range batch.GetEntries() {
		report, malformed := source.Decode(entry.GetBody())
		if malformed != nil {
			t.log.Debug("dropped a malformed report", "peer", batch.GetNode(), "err", malformed)
			report = &agentlessv1.Report{}
		}
		size += proto.Size(report)
		earlier := len(polls)
		kept := &agentlessv1.Report{}
		wait := false
		for _, p := range report.GetPolls() {
			age := min(entry.GetAgeMs(), uint64(maxAge.Milliseconds())) + uint64(p.GetAgeMs())
			dated := catalog.Poll{Poll: p, Sequence: entry.GetSequence(), Time: now.Add(-time.Duration(age) * time.Millisecond)}
			accepted := isPoller(roster, p.GetDevice(), batch.GetNode())
			if !accepted && !refreshed {
				roster, refreshed = t.controller.Refresh(), true
				accepted = isPoller(roster, p.GetDevice(), batch.GetNode())
			}
			if !accepted {
				var doubted bool
				accepted, doubted = t.unexpected(roster, batch.GetNode(), dated, now)
				wait = wait || doubted
			}
			// The catalogue counts inventories as it stores them.
			if accepted && (batch.GetLane() == string(fleet.PolledInventories) || t.storage.Catalog().Admit(p.GetDevice())) {
				polls = append(polls, dated)
				kept.Polls = append(kept.Polls, p)
			}
		}
		switch {
		case wait && i == 0:
			return nil, rpc.Refuse(connect.CodeUnavailable, "again in a moment", "this controller does not know yet that the machine polls that source")
		case wait, i > 0 && size > source.MaxReport:
			batch.Entries = batch.Entries[:i]
			return polls[:earlier], nil
		case malformed != nil || len(kept.GetPolls()) < len(report.GetPolls()):
			if entry.Body, err = source.Encode(kept); err != nil {
				return nil, err
			}
		}
	}
	return polls, nil
}

// isPoller goes by the source alone where that has many, since a device's inventory may still be on its way.
func isPoller(roster *fleet.Roster, device, machine string) bool {
	return fleet.SourceOf(device) != "" && slices.Contains(rowOf(roster, device).GetPolled().GetPollers(), machine)
}

// rowOf is the row of a device's source.
func rowOf(roster *fleet.Roster, device string) *fleetv1.Machine {
	if source := roster.Agentless.Source(device); source != nil {
		return source
	}
	return roster.Machine(device)
}

// unexpected judges a poll from a machine that is no poller of its device as far as this controller
// knows. It may be the backlog of one that was, or come from one that the others know of already.
func (t *Tracker) unexpected(roster *fleet.Roster, poller string, p catalog.Poll, now time.Time) (accepted, wait bool) {
	key := duty{fleet.SourceOf(p.GetDevice()), poller}
	t.mu.Lock()
	defer t.mu.Unlock()
	if d := t.sourceOf(p.GetDevice()); d != nil && roster.Machine(d.id) != nil {
		until, known := t.former[key]
		// This controller does not know the pollers of revisions from before its start, so for
		// that time it believes the poller of any source.
		if !known && d.met.Revision > 1 && p.Time.Before(d.met.Time) && t.pollers[poller] {
			until = d.met.Time
		}
		if p.Time.Before(until.Add(handOver)) {
			return true, false
		}
	}
	if key.source == "" || p.Time.Add(handOver).Before(t.signed) { // this controller has every document older than the poll
		return false, false
	}
	since, known := t.doubted[key]
	if !known {
		if len(t.doubted) >= maxDoubts {
			clear(t.doubted)
		}
		t.doubted[key], since = now, now
	}
	return false, now.Sub(since) < learnWait || now.Sub(since) < longestDoubt && now.Sub(t.leaderless) < learnWait
}
