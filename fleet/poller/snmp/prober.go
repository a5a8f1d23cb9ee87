package snmp

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"warren/fleet/poller/kind"
	"warren/fleet/poller/snmp/client"
	"warren/fleet/poller/snmp/mib"
	"warren/fleet/poller/snmp/profile"
	"warren/fleet/source"
)

// The choice of profiles, and all that seldom changes, is renewed after so many polls, after so
// much time, and after a reboot.
const (
	renewPolls = 15
	renewAfter = time.Hour
)

type prober struct {
	source   kind.Source
	now      func() time.Time
	profiles []*profile.Profile
	broken   map[string]error

	device     *mib.Device
	candidates []*candidate
	// batch is the size of request that the agent copes with for the system group.
	batch int
	// noBulk says that the agent has ignored GETBULK since the last renewal.
	noBulk bool

	// Of the last poll that was answered.
	system mib.System
	uptime time.Duration
	polled time.Time

	renewed time.Time
	polls   int // since then
}

func open(s kind.Source) (kind.Prober, error) {
	if _, err := Credentials(s); err != nil {
		return nil, err
	}
	p := &prober{source: s, now: time.Now}
	p.profiles, p.broken = profiles(s.Profiles)
	return p, nil
}

func (p *prober) Poll(ctx context.Context, r *kind.Reading) error {
	return connect(ctx, p.source, p.source.Target.Address(), func(c *client.Client, uptime client.Value) { p.read(ctx, c, uptime, r) })
}

func (p *prober) read(ctx context.Context, c *client.Client, uptime client.Value, r *kind.Reading) {
	var system mib.System
	var err error
	share(ctx, c, &p.batch, 0.4, func(ctx context.Context) { system, err = mib.ReadSystem(ctx, c, uptime) })
	if errors.Is(err, client.ErrTimeout) {
		system, system.Uptime = p.system, 0
	}
	p.prepare(system, mib.Ticks(uptime))
	c.NoBulk = p.noBulk

	poll := p.device.Begin(c, r, system, p.now)
	if err != nil {
		poll.Unread("system", err)
	}
	for _, name := range slices.Sorted(maps.Keys(p.broken)) {
		poll.Unread(name, p.broken[name])
	}
	// Most agents answer one request at a time, so a slow table also holds up what comes after it.
	groups := map[bool][]*candidate{}
	for _, f := range p.candidates {
		groups[f.slow] = append(groups[f.slow], f)
	}
	p.readProfiles(ctx, c, poll, groups[false])
	p.readProfiles(ctx, c, poll, groups[true])
	poll.Finish()
	p.noBulk = c.NoBulk
}

func (p *prober) readProfiles(ctx context.Context, c *client.Client, poll *mib.Poll, candidates []*candidate) {
	share(ctx, c, new(int), 1, func(ctx context.Context) { choose(ctx, c, candidates, p.system, p.now()) })
	var chosen []*candidate
	for _, f := range candidates {
		f.slow = errors.Is(f.why, client.ErrTimeout)
		if !f.fitted.IsZero() {
			chosen = append(chosen, f)
		} else if f.why != nil {
			poll.Unread(f.Name, f.why)
		}
	}
	for i, f := range chosen {
		part := 0.6
		if i == len(chosen)-1 {
			part = 0.8
		}
		share(ctx, c, &f.batch, part, func(ctx context.Context) {
			f.slow = errors.Is(poll.Read(ctx, f.Profile, f.wildcard), client.ErrTimeout)
		})
	}
}

// share gives read a part of the time that is left, and the size of request that it last had.
func share(ctx context.Context, c *client.Client, batch *int, part float64, read func(context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(part*float64(timeLeft(ctx))))
	defer cancel()
	before := c.Batch
	c.Batch = cmp.Or(*batch, before)
	read(ctx)
	*batch, c.Batch = c.Batch, before
}

// prepare forgets what no longer holds, by what the device says that it is and by its uptime.
func (p *prober) prepare(system mib.System, uptime time.Duration) {
	now := p.now()
	replaced := p.device == nil || system.ObjectID != p.system.ObjectID
	if replaced {
		p.device, p.candidates = mib.NewDevice(source.Every(p.source.Source), p.source.List("uplink")), nil
		for _, f := range p.profiles {
			p.candidates = append(p.candidates, &candidate{Profile: f})
		}
	}
	// After a long silence a device may have been up for longer than it was before its reboot.
	rebooted := uptime < p.uptime || uptime != p.uptime && uptime < now.Sub(p.polled)
	if rebooted {
		p.device.ForgetCounters()
	}
	if p.polls++; replaced || rebooted || p.polls >= renewPolls || now.Sub(p.renewed) >= renewAfter {
		p.device.Renew()
		p.renewed, p.polls = now, 0
		p.batch, p.noBulk = 0, false
		for _, f := range p.candidates {
			f.checked, f.batch = false, 0
		}
	}
	p.system = system
	p.uptime = uptime
	p.polled = now
}

// Identity is what a device says that it is. Any of it but Class may be empty.
type Identity struct{ Name, Vendor, Model, Class string }

// Identify asks the agent at address (HOST:PORT), which the source's dialer has to allow. It
// reads no table that is not needed to tell what the device is.
func Identify(ctx context.Context, s kind.Source, address string) (Identity, error) {
	p, r := &prober{source: s, now: time.Now}, kind.NewReading()
	all, _ := profiles(s.Profiles)
	for _, f := range all {
		brief := *f
		brief.Metrics, brief.Components = nil, nil
		brief.States = nil
		brief.Reader = map[string]string{"entity": "entity", "printer": "printer"}[f.Reader]
		p.profiles = append(p.profiles, &brief)
	}
	err := connect(ctx, s, address, func(c *client.Client, uptime client.Value) { p.read(ctx, c, uptime, r) })
	inventory := r.Inventory
	return Identity{inventory.GetHostname(), inventory.GetHardware().GetVendor(), inventory.GetHardware().GetModel(), inventory.GetClass()}, err
}
