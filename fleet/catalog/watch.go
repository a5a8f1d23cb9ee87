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
	// Alerting lists the IDs of the devices for which the search's alert is active now.
	Alerting []string
}

// WatchResult says which devices match a WatchedSearch.
type WatchResult struct {
	// Matching lists the IDs of the devices that match. Undecided lists the devices of Alerting for
	// which it is unknown whether they still match. Both are sorted.
	Matching, Undecided []string
	// Err is the first error of the evaluation. The devices that it affects count as undecided.
	Err error
}

// watcher evaluates one WatchedSearch.
type watcher struct {
	WatchedSearch
	// query is nil if the search does not compile.
	query *search.Query
	// verdicts has Yes for each device that matches, and No for each alerting device that is known
	// not to match. The key is the device's ID.
	verdicts   map[string]search.Verdict
	isAlerting map[string]bool
	err        error
}

// Watch evaluates searches over all devices except private machines, and returns one result for
// each search. members holds the members' records. Each inventory is read at most once, and only if
// a search needs more than the summary.
func (c *Catalog) Watch(ctx context.Context, members []*fleetv1.DeviceRecord, searches []WatchedSearch) []WatchResult {
	watchers := make([]*watcher, len(searches))
	for i, s := range searches {
		watchers[i] = newWatcher(s)
	}

	roster := c.currentRoster()
	for _, record := range members {
		if row := roster.Machine(record.GetId()); row != nil && !row.GetPrivate() {
			c.watchDevice(ctx, withPresence(record, row), watchers)
		}
	}
	for _, row := range roster.Agentless.SourceList().GetDevices() {
		// A row that stands for a broker or an account is no device itself. Its devices are
		// evaluated by watchDeviceSets.
		if !row.GetPolled().GetIsSource() {
			c.watchDevice(ctx, recordOf(row), watchers)
		}
	}

	results := make([]WatchResult, len(searches))
	for i, w := range watchers {
		c.watchDeviceSets(ctx, roster, w)
		results[i] = w.buildResult(roster)
	}
	return results
}

func newWatcher(s WatchedSearch) *watcher {
	w := &watcher{WatchedSearch: s, verdicts: map[string]search.Verdict{}, isAlerting: map[string]bool{}}
	for _, id := range s.Alerting {
		w.isAlerting[id] = true
	}

	if s.Query == "" { // an empty search would match every device
		w.err = errors.New("the search is empty")
	} else {
		w.query, w.err = search.Compile(s.Query)
	}
	return w
}

// withPresence returns a copy of a record with the presence of a roster row. The other alerts use
// the roster's presence too.
func withPresence(record *fleetv1.DeviceRecord, row *fleetv1.Machine) *fleetv1.DeviceRecord {
	record = proto.CloneOf(record)
	record.Online = row.GetPresence() == fleetv1.Presence_PRESENCE_ONLINE
	record.State = FormatPresence(row.GetPresence())
	record.Asleep = row.GetAsleep()
	return record
}

// coversCustomer reports whether the search applies to the devices of the customer with the given
// label.
func (w *watcher) coversCustomer(customer string) bool {
	return w.Customer == "" || identity.SameCustomer(w.Customer, customer)
}

// watchDevice evaluates all applicable searches for one device. It reads only as much of the
// device's data as these searches need.
func (c *Catalog) watchDevice(ctx context.Context, record *fleetv1.DeviceRecord, all []*watcher) {
	var watchers []*watcher
	depth := search.Summary
	for _, w := range all {
		if w.query != nil && w.coversCustomer(record.GetCustomer()) {
			watchers = append(watchers, w)
			depth = max(depth, w.query.Reads)
		}
	}

	d := search.Device{Summary: c.Summary(record.GetId())}
	var err error
	if depth > search.Summary {
		d, err = c.readDevice(record.GetId(), depth)
	}
	d.Record = record

	for _, w := range watchers {
		if err != nil {
			w.err = cmp.Or(w.err, err)
			continue
		}
		w.evaluateDevice(ctx, d)
	}
}

// watchDeviceSets evaluates a search for the devices of device sets. It looks only at the devices
// that the search index finds, and at those that are alerting.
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
			w.evaluateDevice(ctx, search.Device{Record: summary.GetRecord(), Summary: summary})
			req.After = summary.GetRecord().GetName()
		}
		more = page.GetMore()
	}

	for id := range w.isAlerting {
		if _, hasVerdict := w.verdicts[id]; hasVerdict || !roster.Agentless.InDeviceSet(id) {
			continue
		}
		if summary := c.Summary(id); summary != nil {
			w.evaluateDevice(ctx, search.Device{Record: summary.GetRecord(), Summary: summary})
		}
	}
}

// evaluateDevice records whether a device matches, if that can be decided. A device whose presence
// is unknown gets a verdict only if the result is the same for online and offline.
func (w *watcher) evaluateDevice(ctx context.Context, d search.Device) {
	cases := []search.Device{d}
	if d.Record.GetState() == FormatPresence(fleetv1.Presence_PRESENCE_UNSPECIFIED) {
		cases = []search.Device{d, d}
		cases[0].Record = withPresence(d.Record, &fleetv1.Machine{Presence: fleetv1.Presence_PRESENCE_ONLINE})
		cases[1].Record = withPresence(d.Record, &fleetv1.Machine{Presence: fleetv1.Presence_PRESENCE_OFFLINE})
	}

	verdicts, err := w.query.Match(ctx, cases...)
	id := d.Record.GetId()
	switch {
	case err != nil:
		w.err = cmp.Or(w.err, err)
	// The verdicts are ordered No, Undecided, Yes. So the minimum is Yes only if all cases match,
	// and the maximum is No only if none does.
	case slices.Min(verdicts) == search.Yes:
		w.verdicts[id] = search.Yes
	case slices.Max(verdicts) == search.No && w.isAlerting[id]:
		w.verdicts[id] = search.No
	}
}

func (w *watcher) buildResult(roster *fleet.Roster) WatchResult {
	result := WatchResult{Err: w.err}
	for id, verdict := range w.verdicts {
		if verdict == search.Yes && roster.Machine(id) != nil {
			result.Matching = append(result.Matching, id)
		}
	}
	for id := range w.isAlerting {
		_, hasVerdict := w.verdicts[id]
		if row := roster.Machine(id); !hasVerdict && row != nil && w.coversCustomer(row.GetCustomer()) {
			result.Undecided = append(result.Undecided, id)
		}
	}

	slices.Sort(result.Matching)
	slices.Sort(result.Undecided)
	return result
}
