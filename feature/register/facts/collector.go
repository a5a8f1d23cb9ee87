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
	// reuseTime is how long Readable returns the same facts without asking again, as long as the
	// trust log and the policy stay the same.
	reuseTime = time.Second / 2
	// briefWait is how long Readable usually waits for controllers and gateways.
	briefWait = time.Second / 4
	// answerLifetime is how long the device states in a controller's answer count as current.
	answerLifetime = time.Minute
	// minSetSearchInterval is the shortest time between two searches for the devices in device
	// sets, such as the virtual machines of a cloud account.
	minSetSearchInterval = 5 * time.Second
)

// Collector gathers facts on a technician's machine.
type Collector struct {
	host     host.Host
	requests sync.WaitGroup

	// mu guards the following fields.
	mu sync.Mutex
	// facts were last composed at composedAt, under the trust log and the policy below.
	facts      []*registerv1.Facts
	composedAt time.Time
	log        *trust.Log
	policy     *policy.Policy
	// contactsUpdatedAt is when the devices' times of last contact were last advanced.
	contactsUpdatedAt time.Time
	answer            controllerAnswer
	// requestsDone is closed when the background requests have ended, and is nil while none are
	// running. cancelRequests aborts them.
	requestsDone   chan struct{}
	cancelRequests context.CancelFunc
	cache          cacheFile
}

// controllerAnswer is the latest answer from a controller. The zero value means that no controller
// has answered.
type controllerAnswer struct {
	receivedAt time.Time
	summaries  *search.Summaries
	// setDevices are the devices in device sets, except sensors. They were fetched at setDevicesAt,
	// when the device sets had the revision setRevision.
	setDevices   []*fleetv1.SearchHit
	setRevision  uint64
	setDevicesAt time.Time
}

// Feature returns the feature that opens the Collector. The feature also removes facts from the
// cache file once this machine's technician may no longer read them.
func (c *Collector) Feature() host.Feature {
	return host.Feature{
		Open: func(h host.Host) {
			c.host = h
			c.cache = openCacheFile(h.Machine.Files.Dir().Path("register", "facts"))
			c.facts = c.cache.facts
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
		c.storeReadable(c.facts)
		c.mu.Unlock()

		if !retry.Pause(ctx, reuseTime) {
			break
		}
		if !retry.PauseOrWake(ctx, answerLifetime, changed) {
			break
		}
	}

	c.mu.Lock()
	if c.cancelRequests != nil {
		c.cancelRequests()
	}
	c.mu.Unlock()
	c.requests.Wait()
	return nil
}

// Readable returns the facts that the local caller in ctx may read. The result is shared, and must
// not be changed.
func (c *Collector) Readable(ctx context.Context) []*registerv1.Facts {
	c.mu.Lock()
	defer c.mu.Unlock()

	view := c.host.Machine.View.Now()
	if c.log == view.Log && c.policy == view.Policy && time.Since(c.composedAt) < reuseTime {
		return c.facts
	}

	c.askAndWait(ctx)
	c.storeReadable(c.composeFacts())
	c.composedAt = time.Now()
	c.log = view.Log
	c.policy = view.Policy
	return c.facts
}

// askAndWait starts requests to the controllers and gateways, unless requests are running already,
// and waits a limited time for the answers. The requests continue after the wait, so that a slow
// answer serves the next caller. The caller must hold c.mu, which is released during the wait.
func (c *Collector) askAndWait(ctx context.Context) {
	wait := briefWait
	if c.requestsDone == nil {
		// If the last answer and the facts are both old, a controller's answer is worth a longer
		// wait.
		if time.Since(c.answer.receivedAt) > answerLifetime && c.host.Controllers.Reachable() && time.Since(c.composedAt) > answerLifetime {
			wait = directory.OptionalWait
		}
		c.startRequests(ctx)
	}

	done := c.requestsDone
	c.mu.Unlock()
	defer c.mu.Lock()
	retry.PauseOrWake(ctx, wait, done)
}

// startRequests asks a controller and the gateways in the background. The caller holds c.mu.
func (c *Collector) startRequests(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*directory.RequiredWait)
	previous := c.answer
	done := make(chan struct{})
	c.requestsDone = done
	c.cancelRequests = cancel

	c.requests.Go(func() {
		defer close(done)
		defer cancel()
		var askingPeers sync.WaitGroup
		askingPeers.Go(func() { c.host.Peers.LookFirst(ctx) })

		answer := c.askController(ctx, previous)
		c.mu.Lock()
		c.answer = answer
		c.mu.Unlock()

		askingPeers.Wait()
		c.mu.Lock()
		c.requestsDone = nil
		c.mu.Unlock()
	})
}

// askController fetches the summaries of all devices. It reuses the previous answer's setDevices
// while they are recent enough. It returns the zero value if no controller answers.
func (c *Collector) askController(ctx context.Context, previous controllerAnswer) controllerAnswer {
	finder := c.host.Devices.Finder(ctx)
	finder.OptionalWait = directory.RequiredWait
	summaries, err := finder.Summaries(ctx)
	switch {
	case err != nil:
		return controllerAnswer{}
	case summaries == nil: // the caller may read no inventory
		return controllerAnswer{receivedAt: time.Now(), summaries: &search.Summaries{}}
	}

	answer := controllerAnswer{receivedAt: time.Now(), summaries: summaries}
	if !slices.ContainsFunc(summaries.Sources, func(s *fleetv1.DeviceRecord) bool { return s.GetAgentless().GetKind() != "mqtt" }) {
		return answer // MQTT brokers have only sensors, which are not components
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

	// OnlyMany limits the search to the devices in device sets. NoAgentless holds the reason if
	// those devices are missing from the answer.
	found, err := c.host.Devices.SearchAll(ctx, &fleetv1.SearchRequest{OnlyMany: true, Query: `device.class != "sensor"`})
	if err != nil || found.GetNoAgentless() != "" {
		return controllerAnswer{}
	}
	answer.setDevices = found.GetHits()
	answer.setRevision = summaries.DeviceSetRevision
	answer.setDevicesAt = time.Now()
	return answer
}

// storeReadable sets c.facts to the facts of the customers whose rows this machine's technician may
// read, and saves them to the cache file. The caller holds c.mu.
func (c *Collector) storeReadable(facts []*registerv1.Facts) {
	machine := &c.host.Machine
	var readableCustomers policy.Owners
	technician, ok := machine.Trust().TechnicianOfNode(machine.ID)
	if ok {
		readableCustomers = machine.View.RegisterRights(technician).Read
	}

	c.facts = slices.DeleteFunc(slices.Clone(facts), func(f *registerv1.Facts) bool { return !readableCustomers.Has(f.GetCustomer()) })
	// A zero NotAfter means that the technician's access has no end date. Only then may the facts
	// be kept on disk.
	if err := c.cache.save(c.facts, technician.NotAfter.IsZero()); err != nil {
		machine.Log.Warn("the facts of the register were not saved", "error", err)
	}
}
