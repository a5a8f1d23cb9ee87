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
	// reuseFor is how long Readable returns the same facts without asking again, while the trust
	// log and the policy stay the same.
	reuseFor = time.Second / 2
	// briefWait is how long Readable usually waits for controllers and gateways.
	briefWait = time.Second / 4
	// answerLifetime is how long the states in a controller's answer are believed.
	answerLifetime = time.Minute
	// minSetSearchInterval is the least time between two searches for the devices of device sets.
	minSetSearchInterval = 5 * time.Second
)

// Collector gathers facts on a technician's machine.
type Collector struct {
	host     host.Host
	requests sync.WaitGroup

	mu sync.Mutex
	// facts were composed at madeAt, under this trust log and this policy.
	facts  []*registerv1.Facts
	madeAt time.Time
	log    *trust.Log
	policy *policy.Policy
	// contactsAt is when the devices' last contacts were last brought up to date.
	contactsAt time.Time
	answer     controllerAnswer
	// answered is closed when the requests under way have ended, and cancel ends them. answered is
	// nil while there are none.
	answered chan struct{}
	cancel   context.CancelFunc
	file     file
}

// controllerAnswer is what a controller has last answered. The zero value says that none has
// answered.
type controllerAnswer struct {
	at        time.Time
	summaries *search.Summaries
	// setDevices are the devices of device sets, apart from sensors, as they were at setRevision
	// and setDevicesAt.
	setDevices   []*fleetv1.SearchHit
	setRevision  uint64
	setDevicesAt time.Time
}

// Feature returns the feature that opens the Collector, and keeps its file within the rights of
// this machine's technician.
func (c *Collector) Feature() host.Feature {
	return host.Feature{
		Open: func(h host.Host) {
			c.host = h
			c.file = openFile(h.Machine.Files.Dir().Path("register", "facts"))
			c.facts = c.file.facts
		},
		Parts: func() ([]host.Part, error) {
			return []host.Part{{Name: "register facts", Run: c.run, Optional: true}}, nil
		},
	}
}

// run drops the facts that the technician may no longer read, whenever the trust log or the policy
// may have changed.
func (c *Collector) run(ctx context.Context) error {
	for {
		changed := c.host.Machine.View.Watch()
		c.mu.Lock()
		c.keepReadable(c.facts)
		c.mu.Unlock()
		if !retry.Pause(ctx, reuseFor) {
			break
		}
		if !retry.PauseOrWake(ctx, answerLifetime, changed) {
			break
		}
	}
	c.mu.Lock()
	if c.cancel != nil {
		c.cancel()
	}
	c.mu.Unlock()
	c.requests.Wait()
	return nil
}

// Readable returns the facts that the local caller of ctx may read. The caller must not change
// them.
func (c *Collector) Readable(ctx context.Context) []*registerv1.Facts {
	c.mu.Lock()
	defer c.mu.Unlock()
	view := c.host.Machine.View.Now()
	if c.log == view.Log && c.policy == view.Policy && time.Since(c.madeAt) < reuseFor {
		return c.facts
	}
	c.askAndWait(ctx)
	c.keepReadable(c.compose())
	c.madeAt = time.Now()
	c.log = view.Log
	c.policy = view.Policy
	return c.facts
}

// askAndWait asks the controllers and gateways, unless a request is under way, and waits a while
// for them. The requests outlast the wait, so that a slow answer serves the next caller. The caller
// holds c.mu, which is released during the wait.
func (c *Collector) askAndWait(ctx context.Context) {
	wait := briefWait
	if c.answered == nil {
		// If all that is known is old, a controller's answer is worth a longer wait.
		if time.Since(c.answer.at) > answerLifetime && c.host.Controllers.Reachable() && time.Since(c.madeAt) > answerLifetime {
			wait = directory.OptionalWait
		}
		c.startRequests(ctx)
	}
	answered := c.answered
	c.mu.Unlock()
	defer c.mu.Lock()
	retry.PauseOrWake(ctx, wait, answered)
}

// startRequests asks a controller and the gateways in the background. The caller holds c.mu.
func (c *Collector) startRequests(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*directory.RequiredWait)
	previous := c.answer
	answered := make(chan struct{})
	c.answered = answered
	c.cancel = cancel
	c.requests.Go(func() {
		defer close(answered)
		defer cancel()
		var askingPeers sync.WaitGroup
		askingPeers.Go(func() { c.host.Peers.LookFirst(ctx) })
		answer := c.askController(ctx, previous)
		c.mu.Lock()
		c.answer = answer
		c.mu.Unlock()
		askingPeers.Wait()
		c.mu.Lock()
		c.answered = nil
		c.mu.Unlock()
	})
}

// askController fetches the summaries of all devices. It takes the devices of device sets from the
// previous answer while those are recent enough. It returns the zero value if no controller
// answers.
func (c *Collector) askController(ctx context.Context, previous controllerAnswer) controllerAnswer {
	finder := c.host.Devices.Finder(ctx)
	finder.OptionalWait = directory.RequiredWait
	summaries, err := finder.Summaries(ctx)
	switch {
	case err != nil:
		return controllerAnswer{}
	case summaries == nil: // the caller may read no inventory
		return controllerAnswer{at: time.Now(), summaries: &search.Summaries{}}
	}
	answer := controllerAnswer{at: time.Now(), summaries: summaries}
	if !slices.ContainsFunc(summaries.Sources, func(s *fleetv1.DeviceRecord) bool { return s.GetAgentless().GetKind() != "mqtt" }) {
		return answer // a broker has only sensors
	}
	sameSources := previous.summaries != nil && slices.EqualFunc(previous.summaries.Sources, summaries.Sources, func(a, b *fleetv1.DeviceRecord) bool {
		return a.GetId() == b.GetId() && a.GetCustomer() == b.GetCustomer()
	})
	age := time.Since(previous.setDevicesAt)
	unchanged := previous.setRevision == summaries.DeviceSetRevision && age < answerLifetime
	searchedJustNow := len(previous.setDevices) > 0 && age < minSetSearchInterval
	if sameSources && (unchanged || searchedJustNow) {
		answer.setDevices = previous.setDevices
		answer.setRevision = previous.setRevision
		answer.setDevicesAt = previous.setDevicesAt
		return answer
	}
	found, err := c.host.Devices.SearchAll(ctx, &fleetv1.SearchRequest{OnlyMany: true, Query: `device.class != "sensor"`})
	if err != nil || found.GetNoAgentless() != "" {
		return controllerAnswer{}
	}
	answer.setDevices = found.GetHits()
	answer.setRevision = summaries.DeviceSetRevision
	answer.setDevicesAt = time.Now()
	return answer
}

// keepReadable sets c.facts to the facts of the customers whose rows this machine's technician may
// read, and saves them to the file. The caller holds c.mu.
func (c *Collector) keepReadable(facts []*registerv1.Facts) {
	machine := &c.host.Machine
	var readable policy.Owners
	technician, ok := machine.Trust().TechnicianOfNode(machine.ID)
	if ok {
		readable = machine.View.RegisterRights(technician).Read
	}
	c.facts = slices.DeleteFunc(slices.Clone(facts), func(f *registerv1.Facts) bool { return !readable.Has(f.GetCustomer()) })
	if err := c.file.save(c.facts, technician.NotAfter.IsZero()); err != nil {
		machine.Log.Warn("the facts of the register were not saved", "error", err)
	}
}
