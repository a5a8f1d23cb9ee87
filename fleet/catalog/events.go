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
	// Events in one answer.
	defaultEvents, maxEvents = 100, 10_000
	maxEventOffset           = 100_000
)

// decodeEvents leaves out the entries that are bad.
func decodeEvents(stream uint64, entries []*fleetv1.Entry, now int64) []*fleetv1.CatalogEvent {
	var out []*fleetv1.CatalogEvent
	for _, entry := range entries[max(0, len(entries)-maxEvents):] {
		if e := (&fleetv1.Event{}); decode(entry.GetBody(), e) == nil && e.GetKind() != "" {
			out = append(out, &fleetv1.CatalogEvent{Stream: stream, Sequence: entry.GetSequence(), Time: dated(entry, now), Event: e})
		}
	}
	return out
}

// addEvents stores the events of more that are new, and completes mark. The caller holds m.files.
func (c *Catalog) addEvents(m *machine, id string, mark *fleetv1.CatalogMark, more *fleetv1.CatalogLane) error {
	held, err := c.read(id, fleet.Events)
	if err != nil {
		return err
	}
	events := mergeEvents(held.GetEvents(), more.GetEvents())
	if fleet.SourceOf(id) != "" {
		events = withoutRepeats(events)
	}
	dropped := mergeDropped(held, more)
	events = eventsToKeep(events, dropped, c.clock.Earliest())
	mark.Digest = 0
	for _, e := range events {
		h := fnv.New64a()
		h.Write(binary.BigEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, e.GetSequence()), e.GetStream()))
		mark.Digest = mark.GetDigest() + h.Sum64()
		mark.Time = max(mark.GetTime(), e.GetTime())
	}
	if proto.Equal(mark, held.GetMark()) {
		return nil
	}
	return c.store(m, id, fleet.Events, &fleetv1.CatalogLane{Mark: mark, Events: events, DroppedUntil: dropped})
}

// mergeEvents returns the events of both lists, each once, the newest first.
func mergeEvents(held, more []*fleetv1.CatalogEvent) []*fleetv1.CatalogEvent {
	order := func(a, b *fleetv1.CatalogEvent) int {
		return cmp.Or(cmp.Compare(b.GetStream(), a.GetStream()), cmp.Compare(b.GetSequence(), a.GetSequence()))
	}
	all := slices.Concat(held, more)
	slices.SortStableFunc(all, order)
	all = slices.CompactFunc(all, func(a, b *fleetv1.CatalogEvent) bool { return order(a, b) == 0 })
	// Dates are off by the time a batch was under way; sequence numbers are exact. The
	// later event gives way, so that a device cannot redate what it has reported.
	for i := len(all) - 2; i >= 0; i-- {
		if all[i].GetStream() == all[i+1].GetStream() {
			all[i].Time = max(all[i].GetTime(), all[i+1].GetTime())
		}
	}
	slices.SortStableFunc(all, func(a, b *fleetv1.CatalogEvent) int { return cmp.Compare(b.GetTime(), a.GetTime()) })
	return all
}

// mentions reports whether an event holds each of some words in lower case.
func mentions(e *fleetv1.Event, words []string) bool {
	if len(words) == 0 {
		return true
	}
	texts := append([]string{e.GetKind(), e.GetSubject(), e.GetSeverity(), e.GetSummary()}, e.GetDifference()...)
	text := strings.ToLower(strings.Join(texts, " "))
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
}

// Events implements CatalogService.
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
	trim := func() {
		slices.SortStableFunc(out.Events, func(a, b *fleetv1.DeviceEvent) int { return cmp.Compare(b.GetTime(), a.GetTime()) })
		if len(out.Events) > limit {
			out.Events = out.Events[:limit]
			out.More = true
			since = out.Events[limit-1].GetTime()
		}
	}
	scope := s.scope(ctx)
	scope.PresentCustomer = req.GetPresentCustomer()
	roster := s.currentRoster()
	for _, d := range s.withEvents(req.GetNodes(), scope, since) {
		listed := roster.Machine(d.id)
		if listed == nil || d.newest < since {
			continue
		}
		held, err := s.read(d.id, fleet.Events)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		isHidden := func(time int64) bool { return scope.HidesPast(listed, time) }
		for class, time := range s.droppedOf(d.id, held) {
			if time >= req.GetSince() && !isHidden(time) && wantsClass(req, class) {
				out.DroppedUntil = max(out.GetDroppedUntil(), time)
			}
		}
		for _, e := range slices.Backward(held.GetEvents()) {
			isInPeriod := e.GetTime() >= since && e.GetTime() < until
			if isInPeriod && !isHidden(e.GetTime()) && wantsClass(req, classOf(e.GetEvent())) && mentions(e.GetEvent(), words) {
				out.Total++
				out.Events = append(out.Events, &fleetv1.DeviceEvent{Node: d.id, Device: listed.GetName(), Time: e.GetTime(), Event: e.GetEvent()})
			}
		}
		if len(out.Events) > 2*limit {
			trim()
		}
	}
	trim()
	out.Events = out.Events[min(int(req.GetOffset()), len(out.Events)):]
	return out, nil
}

func wantsClass(req *fleetv1.EventsRequest, class string) bool {
	return !(req.GetWithoutLogins() && isLoginClass(class)) && !(req.GetWithoutMessages() && isMessageClass(class))
}

// withEvents returns those of some devices in the scope that may have events since a time. No IDs
// stand for all.
func (c *Catalog) withEvents(ids []string, scope fleet.Scope, since int64) (out []eventsAt) {
	ids = slices.Clone(ids)
	var inSets []eventsAt
	if len(ids) == 0 {
		for listed := range c.currentRoster().Devices() {
			id := listed.GetId()
			ids = append(ids, id)
			if listed.GetPolled().GetIsSource() && scope.Has(id) {
				inSets = append(inSets, c.setDevicesWithEvents(fleet.SourceOf(id), since)...)
			}
		}
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		switch m, listed := c.member(id); {
		case listed == nil || !scope.Has(id):
		case m == nil: // it belongs to a device set
			out = append(out, eventsAt{id, math.MaxInt64})
		default:
			if mark := c.mark(m, fleet.Events); mark != nil {
				out = append(out, eventsAt{id, mark.GetTime()})
			}
		}
	}
	return append(out, inSets...)
}
