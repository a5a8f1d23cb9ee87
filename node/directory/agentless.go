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

// Agentless gives, by name, the devices without an agent that the caller may read, each with
// its summary, but not those of device sets. They can be passed to Selected together with
// members. Where no controller answers it gives the error, and also the devices that it last
// knew, as unknown.
func (f *Finder) Agentless(ctx context.Context) (out []search.Device, _ error) {
	known, err := f.polled(ctx)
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

// Summaries are all that the caller may read, but for the devices of device sets. They are
// nil for a caller who may not ask, and an error says that no controller answers.
func (f *Finder) Summaries(ctx context.Context) (*search.Summaries, error) {
	return f.mirrored(ctx, &f.summaries, &f.mirrors.all)
}

// polled is Summaries for a caller who needs only the devices without an agent.
func (f *Finder) polled(ctx context.Context) (*search.Summaries, error) {
	return f.mirrored(ctx, &f.agentless, &f.mirrors.agentless)
}

type mirror interface {
	Fetch(context.Context, fleetv1connect.CatalogServiceClient) (*search.Summaries, error)
	Last() *search.Summaries
}

// mirrored gives a controller's summaries and keeps them in held, or gives the last known ones
// beside an error. It gives neither to a caller who may not ask.
func (f *Finder) mirrored(ctx context.Context, held **search.Summaries, m mirror) (*search.Summaries, error) {
	if deadline, ok := ctx.Deadline(); ok { // which leaves time to answer with the members
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	asked := f.asked
	if *held == nil {
		f.ask(ctx, false, func(ctx context.Context) (err error) {
			*held, err = m.Fetch(ctx, f.catalog)
			return err
		})
		f.asked = asked // which is about inventories
	}
	if *held != nil || fault.KindOf(f.blind) == fault.Denied {
		return *held, nil
	}
	return m.Last(), f.refusal("only controllers know the devices without an agent")
}

func (f *Finder) asUnknown(record *fleetv1.DeviceRecord) *fleetv1.DeviceRecord {
	record = proto.CloneOf(record)
	record.State = "unknown"
	record.Online = false
	if record.GetAgentless() != nil {
		record.Agentless.Poller, record.Agentless.Reason = "", fault.Of(f.blind).Message
	}
	return record
}

func byName(a, b search.Device) int { return cmp.Compare(a.Record.GetName(), b.Record.GetName()) }

// WithAgentless adds the devices without an agent to members. note is a sentence for people
// where they are missing or out of date.
func (f *Finder) WithAgentless(ctx context.Context, members []search.Device) (all []search.Device, note string) {
	polled, err := f.Agentless(ctx)
	switch {
	case err == nil:
	case len(polled) > 0:
		f.asked = true
		note = fmt.Sprintf("Devices without an agent are listed as they were last known: %s.", fault.Of(f.blind).Message)
	case f.mirrors.agentless.Last() == nil:
		note = fmt.Sprintf("Devices without an agent are not listed: %s.", fault.Of(f.blind).Message)
	}
	if len(polled) == 0 {
		return members, note
	}
	all = slices.Concat(members, polled)
	slices.SortStableFunc(all, byName)
	return all, note
}

// named finds among devices the one without an agent that has word as its name or ID. A
// member of that name comes first.
func (f *Finder) named(word string, devices []search.Device) (*fleetv1.DeviceRecord, bool) {
	if _, member := f.devices.log().DeviceByName(word); member {
		return nil, false
	}
	for _, d := range devices {
		if d.Agentless() && (strings.EqualFold(d.Record.GetName(), word) || d.Record.GetId() == word) {
			return d.Record, true
		}
	}
	return nil, false
}

// record finds the member, the device without an agent or the source of a device set that word names.
func (f *Finder) record(ctx context.Context, word string) (*fleetv1.DeviceRecord, error) {
	x := f.devices
	member, err := Find(x.log(), word)
	if fault.KindOf(err) == fault.NotFound || member.Revoked { // a source may have taken over the name
		polled, unanswered := f.Agentless(ctx)
		if record, ok := f.named(strings.TrimSpace(word), polled); ok {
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
		if why := err; why != nil && unanswered != nil && f.mirrors.agentless.Last() == nil {
			err = fault.New(fault.NotFound, "%s, and no controller could be asked for devices without an agent", fault.Of(why).Message).Try("%s", fault.Of(why).Hint)
		}
	}
	if err != nil {
		return nil, err
	}
	x.Peers.LookFirst(ctx)
	return searchRecord(x.log(), member, x.Peers.Sight()), nil
}
