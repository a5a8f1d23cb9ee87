package directory

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet/search"
	"warren/node/fault"
)

// Agentless returns the devices without an agent that the caller may read, sorted by name and with
// their summaries. It omits device sets, which are the sensors or virtual machines behind one
// broker or account. The result can be passed to Selected together with members. If no controller
// responds, it returns the error and also the last known devices, with the state unknown.
func (f *Finder) Agentless(ctx context.Context) (out []search.Device, _ error) {
	known, err := f.agentlessSummaries(ctx)
	if known == nil {
		return nil, err
	}

	for _, s := range known.ByNode {
		switch record := s.GetRecord(); {
		case record.GetAgentless() == nil:
		case err == nil:
			out = append(out, search.Device{Record: record, Summary: s})
		default:
			out = append(out, search.Device{Record: f.asUnknown(record)})
		}
	}

	slices.SortFunc(out, byName)
	return out, err
}

// Summaries returns the summaries of all devices that the caller may read, except for device sets.
// It returns nil if the caller may not query the controllers. An error means that no controller
// responds.
func (f *Finder) Summaries(ctx context.Context) (*search.Summaries, error) {
	return f.fetchSummaries(ctx, &f.summaries, &f.mirrors.all)
}

// agentlessSummaries is like Summaries, for a caller who needs only the devices without an agent.
func (f *Finder) agentlessSummaries(ctx context.Context) (*search.Summaries, error) {
	return f.fetchSummaries(ctx, &f.agentless, &f.mirrors.agentless)
}

// mirror is this node's copy of summaries from the controllers' catalogue.
type mirror interface {
	Fetch(context.Context, fleetv1connect.CatalogServiceClient) (*search.Summaries, error)
	Last() *search.Summaries
}

// fetchSummaries returns a controller's summaries, and stores them in *cached for the rest of the
// request. If that fails, it returns the last known summaries with an error. It returns nil, nil if
// the caller may not query the controllers.
func (f *Finder) fetchSummaries(ctx context.Context, cached **search.Summaries, m mirror) (*search.Summaries, error) {
	if deadline, ok := ctx.Deadline(); ok { // leave time to respond with the members alone
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}

	wasNeeded := f.neededController
	if *cached == nil {
		f.callController(ctx, false, func(ctx context.Context) (err error) {
			*cached, err = m.Fetch(ctx, f.catalog)
			return err
		})
		f.neededController = wasNeeded // the flag tracks only requests for inventories
	}

	if *cached != nil || fault.KindOf(f.controllerErr) == fault.Denied {
		return *cached, nil
	}
	return m.Last(), f.explainControllerErr("only controllers know the devices without an agent")
}

// asUnknown returns a copy of a record with the state unknown, for use when no controller responds.
func (f *Finder) asUnknown(record *fleetv1.DeviceRecord) *fleetv1.DeviceRecord {
	record = proto.CloneOf(record)
	record.State = "unknown"
	record.Online = false
	if record.GetAgentless() != nil {
		record.Agentless.Poller = ""
		record.Agentless.Reason = fault.Of(f.controllerErr).Message
	}
	return record
}

func byName(a, b search.Device) int { return cmp.Compare(a.Record.GetName(), b.Record.GetName()) }

// WithAgentless adds the devices without an agent to members. If they are missing or out of date,
// note is a sentence that tells the user so.
func (f *Finder) WithAgentless(ctx context.Context, members []search.Device) (all []search.Device, note string) {
	polled, err := f.Agentless(ctx)
	switch {
	case err == nil:
	case len(polled) > 0:
		f.neededController = true
		note = fmt.Sprintf("Devices without an agent are listed as they were last known: %s.", fault.Of(f.controllerErr).Message)
	case f.mirrors.agentless.Last() == nil:
		note = fmt.Sprintf("Devices without an agent are not listed: %s.", fault.Of(f.controllerErr).Message)
	}

	if len(polled) == 0 {
		return members, note
	}
	all = slices.Concat(members, polled)
	slices.SortStableFunc(all, byName)
	return all, note
}

// agentlessByName finds among devices the device without an agent whose name or ID is word. It
// finds nothing if a member has that name, since members take precedence.
func (f *Finder) agentlessByName(word string, devices []search.Device) (*fleetv1.DeviceRecord, bool) {
	if _, member := f.devices.visibleLog().DeviceByName(word); member {
		return nil, false
	}

	for _, d := range devices {
		if d.Agentless() && (strings.EqualFold(d.Record.GetName(), word) || d.Record.GetId() == word) {
			return d.Record, true
		}
	}
	return nil, false
}

// findRecord finds the member, the device without an agent or the source of a device set that word
// names.
func (f *Finder) findRecord(ctx context.Context, word string) (*fleetv1.DeviceRecord, error) {
	x := f.devices
	member, err := Find(x.visibleLog(), word)
	if fault.KindOf(err) == fault.NotFound || member.Revoked { // a source may have taken over the name
		polled, fetchErr := f.Agentless(ctx)
		if record, ok := f.agentlessByName(strings.TrimSpace(word), polled); ok {
			return record, nil
		}

		if source, itself := f.setSourceOf(strings.TrimSpace(word), f.Sources(ctx)); itself {
			return source, nil
		} else if source != nil {
			found, err := f.findNamed(ctx, &fleetv1.FindRequest{Names: []string{strings.TrimSpace(word)}, RecordsOnly: true})
			if err != nil {
				return nil, err
			}
			if len(found.GetDevices()) > 0 {
				return found.GetDevices()[0].GetRecord(), nil
			}
		}

		if err != nil && fetchErr != nil && f.mirrors.agentless.Last() == nil {
			err = fault.New(fault.NotFound, "%s, and no controller could be asked for devices without an agent", fault.Of(err).Message).Try("%s", fault.Of(err).Hint)
		}
	}
	if err != nil {
		return nil, err
	}

	x.Peers.LookFirst(ctx)
	return searchRecord(x.visibleLog(), member, x.Peers.Sight()), nil
}
