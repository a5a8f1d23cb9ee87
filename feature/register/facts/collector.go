package facts

import (
	"context"
	"slices"
	"sync"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/fleet/search"
	"warren/internal/retry"
	"warren/node/directory"
	"warren/node/host"
)

const (
	// fresh is how long Of gives the same answer without looking, while the View stays.
	fresh = time.Second / 2
	// moment is how long Of waits for controllers and gateways while their last answer is current.
	moment = time.Second / 4
	// current is how long the states in a controller's answer are believed.
	current = time.Minute
	// manyPause is the least time between two searches among the devices of sources with many.
	manyPause = 5 * time.Second
)

// Collector gathers facts on a technician's machine.
type Collector struct {
	host   host.Host
	asking sync.WaitGroup

	mu sync.Mutex
	// facts were made at that time, of that log and policy.
	facts  []*registerv1.Facts
	made   time.Time
	log    *trust.Log
	policy *policy.Policy
	// contacts is when the last contacts were brought up to date.
	contacts time.Time
	told     told
	// answered is closed when the questions under way have ended, and is nil without any.
	answered chan struct{}
	cancel   context.CancelFunc
	file     file
}

// told is a controller's last answer. The zero value says that none has answered.
type told struct {
	at        time.Time
	summaries *search.Summaries
	// many are the devices of sources with many, as they were at a revision and a time.
	many     []*fleetv1.SearchHit
	revision uint64
	manyAt   time.Time
}

// Feature opens it, and keeps its file within the rights of this machine's technician.
func (c *Collector) Feature() host.Feature {
	return host.Feature{
		Open: func(h host.Host) {
			c.host, c.file = h, openFile(h.Machine.Files.Dir().Path("register", "facts"))
			c.facts = c.file.facts
		},
		Parts: func() ([]host.Part, error) {
			return []host.Part{{Name: "register facts", Run: c.run, Optional: true}}, nil
		},
	}
}

func (c *Collector) run(ctx context.Context) error {
	for {
		changed := c.host.Machine.View.Watch()
		c.mu.Lock()
		c.keep(c.facts)
		c.mu.Unlock()
		if !retry.Pause(ctx, fresh) || !retry.PauseOrWake(ctx, current, changed) {
			break
		}
	}
	c.mu.Lock()
	if c.cancel != nil {
		c.cancel()
	}
	c.mu.Unlock()
	c.asking.Wait()
	return nil
}

// Of gives the facts that the local caller of ctx may read. They must not be changed.
func (c *Collector) Of(ctx context.Context) []*registerv1.Facts {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.host.Machine.View.Now()
	if c.log == now.Log && c.policy == now.Policy && time.Since(c.made) < fresh {
		return c.facts
	}
	c.await(ctx)
	c.keep(c.compose())
	c.made = time.Now()
	c.log = now.Log
	c.policy = now.Policy
	return c.facts
}

// await asks the controllers and gateways, and waits a while for them. The questions outlast the
// wait, so that a slow answer serves the next caller. It releases c.mu meanwhile.
func (c *Collector) await(ctx context.Context) {
	wait := moment
	if c.answered == nil {
		if time.Since(c.told.at) > current && c.host.Controllers.Reachable() && time.Since(c.made) > current {
			wait = directory.OptionalWait
		}
		c.ask(ctx)
	}
	answered := c.answered
	c.mu.Unlock()
	defer c.mu.Lock()
	retry.PauseOrWake(ctx, wait, answered)
}

func (c *Collector) ask(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*directory.RequiredWait)
	before, answered := c.told, make(chan struct{})
	c.answered, c.cancel = answered, cancel
	c.asking.Go(func() {
		defer close(answered)
		defer cancel()
		var looking sync.WaitGroup
		looking.Go(func() { c.host.Peers.LookFirst(ctx) })
		after := c.askController(ctx, before)
		c.mu.Lock()
		c.told = after
		c.mu.Unlock()
		looking.Wait()
		c.mu.Lock()
		c.answered = nil
		c.mu.Unlock()
	})
}

func (c *Collector) askController(ctx context.Context, before told) told {
	finder := c.host.Devices.Finder(ctx)
	finder.OptionalWait = directory.RequiredWait
	summaries, err := finder.Summaries(ctx)
	switch {
	case err != nil:
		return told{}
	case summaries == nil: // the caller may read no inventory
		return told{at: time.Now(), summaries: &search.Summaries{}}
	}
	out := told{at: time.Now(), summaries: summaries}
	if !slices.ContainsFunc(summaries.Sources, func(s *fleetv1.DeviceRecord) bool { return s.GetAgentless().GetKind() != "mqtt" }) {
		return out // a broker has only sensors
	}
	sameSources := before.summaries != nil && slices.EqualFunc(before.summaries.Sources, summaries.Sources, func(a, b *fleetv1.DeviceRecord) bool {
		return a.GetId() == b.GetId() && a.GetCustomer() == b.GetCustomer()
	})
	if age := time.Since(before.manyAt); sameSources && (before.revision == summaries.ManyRevision && age < current || len(before.many) > 0 && age < manyPause) {
		out.many = before.many
		out.revision = before.revision
		out.manyAt = before.manyAt
		return out
	}
	found, err := c.host.Devices.SearchAll(ctx, &fleetv1.SearchRequest{OnlyMany: true, Query: `device.class != "sensor"`})
	if err != nil || found.GetNoAgentless() != "" {
		return told{}
	}
	out.many = found.GetHits()
	out.revision = summaries.ManyRevision
	out.manyAt = time.Now()
	return out
}

// keep takes over those of facts whose rows this machine's technician may read, and brings the
// file in line. The caller holds c.mu.
func (c *Collector) keep(facts []*registerv1.Facts) {
	m := &c.host.Machine
	var readable policy.Owners
	t, ok := m.Trust().TechnicianOfNode(m.ID)
	if ok {
		readable = m.View.RegisterRights(t).Read
	}
	c.facts = slices.DeleteFunc(slices.Clone(facts), func(f *registerv1.Facts) bool { return !readable.Has(f.GetCustomer()) })
	if err := c.file.save(c.facts, t.NotAfter.IsZero()); err != nil {
		m.Log.Warn("the facts of the register were not saved", "error", err)
	}
}
