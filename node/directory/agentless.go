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
	"warren/fleet/search"
	"warren/node/fault"
)

// Agentless gives, by name, the devices without an agent that the caller may read, each with
// its summary. They can be passed to Selected together with members. Where no controller
// answers it gives the error, and also the devices that it last knew, as unknown.
func (f *Finder) Agentless(ctx context.Context) (out []search.Device, err error) {
	if deadline, ok := ctx.Deadline(); ok { // which leaves time to answer with the members
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	asked := f.asked
	_ = f.summarise(ctx, nil, false) // it fails only where they are required
	f.asked = asked                  // which is about inventories
	known := f.summaries
	if known == nil {
		if fault.KindOf(f.blind) == fault.Denied {
			return nil, nil
		}
		if known, err = f.mirror.Last(), f.refusal("only controllers know the devices without an agent"); known == nil {
			return nil, err
		}
	}
	for _, s := range known.ByNode {
		switch record := s.GetRecord(); {
		case record.GetAgentless() == nil:
		case err == nil:
			out = append(out, search.Device{Record: record, Summary: s})
		default:
			record = proto.CloneOf(record)
			record.State, record.Online, record.Agentless.Poller, record.Agentless.Reason = "unknown", false, "", fault.Of(f.blind).Message
			out = append(out, search.Device{Record: record})
		}
	}
	slices.SortFunc(out, byName)
	return out, err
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
	case f.mirror.Last() == nil:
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

// record finds the member or the device without an agent that word names.
func (f *Finder) record(ctx context.Context, word string) (*fleetv1.DeviceRecord, error) {
	x := f.devices
	member, err := Find(x.log(), word)
	if fault.KindOf(err) == fault.NotFound || member.Revoked { // a source may have taken over the name
		polled, unanswered := f.Agentless(ctx)
		if record, ok := f.named(strings.TrimSpace(word), polled); ok {
			return record, nil
		}
		if why := err; why != nil && unanswered != nil && f.mirror.Last() == nil {
			err = fault.New(fault.NotFound, "%s, and no controller could be asked for devices without an agent", fault.Of(why).Message).Try("%s", fault.Of(why).Hint)
		}
	}
	if err != nil {
		return nil, err
	}
	x.Peers.LookFirst(ctx)
	return searchRecord(x.log(), member, x.Peers.Sight()), nil
}
