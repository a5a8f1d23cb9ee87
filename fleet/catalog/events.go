package catalog

import (
	"cmp"
	"context"
	"encoding/binary"
	"hash/fnv"
	"math"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/internal/rpc"
)

const (
	// defaultEvents and maxEvents are the default and the largest number of events in one answer.
	defaultEvents, maxEvents = 100, 10_000
	// maxEventOffset is the largest number of events that a request may skip.
	maxEventOffset = 100_000
)

// decodeEvents decodes the last maxEvents entries of a batch, and leaves out those that are
// invalid.
func decodeEvents(stream uint64, entries []*fleetv1.Entry, now int64) []*fleetv1.CatalogEvent {
	var out []*fleetv1.CatalogEvent
	for _, entry := range entries[max(0, len(entries)-maxEvents):] {
		if e := (&fleetv1.Event{}); decodeEntry(entry.GetBody(), e) == nil && e.GetKind() != "" {
			out = append(out, &fleetv1.CatalogEvent{Stream: stream, Sequence: entry.GetSequence(), Time: entryTime(entry, now), Event: e})
		}
	}
	return out
}

// addEvents merges the events of incoming into a machine's stored events, and drops the events that
// are no longer kept. It fills in the Digest and Time of mark, and stores that as the lane's mark.
// The caller holds m.fileMu.
func (c *Catalog) addEvents(m *machine, id string, mark *fleetv1.CatalogMark, incoming *fleetv1.CatalogLane) error {
	stored, err := c.readLane(id, fleet.Events)
	if err != nil {
		return err
	}

	events := mergeEvents(stored.GetEvents(), incoming.GetEvents())
	// A device without an agent can have several pollers, which may report the same event.
	if fleet.SourceOf(id) != "" {
		events = dropDuplicateEvents(events)
	}
	dropped := mergeDropped(stored, incoming)
	events = eventsToKeep(events, dropped, c.clock.Earliest())

	// The digest is a sum over the events' identities. It shows controllers whether they hold the
	// same events.
	mark.Digest = 0
	for _, e := range events {
		h := fnv.New64a()
		h.Write(binary.BigEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, e.GetSequence()), e.GetStream()))
		mark.Digest = mark.GetDigest() + h.Sum64()
		mark.Time = max(mark.GetTime(), e.GetTime())
	}

	if proto.Equal(mark, stored.GetMark()) {
		return nil
	}
	return c.storeLane(m, id, fleet.Events, &fleetv1.CatalogLane{Mark: mark, Events: events, DroppedUntil: dropped})
}

// mergeEvents returns the events of both lists, each once, the newest first.
func mergeEvents(stored, incoming []*fleetv1.CatalogEvent) []*fleetv1.CatalogEvent {
	order := func(a, b *fleetv1.CatalogEvent) int {
		return cmp.Or(cmp.Compare(b.GetStream(), a.GetStream()), cmp.Compare(b.GetSequence(), a.GetSequence()))
	}
	all := slices.Concat(stored, incoming)
	slices.SortStableFunc(all, order)
	all = slices.CompactFunc(all, func(a, b *fleetv1.CatalogEvent) bool { return order(a, b) == 0 })

	// An event's time is off by however long its batch was under way, but its sequence number is
	// exact. So move an event forward if its time lies before that of its predecessor in the
	// stream. The earlier event keeps its time, so that a device cannot redate events that it has
	// already reported.
	for i := len(all) - 2; i >= 0; i-- {
		if all[i].GetStream() == all[i+1].GetStream() {
			all[i].Time = max(all[i].GetTime(), all[i+1].GetTime())
		}
	}
	slices.SortStableFunc(all, func(a, b *fleetv1.CatalogEvent) int { return cmp.Compare(b.GetTime(), a.GetTime()) })
	return all
}

// containsAllWords reports whether an event's texts contain all of the words, which must be in
// lower case.
func containsAllWords(e *fleetv1.Event, words []string) bool {
	if len(words) == 0 {
		return true
	}
	texts := append([]string{e.GetKind(), e.GetSubject(), e.GetSeverity(), e.GetSummary()}, e.GetDifference()...)
	text := strings.ToLower(strings.Join(texts, " "))
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
}

// Events implements CatalogService. It returns the matching events that the caller may read, the
// newest first.
func (s service) Events(ctx context.Context, req *fleetv1.EventsRequest) (*fleetv1.EventsResponse, error) {
	if req.GetLimit() > maxEvents {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "a lower limit", "at most %d events are given at once", maxEvents)
	}
	if req.GetOffset() > maxEventOffset {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "a shorter period", "at most %d events can be skipped", maxEventOffset)
	}
	if len(req.GetText()) > maxText {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "fewer words", "the text to look for may have at most %d bytes", maxText)
	}

	words := strings.Fields(strings.ToLower(req.GetText()))
	limit := int(req.GetOffset() + cmp.Or(req.GetLimit(), defaultEvents))
	since := req.GetSince()
	until := cmp.Or(req.GetUntil(), math.MaxInt64)
	out := &fleetv1.EventsResponse{}

	// sortAndTrim keeps the newest limit events. It then raises since, because older events can no
	// longer get into the answer.
	sortAndTrim := func() {
		slices.SortStableFunc(out.Events, func(a, b *fleetv1.DeviceEvent) int { return cmp.Compare(b.GetTime(), a.GetTime()) })
		if len(out.Events) > limit {
			out.Events = out.Events[:limit]
			out.More = true
			since = out.Events[limit-1].GetTime()
		}
	}

	scope := s.callerScope(ctx)
	scope.PresentCustomer = req.GetPresentCustomer()
	roster := s.currentRoster()
	for _, d := range s.devicesWithEvents(req.GetNodes(), scope, since) {
		row := roster.Machine(d.id)
		if row == nil || d.newestEvent < since {
			continue
		}
		stored, err := s.readLane(d.id, fleet.Events)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}

		isHidden := func(time int64) bool { return scope.HidesPast(row, time) }
		// Tell the caller up to what time the answer may be incomplete, because events of a wanted
		// class were dropped.
		for class, time := range s.droppedUntilOfDevice(d.id, stored) {
			if time >= req.GetSince() && !isHidden(time) && wantsClass(req, class) {
				out.DroppedUntil = max(out.GetDroppedUntil(), time)
			}
		}

		for _, e := range slices.Backward(stored.GetEvents()) {
			isInPeriod := e.GetTime() >= since && e.GetTime() < until
			if isInPeriod && !isHidden(e.GetTime()) && wantsClass(req, classOf(e.GetEvent())) && containsAllWords(e.GetEvent(), words) {
				out.Total++
				out.Events = append(out.Events, &fleetv1.DeviceEvent{Node: d.id, Device: row.GetName(), Time: e.GetTime(), Event: e.GetEvent()})
			}
		}
		if len(out.Events) > 2*limit {
			sortAndTrim()
		}
	}

	sortAndTrim()
	out.Events = out.Events[min(int(req.GetOffset()), len(out.Events)):]
	return out, nil
}

func wantsClass(req *fleetv1.EventsRequest, class string) bool {
	return !(req.GetWithoutLogins() && isLoginClass(class)) && !(req.GetWithoutMessages() && isMessageClass(class))
}

// devicesWithEvents returns the devices among ids that are in the scope and may have events at or
// after since. An empty ids means all devices.
func (c *Catalog) devicesWithEvents(ids []string, scope fleet.Scope, since int64) (out []eventCandidate) {
	ids = slices.Clone(ids)
	var inSets []eventCandidate
	if len(ids) == 0 {
		for row := range c.currentRoster().Devices() {
			id := row.GetId()
			ids = append(ids, id)
			if row.GetPolled().GetIsSource() && scope.Has(id) {
				inSets = append(inSets, c.setDevicesWithEvents(fleet.SourceOf(id), since)...)
			}
		}
	}

	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		switch m, row := c.findMachine(id); {
		// Skip a device that is unknown or that the caller may not read.
		case row == nil || !scope.Has(id):
		case m == nil:
			// A device of a device set has no mark that dates its newest event, so it is always a
			// candidate.
			out = append(out, eventCandidate{id, math.MaxInt64})
		default:
			if mark := c.laneMark(m, fleet.Events); mark != nil {
				out = append(out, eventCandidate{id, mark.GetTime()})
			}
		}
	}
	return append(out, inSets...)
}
