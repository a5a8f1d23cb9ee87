package inventory

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// Collector keeps one machine's inventory up to date, and reports it through the outbox. It works
// in rounds. Each round reads the sources that are due, turns the differences from their last
// readings into events, reports what has changed, and saves the state.
type Collector struct {
	cfg      Config
	log      *slog.Logger
	machine  machine
	platform platform
	store    store
	gauges   atomic.Pointer[[]gauge]

	// shareLock lets one call of Share run at a time. It guards lastShared and, on a private
	// machine, the store.
	shareLock  chan struct{}
	lastShared *fleetv1.Inventory

	// The following fields belong to Run's goroutine.
	sources []*source
	// sourceWait is how long a round waits for one source before it moves on.
	sourceWait time.Duration
	state      state
	// unsentEvents and unsentPackages have yet to be put into the outbox.
	unsentEvents   []*fleetv1.Event
	unsentPackages *fleetv1.PackageList
	// packagesQueued is true once a package list has been queued since the node started.
	packagesQueued bool
	// changed is true if the inventory differs from the last one sent, and urgent if that
	// difference should not wait. unsaved is true if state is newer than its file.
	changed, urgent, unsaved bool
	// budgetUsedUntil is the time up to which the inventories sent so far have used the budget of
	// bytesPerMinute.
	budgetUsedUntil time.Time
	// reportFailing is true if the last report failed, so that the warning is logged only once.
	reportFailing bool
}

// Config configures a Collector.
type Config struct {
	// Dir is the collector's own folder. It is created when needed.
	Dir    string
	Outbox fleet.Outbox
	// Version is the version of warren.
	Version string
	// Log may be nil.
	Log *slog.Logger
	// Certificates lists files whose expiry is watched. Backups lists files or folders whose age is
	// watched. Both may hold patterns of filepath.Match.
	Certificates, Backups []string
	// WithHostFiles calls a function with the host's view of the file system, parts of which are
	// hidden from the service. If it is nil, the service's own view is used.
	WithHostFiles func(func() error) error
	// OwnCertificate is the node's own certificate file. Its expiry is watched as long as it
	// exists.
	OwnCertificate string
	// SessionChanges delivers a value when a user logs in or out. It may be nil.
	SessionChanges <-chan struct{}
	// Incidents is signalled, without blocking, when Samples has a new incident that should raise
	// an alert soon. It may be nil.
	Incidents chan<- struct{}

	// Private is true if the machine belongs to its user (BYOD).
	Private bool
	// Sharing returns whether the owner of a private machine has agreed to share its inventory. It
	// may be called on any goroutine. If it is nil, the owner counts as not yet asked.
	Sharing func() fleetv1.Sharing
	// OwnerUID is the owner's local user ID, or 0 if unknown.
	OwnerUID int
}

const (
	// checkInterval is how often the sources' files are checked for changes.
	checkInterval = 20 * time.Second
	// Inventories may use bytesPerMinute on average. A minor change, such as a login, is sent while
	// the budget is overdrawn by at most minorBurst bytes. For an urgent change, such as one with
	// an event, the limit is urgentBurst.
	bytesPerMinute = 400
	minorBurst     = 32 << 10
	urgentBurst    = 512 << 10
	// maxEvents bounds the events that wait for the outbox.
	maxEvents = 20_000
)

// New returns a collector with the state that the last run saved in cfg.Dir. It starts nothing.
func New(cfg Config) *Collector {
	return newCollector(cfg, machine{root: "/", pid: os.Getpid(), command: newCommand})
}

func newCollector(cfg Config, m machine) *Collector {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	c := &Collector{
		cfg: cfg, log: cfg.Log.With("part", "inventory"), machine: m, platform: m.detectPlatform(), store: store{dir: cfg.Dir, unwritten: map[string][]byte{}},
		shareLock: make(chan struct{}, 1), sourceWait: time.Second,
	}

	if !cfg.Private {
		c.sources = m.newSources(cfg)
		c.state = decodeState(c.store.get(stateFile))
		c.updateGauges(time.Now())
	}
	return c
}

// Run reads the sources and reports changes until ctx ends. It leaves a goroutine behind only if
// that goroutine is stuck in the kernel, as on a dead network mount.
func (c *Collector) Run(ctx context.Context) error {
	if c.cfg.Private {
		c.runPrivate(ctx)
		return nil
	}

	defer c.awaitSources()
	// Costly sources wait for a random time, so that machines which start together do not run their
	// costly programs together.
	costlyAllowedAt := time.Now().Add(checkInterval + rand.N(checkInterval))
	for {
		now := time.Now()
		c.runRound(ctx, now, !now.Before(costlyAllowedAt))

		pause := checkInterval
		if now.Before(costlyAllowedAt) {
			pause = min(pause, time.Until(costlyAllowedAt))
		}
		// Look again soon for the result of a reading that has just begun.
		if slices.ContainsFunc(c.sources, func(s *source) bool { return s.inFlight != nil && now.Sub(s.lastStarted) < checkInterval }) {
			pause = time.Second
		}

		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		case <-c.cfg.SessionChanges:
			for _, s := range c.sources {
				if s.section == "logins" || s.section == "login_history" {
					s.watchStamp++ // as if one of its files had changed
				}
			}
		}
	}
}

// awaitSources waits up to two seconds for the readings that are still running, and discards their
// results.
func (c *Collector) awaitSources() {
	timeout := time.After(2 * time.Second)
	for _, s := range c.sources {
		if s.inFlight == nil {
			continue
		}
		select {
		case <-s.inFlight:
			s.inFlight = nil
			s.lastStarted = time.Time{}
		case <-timeout:
			return
		}
	}
}

// runRound reads the sources that are due, and reports the changes.
func (c *Collector) runRound(ctx context.Context, now time.Time, includeCostly bool) {
	hasResults := false
	for _, s := range c.sources {
		if s.costly && !includeCostly {
			continue
		}
		r, ok := s.poll(ctx, c.machine, c.requestFor(s, now), c.sourceWait)
		if ctx.Err() != nil {
			return
		}
		if ok {
			c.applyResult(s, r, now)
			hasResults = true
		}
	}

	if hasResults {
		c.updateGauges(now)
		c.announceIncidents()
	}

	err := c.reportAndSave(now)
	if err != nil && !c.reportFailing {
		c.log.Warn("the inventory was not stored; it is kept in memory", "err", err)
	}
	c.reportFailing = err != nil
}

func (c *Collector) requestFor(s *source, now time.Time) readRequest {
	return readRequest{
		now: now, last: c.state.Readings[s.section], loginHistory: c.state.Logins,
		accounts: c.state.Facts["account"], admins: c.state.Facts["admin"], sshKeys: c.state.Facts[sshKeyCategory],
	}
}

// applyResult makes result the current reading of its source, and queues the events that follow
// from it.
func (c *Collector) applyResult(s *source, result readResult, now time.Time) {
	// Record why the section could not be read, if it could not.
	unread := unreadSection(s.section, result.err)
	s.fileMissing = errors.Is(result.err, fs.ErrNotExist)
	if !proto.Equal(unread, s.unread) {
		s.unread = unread
		c.changed = true
		c.urgent = true
	}

	// Count the failures in a row. Other causes, such as denied access, do not count as failures.
	if unread.GetCause() != causeFailed {
		s.failures = 0
	} else if s.failures++; result.Part.Inventory == nil && s.failures <= toleratedFailures {
		return // keep the last reading, because a brief failure must not end an alert
	}

	if !proto.Equal(result.Part.Inventory, c.state.Readings[s.section].Part.Inventory) {
		c.changed = true
		c.urgent = c.urgent || !s.minor
	}

	// Collect the events from the package list, the logins and the facts.
	var events []*fleetv1.Event
	if result.packages != nil {
		events = c.applyPackageList(result.packages)
	}
	if result.loginReview != nil {
		events = c.applyLoginReview(result.loginReview, now)
	}
	if result.hasBacklog || result.loginReview != nil && result.loginReview.IsWaiting() {
		// Make the source due again in the next round.
		s.lastStarted = time.Time{}
	}
	for _, f := range result.facts {
		// The first facts of a category cause no events, but must be saved all the same.
		_, known := c.state.Facts[f.category]
		c.unsaved = c.unsaved || !known
		events = append(events, c.state.updateFacts(f, now)...)
	}

	if len(events) > 0 {
		c.unsentEvents = append(c.unsentEvents, events...)
		c.unsentEvents = c.unsentEvents[max(0, len(c.unsentEvents)-maxEvents):]
		// An event makes a changed inventory urgent, but does not cause an unchanged one to be
		// sent.
		c.urgent = c.changed
		c.unsaved = true
	}

	// A failed reading inherits the source's saved values. Otherwise the ages that they record
	// would start again from zero.
	if result.err != nil && result.SavedTimes == nil && result.SavedValues == nil {
		last := c.state.Readings[s.section]
		result.SavedTimes, result.SavedValues = last.SavedTimes, last.SavedValues
	}

	// These fields have been consumed above, and need not stay in memory.
	result.facts = nil
	result.packages = nil
	result.loginReview = nil
	c.state.Readings[s.section] = result.reading
}

// applyPackageList stores and queues a package list, and returns the events for its differences
// from the previous list. That list is loaded from the store, because it is too large to keep in
// memory. An unchanged list is queued only once after each start.
func (c *Collector) applyPackageList(list *fleetv1.PackageList) (events []*fleetv1.Event) {
	var last fleetv1.PackageList
	if c.store.getMessage(packagesFile, &last) {
		events = diffFacts("package", versionsByName(&last), versionsByName(list))
		if c.packagesQueued && proto.Equal(&last, list) {
			return nil
		}
	}

	c.store.setMessage(packagesFile, list)
	c.unsentPackages = list
	c.packagesQueued = true
	return events
}

// reportAndSave puts the changes into the outbox, and then saves the state. In this order, a crash
// between the two steps repeats an event instead of losing it. A changed inventory waits while the
// bandwidth budget is overdrawn.
func (c *Collector) reportAndSave(now time.Time) error {
	burst := minorBurst
	if c.urgent {
		burst = urgentBurst
	}
	if c.budgetUsedUntil.Before(now) {
		c.budgetUsedUntil = now
	}

	if c.changed && c.budgetUsedUntil.Sub(now) <= timeToSend(burst) {
		inv := c.buildInventory()
		if err := c.putInOutbox(fleet.Inventory, inv); err != nil {
			return err
		}
		c.budgetUsedUntil = c.budgetUsedUntil.Add(timeToSend(proto.Size(inv)))
		c.changed = false
		c.urgent = false
		c.unsaved = true
	}

	for ; len(c.unsentEvents) > 0; c.unsentEvents = c.unsentEvents[1:] {
		if err := c.putInOutbox(fleet.Events, c.unsentEvents[0]); err != nil {
			return err
		}
	}
	if c.unsentPackages != nil {
		if err := c.putInOutbox(fleet.Packages, c.unsentPackages); err != nil {
			return err
		}
	}
	c.unsentEvents = nil
	c.unsentPackages = nil

	if c.unsaved {
		data, err := json.Marshal(c.state)
		if err != nil {
			return err
		}
		c.store.set(stateFile, data)
		c.unsaved = false
	}
	return c.store.flush()
}

// timeToSend returns how much time of the bandwidth budget a number of bytes uses.
func timeToSend(bytes int) time.Duration { return time.Duration(bytes) * time.Minute / bytesPerMinute }

func (c *Collector) putInOutbox(lane fleet.Lane, m proto.Message) error {
	data, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	return c.cfg.Outbox.Put(lane, data)
}

// buildInventory merges the current readings of all sources.
func (c *Collector) buildInventory() *fleetv1.Inventory {
	inv := &fleetv1.Inventory{}
	for _, s := range c.sources {
		if s.unread != nil {
			inv.Unread = append(inv.Unread, s.unread)
		}
		switch part := c.state.Readings[s.section].Part.Inventory; {
		case part == nil:
		case s.merge != nil:
			s.merge(inv, part)
		default:
			proto.Merge(inv, part)
		}
	}
	return inv
}
