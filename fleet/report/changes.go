package report

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/internal/rpc"
)

const (
	// eventsPerCall is the most that the catalogue gives.
	eventsPerCall = 10_000
	maxChanges    = 100_000
)

func (src Source) changes(ctx context.Context, s subject) (*table, error) {
	_, shortened := s.sinceFirstJoined(s.machines)
	t := &table{
		title: s.T("Changes report", "Änderungsbericht"), period: s.period(),
		note: s.T("Each machine's newest change comes first. Private machines report no changes.",
			"Die neueste Änderung jedes Geräts steht oben. Private Geräte melden keine Änderungen."),
		columns: []column{
			{"time_utc", s.T("Time", "Zeit"), false},
			{"change", s.T("Change", "Änderung"), false},
			{"kind", "", false},
			{"subject", "", false},
			{"before", "", false},
			{"after", "", false},
		},
	}
	changed := 0
	var missingUntil int64
	// Machines are asked for together, and in halves where one answer cannot hold it all.
	for batches := slices.Collect(slices.Chunk(s.machines, 500)); len(batches) > 0; {
		batch := batches[0]
		batches = batches[1:]
		req := &fleetv1.EventsRequest{
			Nodes: ids(batch), Since: s.since.UnixMilli(), Until: s.until.UnixMilli(), Limit: eventsPerCall,
			PresentCustomer: s.presentCustomer, WithoutLogins: true, WithoutMessages: true,
		}
		answer, err := readEvents(ctx, src.Catalog, req)
		if err != nil {
			return nil, err
		}
		if half := len(batch) / 2; answer.GetMore() && half > 0 {
			batches = slices.Insert(batches, 0, batch[:half], batch[half:])
			continue
		}
		missingUntil = max(missingUntil, fleet.EventsMissingUntil(answer))
		events := map[string][]*fleetv1.DeviceEvent{}
		for _, e := range answer.GetEvents() {
			if e.GetTime() < s.until.UnixMilli() && !fleet.IsMessage(e.GetEvent()) && !fleet.IsLogin(e.GetEvent()) {
				events[e.GetNode()] = append(events[e.GetNode()], e)
			}
		}
		changed += len(events)
		for _, hit := range batch {
			for _, dated := range events[hit.GetRecord().GetId()] {
				e := dated.GetEvent()
				t.add(hit, s.moment(dated.GetTime()), text(joined(": ", s.change(e), strings.Join(e.GetDifference(), " | "))),
					text(e.GetKind()), text(e.GetSubject()), text(e.GetBefore()), text(e.GetAfter()))
			}
		}
		if len(t.rows) > maxChanges {
			return nil, rpc.Refuse(connect.CodeInvalidArgument, "a shorter period, or one site or customer at a time", "there are more than 100,000 changes, which is the limit of one report")
		}
	}
	silent := len(slices.DeleteFunc(slices.Clone(s.machines), hasReported))
	t.summary = s.T("%s on %s.", "%s auf %s.", s.Count(len(t.rows), "change", "Änderung", "Änderungen"), s.Machines(changed, true))
	if changed == 0 && missingUntil == 0 && silent == 0 {
		t.summary = s.T("No changes were reported by %s.", "Von %s wurden keine Änderungen gemeldet.", s.Machines(len(s.machines), true))
	}
	if missingUntil != 0 {
		t.summary = s.T("At least %s The list is whole only after %s, since older changes did not fit.", "Mindestens %s Vollständig ist die Liste erst nach %s; ältere Änderungen fehlen aus Platzgründen.",
			t.summary, s.minute(time.UnixMilli(missingUntil).In(s.until.Location())))
	}
	if silent > 0 {
		t.summary += " " + s.T("The changes of %s are unknown, since the controller has no inventory from there.",
			"Die Änderungen von %s sind unbekannt, da der Controller von dort kein Inventar hat.", s.Machines(silent, true))
	}
	t.summary += shortened
	return t, nil
}

func hasReported(hit *fleetv1.SearchHit) bool {
	return hit.GetInventoryState() != fleetv1.InventoryState_INVENTORY_STATE_NOTHING_YET
}

// readEvents asks for events. Of a single machine it reads all pages.
func readEvents(ctx context.Context, catalog fleetv1connect.CatalogServiceClient, req *fleetv1.EventsRequest) (*fleetv1.EventsResponse, error) {
	all, err := catalog.Events(ctx, req)
	for err == nil && len(req.GetNodes()) == 1 && all.GetMore() && len(all.GetEvents()) < int(all.GetTotal()) {
		req.Offset = uint32(len(all.GetEvents()))
		var page *fleetv1.EventsResponse
		page, err = catalog.Events(ctx, req)
		all.Events = append(all.Events, page.GetEvents()...)
		all.More = page.GetMore()
	}
	return all, err
}

// change says an event in a few words. Machines say it in English, which stays for unknown kinds.
func (l Language) change(e *fleetv1.Event) string {
	if l != German {
		return e.GetSummary()
	}
	kind, how, _ := strings.Cut(e.GetKind(), ".")
	noun := map[string]string{
		"os": "Betriebssystem", "kernel": "Kernel", "agent": "warren", "hostname": "Hostname", "hardware": "Hardware", "memory": "Arbeitsspeicher",
		"disk": "Datenträger", "disk_health": "Zustand des Datenträgers", "package": "Paket", "service": "Dienst", "listener": "Offener Port",
		"account": "Konto", "admin": "Administrator", "firewall": "Firewall", "virus": "Virenfund", "ssh_key": "SSH-Schlüssel von",
	}[kind]
	switch {
	case kind == "boot":
		return "Das Gerät wurde neu gestartet"
	case kind == "firewall_rules":
		return "Die Regeln der Firewall wurden geändert"
	case noun == "":
		return e.GetSummary()
	case how == "added":
		return joined(" ", noun, e.GetSubject(), e.GetAfter(), "hinzugekommen")
	case how == "removed":
		return joined(" ", noun, e.GetSubject(), e.GetBefore(), "entfernt")
	}
	return joined(" ", noun, e.GetSubject()) + ": " + cmp.Or(e.GetBefore(), "unbekannt") + " → " + cmp.Or(e.GetAfter(), "unbekannt")
}
