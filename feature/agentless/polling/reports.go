package polling

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/outbox"
	"warren/fleet/series"
	"warren/fleet/source"
)

const (
	// minFlushInterval is the least time between two flushes, unless flushSize is reached. Each
	// flush costs a write to the disk, and a delivery to every controller.
	minFlushInterval = time.Second
	// flushSize is the size in bytes, before compression, at which waiting polls are flushed at
	// once.
	flushSize = 512 << 10
)

// reporter collects polls, and writes them in batches to the outbox, which delivers them to the
// controllers. The outbox has separate queues (lanes) for samples, inventories and events.
type reporter struct {
	outbox fleet.Outbox
	log    *slog.Logger
	queue  chan queuedPolls
}

// queuedPolls are polls that were queued together. The age in each poll is relative to queuedAt.
type queuedPolls struct {
	polls    []*agentlessv1.Poll
	queuedAt time.Time
}

// queuePolls queues polls for the outbox. It blocks while the queue is full, until ctx ends.
func (r *reporter) queuePolls(ctx context.Context, polls []*agentlessv1.Poll) {
	select {
	case r.queue <- queuedPolls{polls, time.Now()}:
	case <-ctx.Done():
	}
}

// run writes queued polls until the queue is closed, and returns when all are in the outbox.
func (r *reporter) run() {
	var (
		waiting              []queuedPolls
		waitingSize          int
		lastFlush, nextFlush time.Time
	)

	for queueOpen := true; queueOpen; {
		var batch queuedPolls
		select {
		case batch, queueOpen = <-r.queue:
			waiting = append(waiting, batch)
			nextFlush = lastFlush.Add(minFlushInterval)
			waitingSize += proto.Size(&agentlessv1.Report{Polls: batch.polls})
			// Keep collecting, unless the queue is closed, enough polls wait, or the next flush is
			// due.
			if queueOpen && waitingSize < flushSize && time.Now().Before(nextFlush) {
				continue
			}
		case <-timerAt(nextFlush):
		}

		r.flushPolls(waiting)
		waiting = nil
		waitingSize = 0
		lastFlush = time.Now()
		nextFlush = time.Time{}
	}
}

// flushPolls splits each poll into its samples, its inventory and its events, and writes each part to
// its lane.
func (r *reporter) flushPolls(waiting []queuedPolls) {
	var samples, inventories, events []*agentlessv1.Poll
	for _, batch := range waiting {
		for _, p := range batch.polls {
			device := p.GetDevice()
			age := p.GetAgeMs() + uint32(time.Since(batch.queuedAt).Milliseconds())
			if p.GetState() != agentlessv1.PollState_POLL_STATE_UNSPECIFIED || len(p.GetSeries()) > 0 {
				samples = append(samples, &agentlessv1.Poll{
					Device: device, AgeMs: age, State: p.GetState(), Reason: p.GetReason(), Address: p.GetAddress(), Series: p.GetSeries(),
					QuietMs: p.QuietMs, Stopped: p.GetStopped(),
				})
			}
			if p.GetInventory() != nil || p.GetGone() {
				inventories = append(inventories, &agentlessv1.Poll{Device: device, AgeMs: age, Inventory: p.GetInventory(), Gone: p.GetGone()})
			}
			if len(p.GetEvents()) > 0 {
				events = append(events, &agentlessv1.Poll{Device: device, AgeMs: age, Events: p.GetEvents()})
			}
		}
	}

	r.writeToLane(fleet.PolledSamples, samples)
	r.writeToLane(fleet.PolledInventories, inventories)
	r.writeToLane(fleet.PolledEvents, events)
}

// writeToLane writes polls to a lane as one entry. If they do not fit, it writes each half
// separately.
func (r *reporter) writeToLane(lane fleet.Lane, polls []*agentlessv1.Poll) {
	if len(polls) == 0 {
		return
	}

	entry, err := source.Encode(&agentlessv1.Report{Polls: polls})
	switch {
	case err == nil && len(entry) <= outbox.MaxEntry:
		if err := r.outbox.Put(lane, entry); err != nil {
			r.log.Error("readings were lost", "lane", lane, "err", err)
		}
	case len(polls) > 1:
		r.writeToLane(lane, polls[:len(polls)/2])
		r.writeToLane(lane, polls[len(polls)/2:])
	default:
		r.writeOversized(lane, polls[0])
	}
}

// writeOversized writes as much as it can of a single poll that is too large for an entry. A poll
// with several events is split in two. A poll with samples is reduced to the device's state and a
// count of the omitted series. An inventory or a single event is replaced by a warning event.
func (r *reporter) writeOversized(lane fleet.Lane, p *agentlessv1.Poll) {
	newPoll := func(events ...*fleetv1.Event) *agentlessv1.Poll {
		return &agentlessv1.Poll{Device: p.GetDevice(), AgeMs: p.GetAgeMs(), Events: events}
	}

	switch events := p.GetEvents(); {
	case len(events) > 1:
		r.writeToLane(lane, []*agentlessv1.Poll{newPoll(events[:len(events)/2]...), newPoll(events[len(events)/2:]...)})
	case lane == fleet.PolledSamples:
		stateOnly := newPoll()
		stateOnly.State = p.GetState()
		stateOnly.Reason = fmt.Sprintf("%.500s", p.GetReason())
		stateOnly.Address = fmt.Sprintf("%.64s", p.GetAddress())
		stateOnly.Series = []*agentlessv1.Series{{Name: series.Omitted, Labels: []string{"kind", "series"}, Value: float64(len(p.GetSeries()))}}
		r.writeToLane(lane, []*agentlessv1.Poll{stateOnly})
	default:
		omitted := "an event"
		if lane == fleet.PolledInventories {
			omitted = "the inventory"
		}
		summary := fmt.Sprintf("%s was left out, since it is larger than %d MiB", omitted, outbox.MaxEntry>>20)
		r.writeToLane(fleet.PolledEvents, []*agentlessv1.Poll{newPoll(&fleetv1.Event{Kind: "log", Severity: "warning", Summary: summary})})
	}
}
