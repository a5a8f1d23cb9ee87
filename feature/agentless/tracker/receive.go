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
	// A poll is unexpected if this controller does not know its sender as a poller of the source.
	// The controller may just be behind, so the poll is deferred for catchUpWait. If the controller
	// has recently had no Raft leader to catch up from, the wait can last up to maxUnexpectedWait.
	catchUpWait, maxUnexpectedWait = 15 * time.Second, 10 * time.Minute
	// handOverTime is how long a machine may go on polling a source after it has been replaced as
	// its poller.
	handOverTime = time.Minute
	// maxUnexpected limits the size of Tracker.unexpectedSince, which senders can fill.
	maxUnexpected = 100_000
	// pollsPerLock is how many polls are recorded before Tracker.mu is released, so that requests
	// for the table do not wait for a whole backlog.
	pollsPerLock = 1000
	// maxPollAge is how far back a poll can be dated.
	maxPollAge = 366 * 24 * time.Hour
	// After storing a poller's events, the controller pauses for eventPauseFactor times as long as
	// the storing took, but at least minEventPause and at most maxEventPause. Meanwhile, new events
	// gather in the poller's outbox.
	minEventPause    = time.Second
	eventPauseFactor = 4
	maxEventPause    = 15 * time.Second
)

// sourcePoller pairs the ID of a source with the NodeID of a machine that polls it.
type sourcePoller struct{ source, poller string }

// sender is the state of a machine that delivers polls.
type sender struct {
	// lastStalePoll is when the machine last delivered a poll that was stale already.
	lastStalePoll time.Time
	// lastBatchRefused is set if the telemetry program did not accept the machine's last batch. The
	// machine sends no newer polls until that batch is accepted.
	lastBatchRefused bool
	// nextEventWrite is the earliest time at which its next batch of events is stored.
	nextEventWrite time.Time
}

// ensureSender returns the sender with the given NodeID, and creates it if there is none. The
// caller holds t.mu.
func (t *Tracker) ensureSender(id string) *sender {
	if t.senders[id] == nil {
		t.senders[id] = &sender{}
	}
	return t.senders[id]
}

// receiveSamples records the states and latest readings of a batch, and passes the batch on to the
// telemetry program.
func (t *Tracker) receiveSamples(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	polls, err := t.admitPolls(batch)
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
		t.storage.Catalog().RecordPoll(p)
	}

	receipt, err := t.storage.DeliverSamples(ctx, batch)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ensureSender(batch.GetNode()).lastBatchRefused = err != nil
	return receipt, err
}

// storeInCatalog stores a batch of inventories or events in the catalogue.
func (t *Tracker) storeInCatalog(_ context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	polls, err := t.admitPolls(batch)
	if err != nil {
		return nil, err
	}
	return t.storage.Catalog().DeliverPolled(batch, polls)
}

// receiveEvents calls storeInCatalog with a pause between a poller's batches, since each batch
// rewrites the files of its devices.
func (t *Tracker) receiveEvents(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	t.mu.Lock()
	from := t.ensureSender(batch.GetNode())
	wait := time.Until(from.nextEventWrite)
	t.mu.Unlock()
	if wait > 0 && !retry.Pause(ctx, wait) {
		return nil, ctx.Err()
	}

	started := time.Now()
	receipt, err := t.storeInCatalog(ctx, batch)
	if len(batch.GetEntries()) > 0 {
		t.mu.Lock()
		defer t.mu.Unlock()
		pause := max(minEventPause, eventPauseFactor*time.Since(started))
		from.nextEventWrite = time.Now().Add(min(pause, maxEventPause))
	}
	return receipt, err
}

// admitPolls returns the polls that the sender of a batch may report, and removes all other polls
// from the batch. It cuts the batch off before an entry that has to be deferred, or that would take
// too much memory. The sender then delivers the remaining entries again.
func (t *Tracker) admitPolls(batch *fleetv1.Batch) (polls []catalog.Poll, err error) {
	roster := t.controller.Roster()
	now := time.Now()
	refreshed := false // the roster is refreshed at most once for a batch
	decodedSize := 0

	for i, entry := range batch.GetEntries() {
		report, decodeErr := source.Decode(entry.GetBody())
		if decodeErr != nil {
			t.log.Debug("dropped a malformed report", "peer", batch.GetNode(), "err", decodeErr)
			report = &agentlessv1.Report{}
		}
		decodedSize += proto.Size(report)

		countBeforeEntry := len(polls)
		kept := &agentlessv1.Report{}
		deferEntry := false
		for _, p := range report.GetPolls() {
			age := min(entry.GetAgeMs(), uint64(maxPollAge.Milliseconds())) + uint64(p.GetAgeMs())
			dated := catalog.Poll{Poll: p, Sequence: entry.GetSequence(), Time: now.Add(-time.Duration(age) * time.Millisecond)}

			accepted := isPoller(roster, p.GetDevice(), batch.GetNode())
			if !accepted && !refreshed {
				roster = t.controller.Refresh()
				refreshed = true
				accepted = isPoller(roster, p.GetDevice(), batch.GetNode())
			}
			if !accepted {
				var deferPoll bool
				accepted, deferPoll = t.checkUnexpectedPoll(roster, batch.GetNode(), dated, now)
				deferEntry = deferEntry || deferPoll
			}

			// Admit enforces the limit on the number of devices that a source may have. Inventories
			// skip this check, because the catalogue applies the limit as it stores them.
			if accepted && batch.GetLane() != string(fleet.PolledInventories) {
				accepted = t.storage.Catalog().Admit(p.GetDevice())
			}
			if accepted {
				polls = append(polls, dated)
				kept.Polls = append(kept.Polls, p)
			}
		}

		// Decide what becomes of the entry. If it is deferred or too large, the batch ends before
		// it, and a batch that would then be empty is refused. If it was malformed or has lost
		// polls, it is encoded again with only the accepted polls.
		switch {
		case deferEntry && i == 0:
			return nil, rpc.Refuse(connect.CodeUnavailable, "again in a moment", "this controller does not know yet that the machine polls that source")
		case deferEntry, i > 0 && decodedSize > source.MaxReport:
			batch.Entries = batch.Entries[:i]
			return polls[:countBeforeEntry], nil
		case decodeErr != nil || len(kept.GetPolls()) < len(report.GetPolls()):
			if entry.Body, err = source.Encode(kept); err != nil {
				return nil, err
			}
		}
	}
	return polls, nil
}

// isPoller reports whether a machine is a poller of a device's source. A device of a device set
// need not be in the roster, since its inventory may still be on its way. fleet.SourceOf returns ""
// for an ID that is not that of a polled device.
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

// checkUnexpectedPoll decides on a poll whose sender is not a poller of the device, as far as this
// controller knows. It accepts the poll if it is from the backlog of a former poller. It defers the
// poll if other controllers may already know the sender as a poller. If both results are false, the
// poll is dropped.
func (t *Tracker) checkUnexpectedPoll(roster *fleet.Roster, poller string, p catalog.Poll, now time.Time) (accepted, deferPoll bool) {
	key := sourcePoller{fleet.SourceOf(p.GetDevice()), poller}
	t.mu.Lock()
	defer t.mu.Unlock()

	if d := t.deviceOrSource(p.GetDevice()); d != nil && roster.Machine(d.id) != nil {
		pollerUntil, known := t.formerPollers[key]
		// This controller does not know who polled the revisions from before it started. For that
		// time, it believes any machine that is a poller of some source.
		if !known && d.firstRevision.Revision > 1 && p.Time.Before(d.firstRevision.Time) && t.allPollers[poller] {
			pollerUntil = d.firstRevision.Time
		}
		if p.Time.Before(pollerUntil.Add(handOverTime)) {
			return true, false
		}
	}

	// Drop the poll if the ID is malformed, or if this controller has a document from well after
	// the poll and so cannot be behind.
	if key.source == "" || p.Time.Add(handOverTime).Before(t.lastDocumentTime) {
		return false, false
	}

	// The waiting time starts with the sender's first unexpected poll of this source.
	since, known := t.unexpectedSince[key]
	if !known {
		if len(t.unexpectedSince) >= maxUnexpected {
			clear(t.unexpectedSince)
		}
		since = now
		t.unexpectedSince[key] = since
	}

	waited := now.Sub(since)
	recentlyLeaderless := now.Sub(t.lastLeaderless) < catchUpWait
	return false, waited < catchUpWait || recentlyLeaderless && waited < maxUnexpectedWait
}
