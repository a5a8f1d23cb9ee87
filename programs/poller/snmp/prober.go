package snmp

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"warren/fleet/source"
	"warren/programs/poller/kind"
	"warren/programs/poller/snmp/client"
	"warren/programs/poller/snmp/mib"
	"warren/programs/poller/snmp/profile"
)

// A renewal chooses the profiles again, and reads again what seldom changes. It happens after
// renewPolls polls, after renewAfter, and after a reboot.
const (
	renewPolls = 15
	renewAfter = time.Hour
)

// prober polls one SNMP agent.
type prober struct {
	source   kind.Source
	now      func() time.Time
	profiles []*profile.Profile
	broken   map[string]error // the users' profiles that cannot be parsed, by name

	device     *mib.Device
	candidates []*candidate
	// batch is the number of values per request that the agent copes with for the system group.
	batch int
	// noBulk says that the agent has ignored GETBULK since the last renewal.
	noBulk bool

	// These three are from the last poll that was answered.
	system   mib.System
	uptime   time.Duration
	polledAt time.Time

	renewedAt         time.Time
	pollsSinceRenewal int
}

func open(s kind.Source) (kind.Prober, error) {
	if _, err := Credentials(s); err != nil {
		return nil, err
	}
	p := &prober{source: s, now: time.Now}
	p.profiles, p.broken = orderedProfiles(s.Profiles)
	return p, nil
}

func (p *prober) Poll(ctx context.Context, r *kind.Reading) error {
	return connect(ctx, p.source, p.source.Target.Address(), func(c *client.Client, uptime client.Value) { p.read(ctx, c, uptime, r) })
}

// read reads the system group and all profiles from an agent that has answered the greeting.
func (p *prober) read(ctx context.Context, c *client.Client, uptime client.Value, r *kind.Reading) {
	var system mib.System
	var err error
	withTimeShare(ctx, c, &p.batch, 0.4, func(ctx context.Context) { system, err = mib.ReadSystem(ctx, c, uptime) })
	if errors.Is(err, client.ErrTimeout) {
		system = p.system
		system.Uptime = 0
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
	var fast, slow []*candidate
	for _, cand := range p.candidates {
		if cand.slow {
			slow = append(slow, cand)
		} else {
			fast = append(fast, cand)
		}
	}
	p.readProfiles(ctx, c, poll, fast)
	p.readProfiles(ctx, c, poll, slow)
	poll.Finish()
	p.noBulk = c.NoBulk
}

// readProfiles decides which of the candidates fit, and reads those.
func (p *prober) readProfiles(ctx context.Context, c *client.Client, poll *mib.Poll, candidates []*candidate) {
	withTimeShare(ctx, c, new(int), 1, func(ctx context.Context) { choose(ctx, c, candidates, p.system, p.now()) })
	var chosen []*candidate
	for _, cand := range candidates {
		cand.slow = errors.Is(cand.checkErr, client.ErrTimeout)
		if !cand.fittedAt.IsZero() {
			chosen = append(chosen, cand)
		} else if cand.checkErr != nil {
			poll.Unread(cand.Name, cand.checkErr)
		}
	}
	for i, cand := range chosen {
		fraction := 0.6
		if i == len(chosen)-1 {
			fraction = 0.8
		}
		withTimeShare(ctx, c, &cand.batch, fraction, func(ctx context.Context) {
			err := poll.Read(ctx, cand.Profile, cand.wildcard)
			cand.slow = errors.Is(err, client.ErrTimeout)
		})
	}
}

// withTimeShare calls read with a fraction of the time that is left. During the call the client
// uses *batch as its size of request, unless that is 0. The size that it ends with is stored in
// *batch.
func withTimeShare(ctx context.Context, c *client.Client, batch *int, fraction float64, read func(context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(fraction*float64(timeLeft(ctx))))
	defer cancel()
	before := c.Batch
	c.Batch = cmp.Or(*batch, before)
	read(ctx)
	*batch = c.Batch
	c.Batch = before
}

// prepare discards what is remembered and no longer holds: everything if the device was replaced,
// the counters after a reboot, and the choice of profiles when a renewal is due.
func (p *prober) prepare(system mib.System, uptime time.Duration) {
	now := p.now()
	replaced := p.device == nil || system.ObjectID != p.system.ObjectID
	if replaced {
		p.device = mib.NewDevice(source.Every(p.source.Source), p.source.List("uplink"))
		p.candidates = nil
		for _, cand := range p.profiles {
			p.candidates = append(p.candidates, &candidate{Profile: cand})
		}
	}
	// After a long silence, a device may have been up for longer than it had been before its reboot.
	bootedSinceLastPoll := uptime != p.uptime && uptime < now.Sub(p.polledAt)
	rebooted := uptime < p.uptime || bootedSinceLastPoll
	if rebooted {
		p.device.ForgetCounters()
	}
	p.pollsSinceRenewal++
	isDue := p.pollsSinceRenewal >= renewPolls || now.Sub(p.renewedAt) >= renewAfter
	if replaced || rebooted || isDue {
		p.device.Renew()
		p.renewedAt = now
		p.pollsSinceRenewal = 0
		p.batch = 0
		p.noBulk = false
		for _, cand := range p.candidates {
			cand.decided = false
			cand.batch = 0
		}
	}
	p.system = system
	p.uptime = uptime
	p.polledAt = now
}

// Identity is what a device says that it is. Every field but Class may be empty.
type Identity struct{ Name, Vendor, Model, Class string }

// Identify asks the agent at address (HOST:PORT) what the device is. The source's dialer has to
// allow the address. It reads only the tables that it needs for that.
func Identify(ctx context.Context, s kind.Source, address string) (Identity, error) {
	p := &prober{source: s, now: time.Now}
	r := kind.NewReading()
	all, _ := orderedProfiles(s.Profiles)
	for _, full := range all {
		brief := *full
		brief.Metrics = nil
		brief.Components = nil
		brief.States = nil
		if full.Reader != "entity" && full.Reader != "printer" {
			brief.Reader = ""
		}
		p.profiles = append(p.profiles, &brief)
	}
	err := connect(ctx, s, address, func(c *client.Client, uptime client.Value) { p.read(ctx, c, uptime, r) })
	inventory := r.Inventory
	return Identity{inventory.GetHostname(), inventory.GetHardware().GetVendor(), inventory.GetHardware().GetModel(), inventory.GetClass()}, err
}
