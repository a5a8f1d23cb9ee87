package directory

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/search"
	"warren/node/fault"
)

// MaxMany bounds the devices of sources with many that SelectedWithMany gives.
const MaxFromDeviceSets = 20_000

// Sources are the records of the sources with many devices that the caller may read. Where no
// controller answers, they are the last known ones, as unknown.
func (f *Finder) Sources(ctx context.Context) (out []*fleetv1.DeviceRecord) {
	known, err := f.polled(ctx)
	if known == nil {
		return nil
	} else if err == nil {
		return known.Sources
	}
	for _, record := range known.Sources {
		out = append(out, f.asUnknown(record))
	}
	return out
}

// ManyRevision changes with the devices of these sources, other than with their readings. It is 0
// where there are none, or no controller answers.
func (f *Finder) DeviceSetRevision(ctx context.Context) uint64 {
	if known, err := f.polled(ctx); known != nil && err == nil {
		return known.DeviceSetRevision
	}
	return 0
}

// sourceOf gives the source with many that a word names, or whose device it would name. A member
// of that name comes first.
func (f *Finder) sourceOf(word string, sources []*fleetv1.DeviceRecord) (source *fleetv1.DeviceRecord, itself bool) {
	if _, member := f.devices.log().DeviceByName(word); member || search.Group(word) != nil || search.IsExpression(word) {
		return nil, false
	}
	word = strings.ToLower(word)
	_, behind, _ := strings.Cut(word, ".")
	for _, s := range sources {
		switch {
		case word == s.GetName(), word == s.GetId():
			return s, true
		case behind == s.GetName(), fleet.SourceOf(word) == fleet.SourceOf(s.GetId()):
			return s, false
		}
	}
	return nil, false
}

// split applies a selector to devices, and says what to ask a controller about the devices of
// sources with many. That is nil where the selector can stand for none of them. No words stand
// for all, and then the revoked machines stay.
func (f *Finder) split(ctx context.Context, selector []string, devices []search.Device) (chosen []search.Device, many *fleetv1.FindRequest, err error) {
	sources := f.Sources(ctx)
	switch {
	case len(selector) == 0 && len(sources) == 0:
		return devices, nil, nil
	case len(selector) == 0:
		return devices, &fleetv1.FindRequest{}, nil
	case len(sources) == 0 || len(selector) > MaxSelector: // which Selected refuses
		chosen, err = f.Selected(ctx, selector, devices)
		return chosen, nil, err
	}
	many = &fleetv1.FindRequest{}
	var others []string
	for _, word := range selector {
		word = strings.TrimSpace(word)
		switch source, itself := f.sourceOf(word, sources); {
		case source == nil:
			others = append(others, word)
		case !itself:
			many.Names = append(many.Names, word)
		default:
			if saved, err := f.savedQuery(ctx, word, false); err != nil || saved != "" {
				return nil, nil, cmp.Or(err, ambiguous(word, source.GetId()))
			}
			many.Terms = append(many.Terms, fmt.Sprintf("device.source.name == %q", source.GetName()))
		}
	}
	if len(others) > 0 {
		if chosen, err = f.Selected(ctx, others, devices); err != nil {
			return nil, nil, err
		}
	}
	for _, word := range others {
		switch in := search.Group(word); {
		case in != nil && slices.ContainsFunc(sources, in): // their devices are in the same groups
			many.Groups = append(many.Groups, word)
		case in == nil && (search.IsExpression(word) || f.Saved[word] != ""):
			many.Terms = append(many.Terms, cmp.Or(f.Saved[word], word))
		}
	}
	if len(many.GetNames())+len(many.GetGroups())+len(many.GetTerms()) == 0 {
		many = nil
	}
	return chosen, many, nil
}

// find asks a controller for as many pages as the limit of req takes, or for all where it has none.
func (f *Finder) find(ctx context.Context, req *fleetv1.FindRequest) (out *fleetv1.FindResponse, _ error) {
	if f.summaries == nil && f.agentless == nil && f.blind != nil { // one wait was enough
		return nil, f.refusal(needsController)
	}
	req = proto.CloneOf(req)
	for {
		var page *fleetv1.FindResponse
		f.ask(ctx, true, func(ctx context.Context) (err error) {
			page, err = f.catalog.Find(ctx, req)
			return err
		})
		switch {
		case f.blind != nil && fault.KindOf(f.blind) == fault.Invalid:
			return nil, f.blind
		case f.blind != nil:
			return nil, f.refusal(needsController)
		case out == nil:
			out = page
		default:
			out.Devices = append(out.Devices, page.GetDevices()...)
		}
		n := len(page.GetDevices())
		if !page.GetMore() || n == 0 || req.GetLimit() > 0 && uint32(n) >= req.GetLimit() {
			return out, nil
		}
		last := page.GetDevices()[n-1].GetRecord().GetName()
		if last <= req.GetAfter() {
			return nil, fault.New(fault.Unavailable, "a controller has listed devices out of order").Try("again")
		}
		req.After = last
		req.Offset = 0
		if req.GetLimit() > 0 {
			req.Limit -= uint32(n)
		}
	}
}

const needsController = "only controllers know the devices of brokers, clouds and hypervisors"

// findNamed is find, and refuses a name that no device has.
func (f *Finder) findNamed(ctx context.Context, req *fleetv1.FindRequest) (*fleetv1.FindResponse, error) {
	found, err := f.find(ctx, req)
	for _, word := range found.GetUnknown() {
		if source, _ := f.sourceOf(word, f.Sources(ctx)); source != nil {
			return nil, fault.New(fault.NotFound, "source %s has no device %.100q", source.GetName(), word).
				Try("warren devices 'device.source == %q'", source.GetName()).Says(fault.NoDevice, word)
		}
	}
	return found, err
}

// findOrNote says in out that the devices are missing where no controller answers, unless some
// were asked for by name.
func (f *Finder) findOrNote(ctx context.Context, req *fleetv1.FindRequest, out *fleetv1.SearchResponse) (*fleetv1.FindResponse, error) {
	found, err := f.findNamed(ctx, req)
	if err == nil || fault.KindOf(err) == fault.Invalid || len(req.GetNames()) > 0 || f.blind == nil {
		return found, err
	}
	var names []string
	for _, s := range f.Sources(ctx) {
		names = append(names, s.GetName())
	}
	whose := strings.Join(names, ", ")
	if len(names) > 3 {
		whose = fmt.Sprintf("%d sources", len(names))
	}
	note := fmt.Sprintf("The devices of %s are missing: %s.", whose, fault.Of(f.blind).Message)
	out.NoAgentless = strings.TrimSpace(out.GetNoAgentless() + " " + note)
	return nil, nil
}

func devicesOf(found *fleetv1.FindResponse) []search.Device {
	out := make([]search.Device, len(found.GetDevices()))
	for i, s := range found.GetDevices() {
		out[i] = search.Device{Record: s.GetRecord(), Summary: s}
	}
	return out
}

// SelectedWithMany is Selected, and also gives, by name and with their summaries, the devices of
// sources with many that a word stands for. The name of such a source stands for all its devices.
// Those that are not named themselves also have to match filter, an expression that may be empty.
// It gives all of them or an error, and at most MaxMany.
func (f *Finder) SelectedWithDeviceSets(ctx context.Context, selector []string, devices []search.Device, filter string) (chosen, many []search.Device, err error) {
	if len(selector) == 0 {
		selector = []string{"true"}
	}
	if _, err := f.polled(ctx); err != nil && filter != "false" {
		return nil, nil, err
	}
	chosen, req, err := f.split(ctx, selector, devices)
	if err != nil || req == nil {
		return chosen, nil, err
	}
	var requests []*fleetv1.FindRequest
	if len(req.GetNames()) > 0 {
		requests = append(requests, &fleetv1.FindRequest{Names: req.GetNames()})
	}
	if len(req.GetGroups())+len(req.GetTerms()) > 0 && filter != "false" {
		requests = append(requests, &fleetv1.FindRequest{Groups: req.GetGroups(), Terms: req.GetTerms(), Query: filter, Limit: MaxFromDeviceSets + 1})
	}
	total := 0
	for _, req := range requests {
		found, err := f.findNamed(ctx, req)
		if err != nil {
			return nil, nil, err
		}
		many = append(many, devicesOf(found)...)
		total = max(total, int(found.GetTotal()))
		f.Undecided += found.GetUndecided()
	}
	slices.SortStableFunc(many, byName)
	many = slices.CompactFunc(many, func(a, b search.Device) bool { return a.Record.GetId() == b.Record.GetId() })
	if total = max(total, len(many)); total > MaxFromDeviceSets {
		return nil, nil, fault.New(fault.Invalid, "the selector stands for %d devices without an agent, but may stand for at most %d", total, MaxFromDeviceSets).
			Try("one source, area or model at a time")
	}
	return chosen, many, nil
}

// Records gives, by name, the records of those devices of sources with many that have these IDs.
func (f *Finder) Records(ctx context.Context, ids []string) (out []*fleetv1.DeviceRecord, _ error) {
	sources := f.Sources(ctx)
	ids = slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		source, itself := f.sourceOf(id, sources)
		return source == nil || itself
	})
	if len(ids) == 0 {
		return nil, nil
	}
	return f.records(ctx, &fleetv1.FindRequest{Names: ids})
}

// ManyThrough gives, by name, the records of the devices of sources with many that match an
// expression and that c may read.
func (x *Devices) DeviceSetRecords(ctx context.Context, c fleetv1connect.CatalogServiceClient, filter string) ([]*fleetv1.DeviceRecord, error) {
	return (&Finder{devices: x, catalog: c}).records(ctx, &fleetv1.FindRequest{Query: filter})
}

func (f *Finder) records(ctx context.Context, req *fleetv1.FindRequest) (out []*fleetv1.DeviceRecord, _ error) {
	req.RecordsOnly = true
	found, err := f.find(ctx, req)
	for _, s := range found.GetDevices() {
		out = append(out, s.GetRecord())
	}
	return out, err
}
