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
	// pollsPerLock is how many polls are recorded before Tracker.mu is released, so that requests
	// for the table do not wait for a whole backlog.
	pollsPerLock = 1000
	// maxAge is how far back a poll can be dated.
	maxAge = 366 * 24 * time.Hour
	// A poller's events are written at most every writeEvery, with pauses that are writePauseFactor
	// times as long as the writing, up to longestPause. Meanwhile the events gather in its outbox.
	writeEvery       = time.Second
	writePauseFactor = 4
	longestPause     = 15 * time.Second
)

// sourcePoller is a source and a machine that polls it, both by their IDs.
type sourcePoller struct{ source, poller string }

// sender is a machine that delivers polls.
type sender struct {
	// lastStalePoll is when the machine last delivered a poll that was stale already.
	lastStalePoll time.Time
	// refused tells that the telemetry program did not take the machine's last batch. The machine
	// sends no newer polls until that batch is taken.
	refused bool
	// nextWrite is when its events are taken again.
	nextWrite time.Time
}

// ensureSender returns the sender with a NodeID, and creates it if there is none. The caller holds
// t.mu.
func (t *Tracker) ensureSender(id string) *sender {
	if t.senders[id] == nil {
		t.senders[id] = &sender{}
	}
	return t.senders[id]
}

// receiveSamples records the states and latest readings of a batch, and passes the batch on to the
// telemetry program.
func (t *Tracker) receiveSamples(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	polls, err := t.admit(batch)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	for chunk := range slices.Chunk(polls, pollsPerLock) {
		t.mu.Lock()
		for _, p := range chunk {
			t.recordPoll(batch.GetNode(), p, now)
		}
		t.mu.Unlock()
	}
	for _, p := range slices.Backward(polls) {
		t.storage.Catalog().Observe(p)
	}
	receipt, err := t.storage.DeliverSamples(ctx, batch)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ensureSender(batch.GetNode()).refused = err != nil
	return receipt, err
}

// receiveStored stores a batch of inventories or events in the catalogue.
func (t *Tracker) receiveStored(_ context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	polls, err := t.admit(batch)
	if err != nil {
		return nil, err
	}
	return t.storage.Catalog().DeliverPolled(batch, polls)
}

// receiveEvents is receiveStored with a pause between a poller's batches, since each batch rewrites
// the files of its devices.
func (t *Tracker) receiveEvents(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	t.mu.Lock()
	from := t.ensureSender(batch.GetNode())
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
		pause := max(writeEvery, writePauseFactor*time.Since(started))
		from.nextWrite = time.Now().Add(min(pause, longestPause))
	}
	return receipt, err
}

// admit returns the polls that the sender of a batch may report, and removes all other polls from
// the batch. It cuts the batch off before an entry that has to wait, or that would take too much
// memory; the sender delivers the rest again.
func (t *Tracker) admit(batch *fleetv1.Batch) (polls []catalog.Poll, err error) {
	roster := t.controller.Roster()
	now := time.Now()
	refreshed := false // the roster is refreshed at most once for a batch
	size := 0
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
				roster = t.controller.Refresh()
				refreshed = true
				accepted = isPoller(roster, p.GetDevice(), batch.GetNode())
			}
			if !accepted {
				var doubted bool
				accepted, doubted = t.judgeUnexpected(roster, batch.GetNode(), dated, now)
				wait = wait || doubted
			}
			// The catalogue applies a source's limit to inventories as it stores them.
			if accepted && batch.GetLane() != string(fleet.PolledInventories) {
				accepted = t.storage.Catalog().Admit(p.GetDevice())
			}
			if accepted {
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

// isPoller reports whether a machine is a poller of a device's source. A device of a device set
// need not be in the roster, since its inventory may still be on its way.
func isPoller(roster *fleet.Roster, device, machine string) bool {
	return fleet.SourceOf(device) != "" && slices.Contains(sourceRowOf(roster, device).GetPolled().GetPollers(), machine)
}

// sourceRowOf returns the row of a device's source, which for a single device is its own row.
func sourceRowOf(roster *fleet.Roster, device string) *fleetv1.Machine {
	if source := roster.Agentless.Source(device); source != nil {
		return source
	}
	return roster.Machine(device)
}

// judgeUnexpected decides on a poll from a machine that, as far as this controller knows, is no
// poller of the device. The poll is accepted if it is the backlog of a former poller. It has to
// wait if the other controllers may already know the machine as a poller. Otherwise it is dropped.
// The first doubt about a machine and a source starts their waiting time.
func (t *Tracker) judgeUnexpected(roster *fleet.Roster, poller string, p catalog.Poll, now time.Time) (accepted, wait bool) {
	key := sourcePoller{fleet.SourceOf(p.GetDevice()), poller}
	t.mu.Lock()
	defer t.mu.Unlock()
	if d := t.deviceOrSource(p.GetDevice()); d != nil && roster.Machine(d.id) != nil {
		until, known := t.formerPollers[key]
		// This controller does not know the pollers of revisions from before its start, so for
		// that time it believes the poller of any source.
		if !known && d.firstRevision.Revision > 1 && p.Time.Before(d.firstRevision.Time) && t.allPollers[poller] {
			until = d.firstRevision.Time
		}
		if p.Time.Before(until.Add(handOver)) {
			return true, false
		}
	}
	if key.source == "" || p.Time.Add(handOver).Before(t.newestDocument) { // this controller has every document older than the poll
		return false, false
	}
	since, known := t.doubtedSince[key]
	if !known {
		if len(t.doubtedSince) >= maxDoubts {
			clear(t.doubtedSince)
		}
		since = now
		t.doubtedSince[key] = since
	}
	waited := now.Sub(since)
	recentlyLeaderless := now.Sub(t.lastLeaderless) < learnWait
	return false, waited < learnWait || recentlyLeaderless && waited < longestDoubt
}
