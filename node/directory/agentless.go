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

// Agentless devices, such as switches, do not run warren. They are polled from a source (an
// address, a broker or a cloud account), and unlike the mesh's members they are known only to the
// controllers. This node mirrors their summaries (record and short inventory), and falls back on
// the mirror if no controller responds. The exception is device sets, the many sensors or virtual
// machines behind one source, which are always looked up on a controller.

// Agentless returns the agentless devices that the user may read, sorted by name and with their
// summaries. It omits device sets. The result can be passed to Selected together with members. If
// no controller responds, it returns the error and also the last known devices, with the state
// unknown.
func (f *Finder) Agentless(ctx context.Context) (out []search.Device, _ error) {
	summaries, err := f.agentlessSummaries(ctx)
	if summaries == nil {
		return nil, err
	}

	for _, s := range summaries.ByNode {
		switch record := s.GetRecord(); {
		case record.GetAgentless() == nil:
			continue // a member
		case err == nil:
			out = append(out, search.Device{Record: record, Summary: s})
		default:
			out = append(out, search.Device{Record: f.asUnknown(record)})
		}
	}

	slices.SortFunc(out, byName)
	return out, err
}

// Summaries returns the summaries of all devices that the user may read, except for device sets.
// It returns nil if the user may not query the controllers. An error means that no controller
// responds.
func (f *Finder) Summaries(ctx context.Context) (*search.Summaries, error) {
	return f.fetchSummaries(ctx, &f.summaries, &f.mirrors.all)
}

// agentlessSummaries returns summaries that cover at least the agentless devices.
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
// the user may not query the controllers.
func (f *Finder) fetchSummaries(ctx context.Context, cached **search.Summaries, m mirror) (*search.Summaries, error) {
	if deadline, ok := ctx.Deadline(); ok { // leave time to respond with the members alone
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}

	wasNeeded := f.neededController
	if *cached == nil {
		f.callController(ctx, responseOptional, func(ctx context.Context) (err error) {
			*cached, err = m.Fetch(ctx, f.catalog)
			return err
		})
		// Undo callController's mark, so that a failure here is not reported as missing
		// inventories.
		f.neededController = wasNeeded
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
	agentless, err := f.Agentless(ctx)
	switch {
	case err == nil: // the list is current, and needs no note
	case len(agentless) > 0:
		f.neededController = true
		note = fmt.Sprintf("Devices without an agent are listed as they were last known: %s.", fault.Of(f.controllerErr).Message)
	case f.mirrors.agentless.Last() == nil: // never fetched, so there may be some
		note = fmt.Sprintf("Devices without an agent are not listed: %s.", fault.Of(f.controllerErr).Message)
	}

	if len(agentless) == 0 {
		return members, note
	}
	all = slices.Concat(members, agentless)
	slices.SortStableFunc(all, byName)
	return all, note
}

// agentlessByName finds among devices the agentless device with that name or ID. It finds nothing
// if a member has that name, since members take precedence.
func (f *Finder) agentlessByName(name string, devices []search.Device) (*fleetv1.DeviceRecord, bool) {
	if _, member := f.devices.visibleLog().DeviceByName(name); member {
		return nil, false
	}

	for _, d := range devices {
		if d.Agentless() && (strings.EqualFold(d.Record.GetName(), name) || d.Record.GetId() == name) {
			return d.Record, true
		}
	}
	return nil, false
}

// findRecord resolves a name or ID that the user has typed. It tries members, then mirrored
// agentless devices, then sources with a device set, and then the devices in those sets.
func (f *Finder) findRecord(ctx context.Context, name string) (*fleetv1.DeviceRecord, error) {
	dir := f.devices
	member, err := Find(dir.visibleLog(), name)
	if fault.KindOf(err) == fault.NotFound || member.Revoked { // a revoked member's name may have been reused
		agentless, fetchErr := f.Agentless(ctx)
		if record, ok := f.agentlessByName(strings.TrimSpace(name), agentless); ok {
			return record, nil
		}

		if source, isSource := f.findSource(strings.TrimSpace(name), f.Sources(ctx)); isSource {
			return source, nil
		} else if source != nil {
			found, err := f.findNamed(ctx, &fleetv1.FindRequest{Names: []string{strings.TrimSpace(name)}, RecordsOnly: true})
			if err != nil {
				return nil, err
			}
			if len(found.GetDevices()) > 0 {
				return found.GetDevices()[0].GetRecord(), nil
			}
		}

		if err != nil && fetchErr != nil && f.mirrors.agentless.Last() == nil {
			err = fault.New(fault.NotFound, "%s, and no controller could be asked for devices without an agent", fault.Of(err).Message).Try("%s", fault.Of(err).Hint).
				Says(fault.NoController)
		}
	}
	if err != nil {
		return nil, err
	}

	dir.Peers.LookFirst(ctx) // finds out who is online
	onlineStates := dir.Peers.Sight()
	return searchRecord(dir.visibleLog(), member, onlineStates), nil
}
