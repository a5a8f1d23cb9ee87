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

// A renewal chooses the profiles again and rereads the values that seldom change. It happens after
// renewalPolls polls, after renewalInterval, or after a reboot, whichever comes first.
const (
	renewalPolls    = 15
	renewalInterval = time.Hour
)

// prober polls one SNMP agent.
type prober struct {
	source      kind.Source
	now         func() time.Time
	profiles    []*profile.Profile
	parseErrors map[string]error // by name, for the users' broken profiles

	device     *mib.Device
	candidates []*candidate
	// systemBatchSize is the number of values per request that the agent copes with for the system
	// group, or 0 if that is not known yet.
	systemBatchSize int
	// noBulk says that the agent has ignored GETBULK since the last renewal.
	noBulk bool

	// These three fields are from the last poll that the agent answered.
	system   mib.System
	uptime   time.Duration
	polledAt time.Time

	renewedAt         time.Time
	pollsSinceRenewal int
}

func newProber(s kind.Source) (kind.Prober, error) {
	if _, err := Credentials(s); err != nil {
		return nil, err
	}
	p := &prober{source: s, now: time.Now}
	p.profiles, p.parseErrors = orderedProfiles(s.Profiles)
	return p, nil
}

func (p *prober) Poll(ctx context.Context, r *kind.Reading) error {
	return connect(ctx, p.source, p.source.Target.Address(), func(c *client.Client, uptime client.Value) { p.readDevice(ctx, c, uptime, r) })
}

// readDevice reads the system group and all fitting profiles from an agent that has answered the
// greeting.
func (p *prober) readDevice(ctx context.Context, c *client.Client, uptime client.Value, r *kind.Reading) {
	var system mib.System
	var err error
	withTimeShare(ctx, c, &p.systemBatchSize, 0.4, func(ctx context.Context) { system, err = mib.ReadSystem(ctx, c, uptime) })
	// After a timeout, assume that the system group is unchanged, but report no uptime.
	if errors.Is(err, client.ErrTimeout) {
		system = p.system
		system.Uptime = 0
	}

	p.dropStaleState(system, mib.Ticks(uptime))
	c.NoBulk = p.noBulk

	poll := p.device.Begin(c, r, system, p.now)
	if err != nil {
		poll.MarkUnread("system", err)
	}
	for _, name := range slices.Sorted(maps.Keys(p.parseErrors)) {
		poll.MarkUnread(name, p.parseErrors[name])
	}

	// Read last the profiles that timed out in the previous poll. Most agents answer one request at
	// a time, so a slow table also holds up the requests after it.
	var fast, slow []*candidate
	for _, cand := range p.candidates {
		if cand.timedOut {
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

// readProfiles decides which of the candidates fit the device, and reads those that do.
func (p *prober) readProfiles(ctx context.Context, c *client.Client, poll *mib.Poll, candidates []*candidate) {
	withTimeShare(ctx, c, new(int), 1, func(ctx context.Context) { chooseProfiles(ctx, c, candidates, p.system, p.now()) })
	var chosen []*candidate
	for _, cand := range candidates {
		cand.timedOut = errors.Is(cand.checkErr, client.ErrTimeout)
		// lastMatched is set only for a profile that is chosen. A profile whose check has failed is
		// reported as unread.
		if !cand.lastMatched.IsZero() {
			chosen = append(chosen, cand)
		} else if cand.checkErr != nil {
			poll.MarkUnread(cand.Name, cand.checkErr)
		}
	}

	// Each profile may use only a part of the remaining time, so that a slow one leaves time for
	// the rest.
	for i, cand := range chosen {
		fraction := 0.6
		if i == len(chosen)-1 {
			fraction = 0.8
		}
		withTimeShare(ctx, c, &cand.batchSize, fraction, func(ctx context.Context) {
			err := poll.Read(ctx, cand.Profile, cand.wildcard)
			cand.timedOut = errors.Is(err, client.ErrTimeout)
		})
	}
}

// withTimeShare calls read with a context that ends after the given fraction of the remaining time.
// During the call, the client asks for *batchSize values per request, unless *batchSize is 0. The
// client may lower that size, and the final size is stored in *batchSize.
func withTimeShare(ctx context.Context, c *client.Client, batchSize *int, fraction float64, read func(context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(fraction*float64(timeLeft(ctx))))
	defer cancel()

	savedBatchSize := c.BatchSize
	c.BatchSize = cmp.Or(*batchSize, savedBatchSize)
	read(ctx)
	*batchSize = c.BatchSize
	c.BatchSize = savedBatchSize
}

// dropStaleState discards the remembered state that no longer holds: everything if the device was
// replaced, the counters after a reboot, and the choice of profiles when a renewal is due. It then
// remembers the system group and the uptime for the next poll.
func (p *prober) dropStaleState(system mib.System, uptime time.Duration) {
	now := p.now()
	replaced := p.device == nil || system.ObjectID != p.system.ObjectID
	if replaced {
		p.device = mib.NewDevice(source.Interval(p.source.Source), p.source.List("uplink"))
		p.candidates = nil
		for _, prof := range p.profiles {
			p.candidates = append(p.candidates, &candidate{Profile: prof})
		}
	}

	// A reboot does not always show as a lower uptime: after a long gap between polls, the new
	// uptime may already exceed the old one.
	bootedSinceLastPoll := uptime != p.uptime && uptime < now.Sub(p.polledAt)
	rebooted := uptime < p.uptime || bootedSinceLastPoll
	if rebooted {
		p.device.ForgetCounters()
	}

	p.pollsSinceRenewal++
	renewalDue := p.pollsSinceRenewal >= renewalPolls || now.Sub(p.renewedAt) >= renewalInterval
	if replaced || rebooted || renewalDue {
		p.device.Renew()
		p.renewedAt = now
		p.pollsSinceRenewal = 0
		p.systemBatchSize = 0
		p.noBulk = false
		for _, cand := range p.candidates {
			cand.decided = false
			cand.batchSize = 0
		}
	}

	p.system = system
	p.uptime = uptime
	p.polledAt = now
}

// Identity holds a device's name, vendor, model and class. Every field but Class may be empty.
type Identity struct{ Name, Vendor, Model, Class string }

// Identify asks the agent at address (HOST:PORT) for the device's identity, and reads only the
// tables that are needed for that. The source's dialer has to allow the address.
func Identify(ctx context.Context, s kind.Source, address string) (Identity, error) {
	p := &prober{source: s, now: time.Now}
	r := kind.NewReading()

	// Strip each profile down to the parts that identify a device.
	all, _ := orderedProfiles(s.Profiles)
	for _, full := range all {
		stripped := *full
		stripped.Metrics = nil
		stripped.Components = nil
		stripped.States = nil
		if full.Reader != "entity" && full.Reader != "printer" {
			stripped.Reader = ""
		}
		p.profiles = append(p.profiles, &stripped)
	}

	err := connect(ctx, s, address, func(c *client.Client, uptime client.Value) { p.readDevice(ctx, c, uptime, r) })
	inventory := r.Inventory
	return Identity{inventory.GetHostname(), inventory.GetHardware().GetVendor(), inventory.GetHardware().GetModel(), inventory.GetClass()}, err
}
