package catalog

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/search"
	"warren/mesh/identity"
)

// WatchedSearch is a search that raises alerts.
type WatchedSearch struct {
	Query string
	// Customer is the code of the only customer whose devices can match. It is empty for all devices.
	Customer string
	// Held has the IDs of the devices that have its alert now.
	Held []string
}

// WatchResult says which devices match a WatchedSearch.
type WatchResult struct {
	// Matching has the IDs of the devices that match, sorted. Undecided has those of Held for which that
	// is unknown.
	Matching, Undecided []string
	// Err is the first failure. The devices that it concerns count as undecided.
	Err error
}

// watcher evaluates one WatchedSearch.
type watcher struct {
	WatchedSearch
	// query is nil if it does not compile.
	query *search.Query
	// verdicts has the devices that match, and those of Held that are known not to.
	verdicts map[string]search.Verdict
	held     map[string]bool
	err      error
}

// Watch evaluates searches over all devices but private machines, and returns a result for each. members
// has the members' records. Each inventory is read once, and only if a search needs more than its summary.
func (c *Catalog) Watch(ctx context.Context, members []*fleetv1.DeviceRecord, searches []WatchedSearch) []WatchResult {
	watchers := make([]*watcher, len(searches))
	for i, s := range searches {
		watchers[i] = newWatcher(s)
	}

	roster := c.currentRoster()
	for _, record := range members {
		if listed := roster.Machine(record.GetId()); listed != nil && !listed.GetPrivate() {
			c.watchDevice(ctx, withPresence(record, listed), watchers)
		}
	}
	for _, listed := range roster.Agentless.Wire().GetDevices() {
		if !listed.GetPolled().GetIsSource() {
			c.watchDevice(ctx, recordOf(listed), watchers)
		}
	}

	results := make([]WatchResult, len(searches))
	for i, w := range watchers {
		c.watchDeviceSets(ctx, roster, w)
		results[i] = w.result(roster)
	}
	return results
}

func newWatcher(s WatchedSearch) *watcher {
	w := &watcher{WatchedSearch: s, verdicts: map[string]search.Verdict{}, held: map[string]bool{}}
	for _, id := range s.Held {
		w.held[id] = true
	}

	if s.Query == "" { // which would match every device
		w.err = errors.New("the search is empty")
	} else {
		w.query, w.err = search.Compile(s.Query)
	}
	return w
}

// withPresence returns a copy of a record with the presence that the other alerts go by.
func withPresence(record *fleetv1.DeviceRecord, listed *fleetv1.Machine) *fleetv1.DeviceRecord {
	record = proto.CloneOf(record)
	record.Online = listed.GetPresence() == fleetv1.Presence_PRESENCE_ONLINE
	record.State = State(listed.GetPresence())
	record.Asleep = listed.GetAsleep()
	return record
}

// covers reports whether a device of the customer with a label can match.
func (w *watcher) covers(customer string) bool {
	return w.Customer == "" || identity.SameCustomer(w.Customer, customer)
}

func (c *Catalog) watchDevice(ctx context.Context, record *fleetv1.DeviceRecord, all []*watcher) {
	var watchers []*watcher
	depth := search.Summary
	for _, w := range all {
		if w.query != nil && w.covers(record.GetCustomer()) {
			watchers = append(watchers, w)
			depth = max(depth, w.query.Reads)
		}
	}

	d := search.Device{Summary: c.Summary(record.GetId())}
	var err error
	if depth > search.Summary {
		d, err = c.device(record.GetId(), depth)
	}
	d.Record = record

	for _, w := range watchers {
		if err != nil {
			w.err = cmp.Or(w.err, err)
			continue
		}
		w.judge(ctx, d)
	}
}

// watchDeviceSets judges the devices of device sets that the index finds, and those that have the alert.
func (c *Catalog) watchDeviceSets(ctx context.Context, roster *fleet.Roster, w *watcher) {
	if w.query == nil {
		return
	}

	req := &fleetv1.FindRequest{Query: w.Query}
	if w.Customer != "" {
		req.Groups = []string{"customer:" + w.Customer}
	}
	for more := true; more; {
		page, err := c.setIndex.Find(ctx, req, func(string) bool { return true })
		w.err = cmp.Or(w.err, err)
		for _, summary := range page.GetDevices() {
			w.judge(ctx, search.Device{Record: summary.GetRecord(), Summary: summary})
			req.After = summary.GetRecord().GetName()
		}
		more = page.GetMore()
	}

	for id := range w.held {
		if _, isJudged := w.verdicts[id]; isJudged || !roster.Agentless.InDeviceSet(id) {
			continue
		}
		if summary := c.Summary(id); summary != nil {
			w.judge(ctx, search.Device{Record: summary.GetRecord(), Summary: summary})
		}
	}
}

// judge notes a device's verdict, unless that is unknown. A device whose presence is unknown has a
// verdict only if being online would not change it.
func (w *watcher) judge(ctx context.Context, d search.Device) {
	cases := []search.Device{d}
	if d.Record.GetState() == State(fleetv1.Presence_PRESENCE_UNSPECIFIED) {
		cases = []search.Device{d, d}
		cases[0].Record = withPresence(d.Record, &fleetv1.Machine{Presence: fleetv1.Presence_PRESENCE_ONLINE})
		cases[1].Record = withPresence(d.Record, &fleetv1.Machine{Presence: fleetv1.Presence_PRESENCE_OFFLINE})
	}

	verdicts, err := w.query.Match(ctx, cases...)
	id := d.Record.GetId()
	switch {
	case err != nil:
		w.err = cmp.Or(w.err, err)
	case slices.Min(verdicts) == search.Yes:
		w.verdicts[id] = search.Yes
	case slices.Max(verdicts) == search.No && w.held[id]:
		w.verdicts[id] = search.No
	}
}

func (w *watcher) result(roster *fleet.Roster) WatchResult {
	result := WatchResult{Err: w.err}
	for id, verdict := range w.verdicts {
		if verdict == search.Yes && roster.Machine(id) != nil {
			result.Matching = append(result.Matching, id)
		}
	}
	for id := range w.held {
		_, isJudged := w.verdicts[id]
		if listed := roster.Machine(id); !isJudged && listed != nil && w.covers(listed.GetCustomer()) {
			result.Undecided = append(result.Undecided, id)
		}
	}

	slices.Sort(result.Matching)
	slices.Sort(result.Undecided)
	return result
}
