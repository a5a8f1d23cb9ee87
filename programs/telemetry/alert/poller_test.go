package alert

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/source"
)

// fakePoller plays the pollers, and the part of a controller's node that tracks their devices.
type fakePoller struct {
	devices  []*fakeDevice
	stopped  bool
	table    *fleet.Agentless
	sequence uint64
}

type fakeDevice struct {
	*fleetv1.Machine
	dead bool
	// of is the source of a device in a device set, and shown its row in the table.
	of    *fakeDevice
	shown *fleetv1.Machine
	// phase is the second within its interval at which it is polled.
	phase  int64
	series []*agentlessv1.Series
}

func deviceID(name string) string { return fleet.DeviceID(fmt.Sprintf("%016x", name), "") }

// device finds a device without an agent, or adds one that hq polls each minute.
func (c *controller) device(name string) *fakeDevice {
	if i := slices.IndexFunc(c.poller.devices, func(d *fakeDevice) bool { return d.Name == name }); i >= 0 {
		return c.poller.devices[i]
	}
	d := &fakeDevice{Machine: &fleetv1.Machine{Id: deviceID(name), Name: name, Role: fleet.RoleAgentless, Polled: &fleetv1.PolledDevice{
		Record: &fleetv1.AgentlessRecord{}, EveryMs: 60_000, Pollers: []string{idOf("hq")},
	}}}
	c.poller.devices = append(c.poller.devices, d)
	return d
}

// source adds a broker or an account with devices of a class, called LABEL.NAME.
func (c *controller) source(name, class string, labels ...string) (*fakeDevice, []*fakeDevice) {
	source := c.device(name)
	source.Polled.IsSource, source.Site = true, "oslo"
	var all []*fakeDevice
	for _, label := range labels {
		d := c.device(label + "." + name)
		d.Id = fleet.DeviceID(fleet.SourceOf(source.Id), label)
		d.Site = "oslo"
		d.of = source
		d.Polled.Record.Class = class
		all = append(all, d)
	}
	return source, all
}

// links makes a device a switch, with links to devices and to those that are members already.
func (c *controller) links(name string, to ...string) {
	d := c.device(name)
	d.Polled.Record.Class = "switch"
	for _, other := range to {
		id := idOf(other)
		if _, member := c.readings[other]; !member {
			id = c.device(other).Id
		}
		d.Polled.Links = append(d.Polled.Links, id)
	}
}

func (c *controller) kill(dead bool, names ...string) {
	for _, name := range names {
		c.device(name).dead = dead
	}
}

func (d *fakeDevice) reports(all ...*agentlessv1.Series) { d.series = all }

func reading(name string, value float64, labels ...string) *agentlessv1.Series {
	return &agentlessv1.Series{Name: name, Labels: labels, Value: value}
}

// poll is called each second, and reports whether the devices have changed.
func (c *controller) poll() bool {
	p := &c.poller
	report := &agentlessv1.Report{}
	table := &fleetv1.AgentlessDevices{}
	if p.devices == nil {
		return false
	}
	var inSets []*fleetv1.Machine
	for _, d := range p.devices {
		presence, reason := d.Presence, d.Polled.Record.Reason
		poll := &agentlessv1.Poll{Device: d.Id, State: agentlessv1.PollState_POLL_STATE_ONLINE, Series: d.series}
		switch {
		case p.stopped, d.of != nil && !isOnline(d.of.Machine):
			presence = fleetv1.Presence_PRESENCE_UNSPECIFIED
		case time.Now().Unix()%int64(d.Polled.EveryMs/1000) != d.phase:
		case d.dead:
			presence, reason = fleetv1.Presence_PRESENCE_OFFLINE, "timeout"
			poll.State = agentlessv1.PollState_POLL_STATE_OFFLINE
			report.Polls = append(report.Polls, poll)
		default:
			presence, reason = fleetv1.Presence_PRESENCE_ONLINE, ""
			report.Polls = append(report.Polls, poll)
		}
		if presence != d.Presence {
			d.Presence, d.Since = presence, time.Now().UnixMilli()
		}
		d.Polled.Record.Reason, d.Polled.Unpolled = reason, p.stopped && d.of == nil
		if d.of == nil {
			table.Devices = append(table.Devices, proto.CloneOf(d.Machine))
		} else if !proto.Equal(d.Machine, d.shown) {
			d.shown = proto.CloneOf(d.Machine)
			inSets = append(inSets, d.shown)
		}
	}
	next := p.table
	if !proto.Equal(table, next.SourceList()) {
		next = next.Next(table)
	}
	next = next.WithChanges(inSets, nil)
	changed := next != p.table
	if changed {
		p.table = next
		c.apply() // the roster overtakes the polls
	}
	p.sequence++
	if len(report.Polls) > 0 {
		must(c.engine.ObserveDeliveries(c.store).Deliver(context.Background(), &fleetv1.Batch{
			Node: idOf("hq"), Lane: string(fleet.PolledSamples), Stream: 1, Entries: []*fleetv1.Entry{{Sequence: p.sequence, Body: must(source.Encode(report))}},
		}))
	}
	return changed
}
