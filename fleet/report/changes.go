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
	// maxEventsPerCall is the catalogue's limit for one answer.
	maxEventsPerCall = 10_000
	maxChanges       = 100_000
)

// buildChanges builds the report of the changes that the machines reported during the period.
func (src Source) buildChanges(ctx context.Context, s subject) (*table, error) {
	_, shortenedNote := s.effectiveStart(s.machines)
	t := &table{
		title: s.T("Changes report", "Änderungsbericht"), period: s.describePeriod(),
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

	changedMachines := 0
	// missingUntil is the time up to which events may be missing, in Unix milliseconds, or 0.
	var missingUntil int64

	// Ask for the events of many machines at once, and halve a batch whose events do not fit into
	// one answer.
	for batches := slices.Collect(slices.Chunk(s.machines, 500)); len(batches) > 0; {
		batch := batches[0]
		batches = batches[1:]
		req := &fleetv1.EventsRequest{
			Nodes: machineIDs(batch), Since: s.since.UnixMilli(), Until: s.until.UnixMilli(), Limit: maxEventsPerCall,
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
		eventsByNode := map[string][]*fleetv1.DeviceEvent{}
		for _, e := range answer.GetEvents() {
			if e.GetTime() < s.until.UnixMilli() && !fleet.IsMessage(e.GetEvent()) && !fleet.IsLogin(e.GetEvent()) {
				eventsByNode[e.GetNode()] = append(eventsByNode[e.GetNode()], e)
			}
		}
		changedMachines += len(eventsByNode)

		for _, hit := range batch {
			for _, dated := range eventsByNode[hit.GetRecord().GetId()] {
				e := dated.GetEvent()
				t.addRow(hit, s.timeCell(dated.GetTime()), textCell(joinNonEmpty(": ", s.describeChange(e), strings.Join(e.GetDifference(), " | "))),
					textCell(e.GetKind()), textCell(e.GetSubject()), textCell(e.GetBefore()), textCell(e.GetAfter()))
			}
		}
		if len(t.rows) > maxChanges {
			return nil, rpc.Refuse(connect.CodeInvalidArgument, "a shorter period, or one site or customer at a time", "there are more than 100,000 changes, which is the limit of one report")
		}
	}

	withoutInventory := len(slices.DeleteFunc(slices.Clone(s.machines), hasReported))
	t.summary = s.T("%s on %s.", "%s auf %s.", s.Count(len(t.rows), "change", "Änderung", "Änderungen"), s.Machines(changedMachines, true))
	if changedMachines == 0 && missingUntil == 0 && withoutInventory == 0 {
		t.summary = s.T("No changes were reported by %s.", "Von %s wurden keine Änderungen gemeldet.", s.Machines(len(s.machines), true))
	}
	if missingUntil != 0 {
		t.summary = s.T("At least %s The list is whole only after %s, since older changes did not fit.", "Mindestens %s Vollständig ist die Liste erst nach %s; ältere Änderungen fehlen aus Platzgründen.",
			t.summary, s.formatTime(time.UnixMilli(missingUntil).In(s.until.Location())))
	}
	if withoutInventory > 0 {
		t.summary += " " + s.T("The changes of %s are unknown, since the controller has no inventory from there.",
			"Die Änderungen von %s sind unbekannt, da der Controller von dort kein Inventar hat.", s.Machines(withoutInventory, true))
	}
	t.summary += shortenedNote
	return t, nil
}

func hasReported(hit *fleetv1.SearchHit) bool {
	return hit.GetInventoryState() != fleetv1.InventoryState_INVENTORY_STATE_NOTHING_YET
}

// readEvents asks the catalogue for events. It reads all pages if req names a single machine, and
// otherwise only the first page.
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

// describeChange describes an event in a few words. Machines describe their events in English, and
// a German report keeps that text for kinds of event that it does not know.
func (l Language) describeChange(e *fleetv1.Event) string {
	if l != German {
		return e.GetSummary()
	}

	kind, action, _ := strings.Cut(e.GetKind(), ".")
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
	case action == "added":
		return joinNonEmpty(" ", noun, e.GetSubject(), e.GetAfter(), "hinzugekommen")
	case action == "removed":
		return joinNonEmpty(" ", noun, e.GetSubject(), e.GetBefore(), "entfernt")
	}
	return joinNonEmpty(" ", noun, e.GetSubject()) + ": " + cmp.Or(e.GetBefore(), "unbekannt") + " → " + cmp.Or(e.GetAfter(), "unbekannt")
}
