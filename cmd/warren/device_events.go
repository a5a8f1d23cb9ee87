package main

import (
	"cmp"
	"context"
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
)

const grepHelp = "list the events that hold each of these `WORDS`"

type deviceEventJSON struct {
	// Device is there with `devices --events` and `devices --grep`. The command `device` leaves it out.
	Device  string `json:"device,omitempty"`
	Time    string `json:"time"`
	Kind    string `json:"kind"`
	Subject string `json:"subject"`
	Before  string `json:"before"`
	After   string `json:"after"`
	Summary string `json:"summary"`
	// Severity is there for traps, syslog lines and log entries.
	Severity string `json:"severity,omitempty"`
	// Origin, `method` and `count` are there for [logins](posture.md#logins-and-changes-that-matter), where
	// they apply.
	Origin string `json:"origin,omitempty"`
	Method string `json:"method,omitempty"`
	Count  uint32 `json:"count,omitempty"`
	// Difference has the lines that differ in a changed firewall.
	Difference []string `json:"difference,omitempty"`
}

func eventOf(dated *fleetv1.DeviceEvent, device string) deviceEventJSON {
	e := dated.GetEvent()
	return deviceEventJSON{
		device, stamp(millis(dated.GetTime())), e.GetKind(), e.GetSubject(), e.GetBefore(), e.GetAfter(), e.GetSummary(), e.GetSeverity(),
		e.GetOrigin(), e.GetMethod(), e.GetCount(), e.GetDifference(),
	}
}

// eventWords say what kind of message a device has sent, and how grave it is.
func eventWords(e *fleetv1.Event) string {
	return onlyIf(e.GetSeverity() != "", e.GetKind()+" "+e.GetSeverity()+": ") + e.GetSummary()
}

// eventRows has a row for the event, and one below it for each line of its difference. first are
// the cells before its words.
func eventRows(e *fleetv1.Event, first ...string) [][]string {
	rows := [][]string{slices.Concat(first, []string{eventWords(e)})}
	for _, line := range e.GetDifference() {
		rows = append(rows, slices.Concat(first, []string{line}))
	}
	return rows
}

// searchEvents lists the events that hold text, of the devices that match query. Unless
// customer is empty, it lists only what they reported as devices of the customer with that code.
func (a *app) searchEvents(ctx context.Context, c *client.Local, query, customer, text string) error {
	req := &fleetv1.EventsRequest{Text: text, Limit: allEvents, PresentCustomer: customer != ""}
	events := &fleetv1.EventsResponse{}
	narrowed := query != "" || customer != ""
	if narrowed {
		found, err := searchOfCustomer(ctx, c, &fleetv1.SearchRequest{Query: query, RecordsOnly: true}, customer)
		if err != nil {
			return err
		}
		defer a.sayMissing(found, query)
		for _, hit := range found.GetHits() {
			req.Nodes = append(req.Nodes, hit.GetRecord().GetId())
		}
	}
	if !narrowed || len(req.GetNodes()) > 0 {
		var err error
		if events, err = eventsOf(ctx, c, req); err != nil {
			return err
		}
	}
	defer a.sayEventsMissing(events)
	out := []deviceEventJSON{}
	rows := [][]string{}
	for _, e := range events.GetEvents() {
		out = append(out, eventOf(e, e.GetDevice()))
		rows = append(rows, eventRows(e.GetEvent(), clock(millis(e.GetTime())), e.GetDevice())...)
	}
	switch {
	case a.json:
		// JSON of devices --events, devices --grep: The newest event comes first.
		return a.printJSON(out)
	case narrowed && len(req.GetNodes()) == 0:
		a.say("No machine matches.")
	case len(rows) == 0:
		a.say("No event matches.")
	default:
		return a.table([]string{"TIME", "DEVICE", "EVENT"}, rows)
	}
	return nil
}

// sayEventsMissing says from when on a list of events is whole, unless all of it is.
func (a *app) sayEventsMissing(list *fleetv1.EventsResponse) {
	if list.GetMore() {
		a.say("Only the newest %d events are listed; narrow the search for older ones.", allEvents)
	}
	if until := client.EventsMissingUntil(list); until != 0 {
		a.say("The list is whole only after %s. Some older events are missing.", clock(millis(until)))
	}
}

// eventsOf asks for as many devices at a time as fit into a request.
func eventsOf(ctx context.Context, c *client.Local, req *fleetv1.EventsRequest) (*fleetv1.EventsResponse, error) {
	const atOnce = 20_000
	if len(req.GetNodes()) <= atOnce {
		return c.Search.Events(ctx, req)
	}
	out := &fleetv1.EventsResponse{}
	for nodes := range slices.Chunk(req.GetNodes(), atOnce) {
		part, err := c.Search.Events(ctx, &fleetv1.EventsRequest{Nodes: nodes, Text: req.GetText(), Limit: req.GetLimit(), PresentCustomer: req.GetPresentCustomer()})
		if err != nil {
			return nil, err
		}
		out.Events = append(out.Events, part.GetEvents()...)
		out.More = out.GetMore() || part.GetMore()
		out.DroppedUntil = max(out.GetDroppedUntil(), part.GetDroppedUntil())
	}
	slices.SortStableFunc(out.Events, func(a, b *fleetv1.DeviceEvent) int { return cmp.Compare(b.GetTime(), a.GetTime()) })
	if limit := int(req.GetLimit()); len(out.Events) > limit {
		out.Events = out.Events[:limit]
		out.More = true
	}
	return out, nil
}
