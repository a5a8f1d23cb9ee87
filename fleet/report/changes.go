package report

import (
	"context"
	"slices"

	"connectrpc.com/connect"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

const (
	// eventsPerCall is the most that the catalogue gives.
	eventsPerCall = 10_000
	maxChanges    = 100_000
)

func (src Source) changes(ctx context.Context, s subject) (*table, error) {
	t := &table{
		title: "Changes report", period: s.period(),
		note: "Each machine's newest change comes first. Private machines report no changes.",
		columns: []column{
			{"time_utc", "Time", false},
			{"change", "Change", false},
			{"kind", "", false},
			{"subject", "", false},
			{"before", "", false},
			{"after", "", false},
		},
	}
	changed, incomplete := 0, 0
	// Machines are asked for together, and in halves where one answer cannot hold it all.
	for batches := slices.Collect(slices.Chunk(s.machines, 500)); len(batches) > 0; {
		batch := batches[0]
		batches = batches[1:]
		answer, err := src.Catalog.Events(ctx, &fleetv1.EventsRequest{Nodes: ids(batch), Since: s.since.UnixMilli(), Limit: eventsPerCall})
		if err != nil {
			return nil, err
		}
		if half := len(batch) / 2; answer.GetMore() && half > 0 {
			batches = slices.Insert(batches, 0, batch[:half], batch[half:])
			continue
		}
		if answer.GetMore() {
			incomplete++
		}
		events := map[string][]*fleetv1.DeviceEvent{}
		for _, e := range answer.GetEvents() {
			if e.GetTime() < s.until.UnixMilli() && !fleet.IsMessage(e.GetEvent()) {
				events[e.GetNode()] = append(events[e.GetNode()], e)
			}
		}
		changed += len(events)
		for _, hit := range batch {
			for _, dated := range events[hit.GetRecord().GetId()] {
				e := dated.GetEvent()
				t.add(hit, moment(dated.GetTime(), s.until.Location()), text(e.GetSummary()),
					text(e.GetKind()), text(e.GetSubject()), text(e.GetBefore()), text(e.GetAfter()))
			}
		}
		if len(t.rows) > maxChanges {
			return nil, fleet.Refuse(connect.CodeInvalidArgument, "a shorter period, or one site or customer at a time", "there are more than 100,000 changes, which is the limit of one report")
		}
	}
	t.summary = count(len(t.rows), "change") + " on " + count(changed, "machine") + "."
	if changed == 0 {
		t.summary = "No changes were reported by " + count(len(s.machines), "machine") + "."
	}
	if incomplete > 0 {
		t.summary += " The oldest changes of " + count(incomplete, "machine") + " did not fit."
	}
	return t, nil
}
