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
	// flushGap is the least time between two entries of a lane, unless they are large: each costs
	// a write to the disk, and a delivery to every controller.
	flushGap = time.Second
	// flushSize is the size in bytes, before compression, at which waiting polls are flushed at
	// once.
	flushSize = 512 << 10
)

// reporter gathers polls, and writes them to the lanes of the outbox.
type reporter struct {
	outbox fleet.Outbox
	log    *slog.Logger
	queue  chan queuedPolls
}

// queuedPolls are polls, and the time from which their ages count.
type queuedPolls struct {
	polls []*agentlessv1.Poll
	at    time.Time
}

// add queues polls. It blocks while the queue is full, until ctx ends.
func (r *reporter) add(ctx context.Context, polls []*agentlessv1.Poll) {
	select {
	case r.queue <- queuedPolls{polls, time.Now()}:
	case <-ctx.Done():
	}
}

// run writes queued polls until the queue is closed, and returns when all are in the outbox.
func (r *reporter) run() {
	var (
		waiting        []queuedPolls
		size           int
		lastFlush, due time.Time
	)
	for open := true; open; {
		var a queuedPolls
		select {
		case a, open = <-r.queue:
			waiting = append(waiting, a)
			due = lastFlush.Add(flushGap)
			size += proto.Size(&agentlessv1.Report{Polls: a.polls})
			if open && size < flushSize && time.Now().Before(due) {
				continue
			}
		case <-timerAt(due):
		}
		r.flush(waiting)
		waiting = nil
		size = 0
		lastFlush = time.Now()
		due = time.Time{}
	}
}

// flush splits each poll into its samples, its inventory and its events, and writes each part to
// its lane.
func (r *reporter) flush(waiting []queuedPolls) {
	var samples, inventories, events []*agentlessv1.Poll
	for _, a := range waiting {
		for _, p := range a.polls {
			device := p.GetDevice()
			age := p.GetAgeMs() + uint32(time.Since(a.at).Milliseconds())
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
	r.put(fleet.PolledSamples, samples)
	r.put(fleet.PolledInventories, inventories)
	r.put(fleet.PolledEvents, events)
}

// put writes polls to a lane as one entry, and halves them until they fit.
func (r *reporter) put(lane fleet.Lane, polls []*agentlessv1.Poll) {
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
		r.put(lane, polls[:len(polls)/2])
		r.put(lane, polls[len(polls)/2:])
	default:
		r.putOversized(lane, polls[0])
	}
}

// putOversized writes a single poll that fits no entry. Several events are split. Of samples only
// the state is kept, with a count of the omitted series. An inventory or a single event is replaced
// by a warning event.
func (r *reporter) putOversized(lane fleet.Lane, p *agentlessv1.Poll) {
	part := func(events ...*fleetv1.Event) *agentlessv1.Poll {
		return &agentlessv1.Poll{Device: p.GetDevice(), AgeMs: p.GetAgeMs(), Events: events}
	}
	switch events := p.GetEvents(); {
	case len(events) > 1:
		r.put(lane, []*agentlessv1.Poll{part(events[:len(events)/2]...), part(events[len(events)/2:]...)})
	case lane == fleet.PolledSamples:
		state := part()
		state.State = p.GetState()
		state.Reason = fmt.Sprintf("%.500s", p.GetReason())
		state.Address = fmt.Sprintf("%.64s", p.GetAddress())
		state.Series = []*agentlessv1.Series{{Name: series.Omitted, Labels: []string{"kind", "series"}, Value: float64(len(p.GetSeries()))}}
		r.put(lane, []*agentlessv1.Poll{state})
	default:
		what := "an event"
		if lane == fleet.PolledInventories {
			what = "the inventory"
		}
		summary := fmt.Sprintf("%s was left out, since it is larger than %d MiB", what, outbox.MaxEntry>>20)
		r.put(fleet.PolledEvents, []*agentlessv1.Poll{part(&fleetv1.Event{Kind: "log", Severity: "warning", Summary: summary})})
	}
}
