package directory

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/search"
	"warren/node/fault"
)

// A source is something that warren polls, such as an MQTT broker or a cloud account, and its
// device set is all the sensors or virtual machines behind it, each named DEVICE.SOURCE. This node
// knows the sources, but only controllers know the devices in the sets. So this file splits a
// user's selector into a part that is evaluated here and a query for a controller. A selector is a
// list of words, each a name, a group (tag:T, site:S, customer:C), a saved search or an expression.

// matchNothing is the filter expression that no device matches.
const matchNothing = "false"

// MaxFromDeviceSets is the most devices that SelectedWithDeviceSets returns from device sets.
const MaxFromDeviceSets = 20_000

// Sources returns the records of the sources with a device set that the caller may read. If no
// controller answers, it returns the last known records, with the state unknown.
func (f *Finder) Sources(ctx context.Context) (out []*fleetv1.DeviceRecord) {
	summaries, err := f.agentlessSummaries(ctx)
	if summaries == nil {
		return nil
	} else if err == nil {
		return summaries.Sources
	}

	for _, record := range summaries.Sources {
		out = append(out, f.asUnknown(record))
	}
	return out
}

// DeviceSetRevision returns a number that changes when a device in the caller's device sets does,
// other than in its readings. It is 0 if there are no device sets, or no controller answers.
func (f *Finder) DeviceSetRevision(ctx context.Context) uint64 {
	if summaries, err := f.agentlessSummaries(ctx); summaries != nil && err == nil {
		return summaries.DeviceSetRevision
	}
	return 0
}

// findSource returns the source that a selector word refers to. For the source "plant", the word
// "plant" names the source itself, so isSource is true, and "s1.plant" names one of its devices. IDs
// work alike. It returns nil for a group, an expression, or a member's name, which takes precedence.
func (f *Finder) findSource(word string, sources []*fleetv1.DeviceRecord) (source *fleetv1.DeviceRecord, isSource bool) {
	if _, member := f.devices.visibleLog().DeviceByName(word); member || search.GroupMatcher(word) != nil || search.IsExpression(word) {
		return nil, false
	}

	word = strings.ToLower(word)
	_, afterDot, _ := strings.Cut(word, ".")
	for _, s := range sources {
		switch {
		case word == s.GetName(), word == s.GetId():
			return s, true
		case afterDot == s.GetName(), fleet.SourceOf(word) == fleet.SourceOf(s.GetId()):
			return s, false
		}
	}
	return nil, false
}

// splitSelector applies a selector to devices, and returns the query that asks a controller for the
// selected devices of device sets. The query is nil if the selector can select none of those. An
// empty selector selects everything, including revoked machines.
func (f *Finder) splitSelector(ctx context.Context, selector []string, devices []search.Device) (chosen []search.Device, setQuery *fleetv1.FindRequest, err error) {
	sources := f.Sources(ctx)
	switch {
	case len(selector) == 0 && len(sources) == 0:
		return devices, nil, nil
	case len(selector) == 0:
		return devices, &fleetv1.FindRequest{}, nil // an empty query selects all
	case len(sources) == 0 || len(selector) > MaxSelector: // Selected refuses so long a selector
		chosen, err = f.Selected(ctx, selector, devices)
		return chosen, nil, err
	}

	// Words that name a source or one of its devices go only to the controller.
	setQuery = &fleetv1.FindRequest{}
	var otherWords []string
	for _, word := range selector {
		word = strings.TrimSpace(word)
		switch source, isSource := f.findSource(word, sources); {
		case source == nil:
			otherWords = append(otherWords, word)
		case !isSource:
			setQuery.Names = append(setQuery.Names, word)
		default: // a source's name selects its whole set, unless a saved search has that name too
			if saved, err := f.savedQuery(ctx, word, responseOptional); err != nil || saved != "" {
				return nil, nil, cmp.Or(err, ambiguousNameError(word, source.GetId()))
			}
			setQuery.Terms = append(setQuery.Terms, fmt.Sprintf("device.source.name == %q", source.GetName()))
		}
	}

	// The other words are evaluated here.
	if len(otherWords) > 0 {
		if chosen, err = f.Selected(ctx, otherWords, devices); err != nil {
			return nil, nil, err
		}
	}

	// Groups, expressions and saved searches among them may match in device sets as well.
	for _, word := range otherWords {
		switch inGroup := search.GroupMatcher(word); {
		case inGroup != nil && slices.ContainsFunc(sources, inGroup): // a device set is in the groups of its source
			setQuery.Groups = append(setQuery.Groups, word)
		case inGroup == nil && (search.IsExpression(word) || f.Saved[word] != ""):
			setQuery.Terms = append(setQuery.Terms, cmp.Or(f.Saved[word], word))
		}
	}

	if len(setQuery.GetNames())+len(setQuery.GetGroups())+len(setQuery.GetTerms()) == 0 {
		setQuery = nil
	}
	return chosen, setQuery, nil
}

// findOnController runs a query on a controller. It fetches pages until the limit of req is
// reached, or all pages if req has no limit.
func (f *Finder) findOnController(ctx context.Context, req *fleetv1.FindRequest) (result *fleetv1.FindResponse, _ error) {
	// callController leaves its error in f.controllerErr.
	nothingFetched := f.summaries == nil && f.agentless == nil
	if nothingFetched && f.controllerErr != nil { // no controller answers, so do not wait again
		return nil, f.explainControllerErr(needsController)
	}

	req = proto.CloneOf(req)
	for {
		var page *fleetv1.FindResponse
		f.callController(ctx, responseRequired, func(ctx context.Context) (err error) {
			page, err = f.catalog.Find(ctx, req)
			return err
		})
		switch {
		case f.controllerErr != nil && fault.KindOf(f.controllerErr) == fault.Invalid:
			return nil, f.controllerErr
		case f.controllerErr != nil:
			return nil, f.explainControllerErr(needsController)
		case result == nil:
			result = page
		default:
			result.Devices = append(result.Devices, page.GetDevices()...)
		}

		n := len(page.GetDevices())
		limitReached := req.GetLimit() > 0 && uint32(n) >= req.GetLimit()
		if !page.GetMore() || n == 0 || limitReached {
			return result, nil
		}

		// The next page begins after the last name, which must advance for the loop to end.
		last := page.GetDevices()[n-1].GetRecord().GetName()
		if last <= req.GetAfter() {
			return nil, fault.New(fault.Unavailable, "a controller has listed devices out of order").Try("again").Says(fault.ControllerWrong)
		}
		req.After = last
		req.Offset = 0
		if req.GetLimit() > 0 {
			req.Limit -= uint32(n)
		}
	}
}

const needsController = "only controllers know the devices of brokers, clouds and hypervisors"

// findNamed runs a query on a controller, and fails if req has a name that no device has.
func (f *Finder) findNamed(ctx context.Context, req *fleetv1.FindRequest) (*fleetv1.FindResponse, error) {
	found, err := f.findOnController(ctx, req)
	for _, word := range found.GetUnknown() {
		if source, _ := f.findSource(word, f.Sources(ctx)); source != nil {
			return nil, fault.New(fault.NotFound, "source %s has no device %.100q", source.GetName(), word).
				Try("warren devices 'device.source == %q'", source.GetName()).Says(fault.NoDevice, word)
		}
	}
	return found, err
}

// findOrNote runs a query on a controller, for a search that can do without device sets. If no
// controller answers, it adds a note for the user to response, and returns nil, nil. An invalid
// query, or one that asks for devices by name, still fails.
func (f *Finder) findOrNote(ctx context.Context, req *fleetv1.FindRequest, response *fleetv1.SearchResponse) (*fleetv1.FindResponse, error) {
	found, err := f.findNamed(ctx, req)
	if err == nil || fault.KindOf(err) == fault.Invalid {
		return found, err
	}
	if len(req.GetNames()) > 0 || f.controllerErr == nil {
		return found, err
	}

	var names []string
	for _, s := range f.Sources(ctx) {
		names = append(names, s.GetName())
	}
	sourceNames := strings.Join(names, ", ")
	if len(names) > 3 {
		sourceNames = fmt.Sprintf("%d sources", len(names))
	}

	note := fmt.Sprintf("The devices of %s are missing: %s.", sourceNames, fault.Of(f.controllerErr).Message)
	response.NoAgentless = strings.TrimSpace(response.GetNoAgentless() + " " + note)
	return nil, nil
}

func devicesOf(found *fleetv1.FindResponse) []search.Device {
	out := make([]search.Device, len(found.GetDevices()))
	for i, s := range found.GetDevices() {
		out[i] = search.Device{Record: s.GetRecord(), Summary: s}
	}
	return out
}

// SelectedWithDeviceSets applies a selector to devices, giving chosen, and to the device sets,
// giving inSets, which is sorted by name and has summaries. The name of a source selects its whole
// set. filter is an optional expression that devices of sets must match, unless they are selected by
// name. The result is never cut: more than MaxFromDeviceSets devices are an error.
func (f *Finder) SelectedWithDeviceSets(ctx context.Context, selector []string, devices []search.Device, filter string) (chosen, inSets []search.Device, err error) {
	if len(selector) == 0 {
		selector = []string{"true"} // the expression that matches everything
	}
	if _, err := f.agentlessSummaries(ctx); err != nil && filter != matchNothing {
		return nil, nil, err
	}

	chosen, req, err := f.splitSelector(ctx, selector, devices)
	if err != nil || req == nil {
		return chosen, nil, err
	}

	// Named devices need a request of their own, since filter does not apply to them.
	var requests []*fleetv1.FindRequest
	if len(req.GetNames()) > 0 {
		requests = append(requests, &fleetv1.FindRequest{Names: req.GetNames()})
	}
	if len(req.GetGroups())+len(req.GetTerms()) > 0 && filter != matchNothing {
		requests = append(requests, &fleetv1.FindRequest{Groups: req.GetGroups(), Terms: req.GetTerms(), Query: filter, Limit: MaxFromDeviceSets + 1})
	}

	total := 0
	for _, req := range requests {
		found, err := f.findNamed(ctx, req)
		if err != nil {
			return nil, nil, err
		}
		inSets = append(inSets, devicesOf(found)...)
		total = max(total, int(found.GetTotal()))
		f.Undecided += found.GetUndecided() // left out because a field is unknown
	}

	// Both requests may have returned the same device.
	slices.SortStableFunc(inSets, byName)
	inSets = slices.CompactFunc(inSets, func(a, b search.Device) bool { return a.Record.GetId() == b.Record.GetId() })
	total = max(total, len(inSets))
	if total > MaxFromDeviceSets {
		return nil, nil, fault.New(fault.Invalid, "the selector stands for %d devices without an agent, but may stand for at most %d", total, MaxFromDeviceSets).
			Try("one source, area or model at a time").Says(fault.TooMany, strconv.Itoa(MaxFromDeviceSets))
	}
	return chosen, inSets, nil
}

// Records returns the records of the devices with these IDs, sorted by name. It ignores IDs that
// are not in a device set.
func (f *Finder) Records(ctx context.Context, ids []string) (out []*fleetv1.DeviceRecord, _ error) {
	sources := f.Sources(ctx)
	ids = slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		source, isSource := f.findSource(id, sources)
		return source == nil || isSource
	})
	if len(ids) == 0 {
		return nil, nil
	}
	return f.fetchRecords(ctx, &fleetv1.FindRequest{Names: ids})
}

// DeviceSetRecords returns the records of the devices in device sets that match an expression and
// that the client c may read, sorted by name.
func (dir *Devices) DeviceSetRecords(ctx context.Context, c fleetv1connect.CatalogServiceClient, filter string) ([]*fleetv1.DeviceRecord, error) {
	return (&Finder{devices: dir, catalog: c}).fetchRecords(ctx, &fleetv1.FindRequest{Query: filter})
}

func (f *Finder) fetchRecords(ctx context.Context, req *fleetv1.FindRequest) (out []*fleetv1.DeviceRecord, _ error) {
	req.RecordsOnly = true
	found, err := f.findOnController(ctx, req)
	for _, s := range found.GetDevices() {
		out = append(out, s.GetRecord())
	}
	return out, err
}
