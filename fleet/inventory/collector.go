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

// Collector keeps one machine's inventory current.
type Collector struct {
	cfg      Config
	log      *slog.Logger
	machine  machine
	platform platform
	store    store
	gauges   atomic.Pointer[[]gauge]

	// sharing admits one Share at a time, and guards shared and the store of a
	// private machine.
	sharing chan struct{}
	shared  *fleetv1.Inventory

	// The rest belongs to Run.
	sources []*source
	// patience is how long a round waits for a source before it goes on.
	patience time.Duration
	state    state
	// events and packages wait for the outbox.
	events   []*fleetv1.Event
	packages *fleetv1.PackageList
	// packagesQueued tells that a list has been queued since the start.
	packagesQueued bool
	// changed tells that the inventory differs from the one put last, urgent that
	// the difference should not wait, unsaved that state is newer than its file.
	changed, urgent, unsaved bool
	// repaid is when the inventories put so far fit into bytesPerMinute.
	repaid  time.Time
	failing bool
}

// Config is what a Collector needs.
type Config struct {
	// Dir is the collector's own folder. It is made when needed.
	Dir    string
	Outbox fleet.Outbox
	// Version is warren's.
	Version string
	// Log may be nil.
	Log *slog.Logger
	// Certificates are files whose expiry is watched, Backups files or folders whose
	// age is. Both may be patterns of filepath.Match.
	Certificates, Backups []string
	// WithHostFiles calls a function outside the service's view of the files. Nil calls it in place.
	WithHostFiles func(func() error) error
	// OwnCertificate is a file of the node whose expiry is watched as long as it exists.
	OwnCertificate string
	// SessionChanges gets a value when somebody logs in or out. It may be nil.
	SessionChanges <-chan struct{}
	// Incidents is sent a value, without waiting, when Samples has one that should alert soon.
	// It may be nil.
	Incidents chan<- struct{}

	// Private tells that the machine is its owner's (BYOD).
	Private bool
	// Sharing gives that owner's answer, on any goroutine. Nil is not asked.
	Sharing func() fleetv1.Sharing
	// OwnerUID is that owner's local user; 0 where unknown.
	OwnerUID int
}

const (
	// interval is how often the sources' files are checked for changes.
	interval = 20 * time.Second
	// Inventories take bytesPerMinute in the long run. Minor changes such as logins
	// may be minorBurst bytes ahead of that, those with an event urgentBurst.
	bytesPerMinute = 400
	minorBurst     = 32 << 10
	urgentBurst    = 512 << 10
	// maxEvents bounds those that wait for the outbox.
	maxEvents = 20_000
)

// New loads what the last run left in cfg.Dir, and starts nothing.
func New(cfg Config) *Collector {
	return newCollector(cfg, machine{root: "/", pid: os.Getpid(), command: command})
}

func newCollector(cfg Config, m machine) *Collector {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	c := &Collector{
		cfg: cfg, log: cfg.Log.With("part", "inventory"), machine: m, platform: m.platform(), store: store{dir: cfg.Dir, unwritten: map[string][]byte{}},
		sharing: make(chan struct{}, 1), patience: time.Second,
	}
	if !cfg.Private {
		c.sources = m.sources(cfg)
		c.state = decodeState(c.store.get(stateFile))
		c.updateGauges(time.Now())
	}
	return c
}

// Run reads and reports until ctx ends. It leaves a goroutine behind only if that
// is stuck in the kernel, as on a dead network mount.
func (c *Collector) Run(ctx context.Context) error {
	if c.cfg.Private {
		c.runPrivate(ctx)
		return nil
	}
	defer c.awaitSources()
	// Machines that start together do not run their costly programs together.
	settled := time.Now().Add(interval + rand.N(interval))
	for {
		now := time.Now()
		c.round(ctx, now, !now.Before(settled))
		pause := interval
		if now.Before(settled) {
			pause = min(pause, time.Until(settled))
		}
		if slices.ContainsFunc(c.sources, func(s *source) bool { return s.result != nil && now.Sub(s.began) < interval }) {
			pause = time.Second
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		case <-c.cfg.SessionChanges:
			for _, s := range c.sources {
				if s.section == "logins" || s.section == "login_history" {
					s.stamp++ // as if a file of its had changed
				}
			}
		}
	}
}

func (c *Collector) awaitSources() {
	limit := time.After(2 * time.Second)
	for _, s := range c.sources {
		if s.result == nil {
			continue
		}
		select {
		case <-s.result:
			s.result = nil
			s.began = time.Time{}
		case <-limit:
			return
		}
	}
}

// round reads the sources that are due, the costly ones only if asked to, and
// reports what is new.
func (c *Collector) round(ctx context.Context, now time.Time, costly bool) {
	read := false
	for _, s := range c.sources {
		if s.costly && !costly {
			continue
		}
		r, ok := s.poll(ctx, c.machine, c.requestFor(s, now), c.patience)
		if ctx.Err() != nil {
			return
		}
		if ok {
			c.take(s, r, now)
			read = true
		}
	}
	if read {
		c.updateGauges(now)
		c.announceIncidents()
	}
	err := c.report(now)
	if err != nil && !c.failing {
		c.log.Warn("the inventory was not stored; it is kept in memory", "err", err)
	}
	c.failing = err != nil
}

func (c *Collector) requestFor(s *source, now time.Time) request {
	return request{
		now: now, last: c.state.Readings[s.section], logins: c.state.Logins,
		accounts: c.state.Facts["account"], admins: c.state.Facts["admin"], keys: c.state.Facts[keyNoun],
	}
}

// take makes a source's result the current one.
func (c *Collector) take(s *source, r result, now time.Time) {
	unread := unreadSection(s.section, r.err)
	s.absent = errors.Is(r.err, fs.ErrNotExist)
	if !proto.Equal(unread, s.unread) {
		s.unread = unread
		c.changed = true
		c.urgent = true
	}
	if unread.GetCause() != failed {
		s.failures = 0
	} else if s.failures++; r.Part.Inventory == nil && s.failures <= tolerated {
		return // a passing failure must not end an alert
	}
	if !proto.Equal(r.Part.Inventory, c.state.Readings[s.section].Part.Inventory) {
		c.changed = true
		c.urgent = c.urgent || !s.minor
	}
	var events []*fleetv1.Event
	if r.packages != nil {
		events = c.takePackages(r.packages)
	}
	if r.logins != nil {
		events = c.takeLogins(r.logins, now)
	}
	if r.behind || r.logins != nil && r.logins.IsWaiting() {
		s.began = time.Time{}
	}
	for _, f := range r.facts {
		_, known := c.state.Facts[f.noun]
		c.unsaved = c.unsaved || !known
		events = append(events, c.state.observe(f, now)...)
	}
	if len(events) > 0 {
		c.events = append(c.events, events...)
		c.events = c.events[max(0, len(c.events)-maxEvents):]
		c.urgent = c.changed
		c.unsaved = true
	}
	if r.err != nil && r.Seen == nil && r.Kept == nil {
		last := c.state.Readings[s.section]
		r.Seen, r.Kept = last.Seen, last.Kept // or ages would start afresh
	}
	r.facts = nil
	r.packages = nil
	r.logins = nil
	c.state.Readings[s.section] = r.reading
}

// takePackages compares a list with the last one, which is too large to keep in
// memory between changes.
func (c *Collector) takePackages(list *fleetv1.PackageList) (events []*fleetv1.Event) {
	var last fleetv1.PackageList
	if c.store.message(packagesFile, &last) {
		events = compare("package", versions(&last), versions(list))
		if c.packagesQueued && proto.Equal(&last, list) {
			return nil
		}
	}
	c.store.setMessage(packagesFile, list)
	c.packages = list
	c.packagesQueued = true
	return events
}

// report puts what is new into the outbox, and only then saves what it was
// compared with.
func (c *Collector) report(now time.Time) error {
	burst := minorBurst
	if c.urgent {
		burst = urgentBurst
	}
	if c.repaid.Before(now) {
		c.repaid = now
	}
	if c.changed && c.repaid.Sub(now) <= timeToSend(burst) {
		inv := c.inventory()
		if err := c.put(fleet.Inventory, inv); err != nil {
			return err
		}
		c.repaid = c.repaid.Add(timeToSend(proto.Size(inv)))
		c.changed = false
		c.urgent = false
		c.unsaved = true
	}
	for ; len(c.events) > 0; c.events = c.events[1:] {
		if err := c.put(fleet.Events, c.events[0]); err != nil {
			return err
		}
	}
	if c.packages != nil {
		if err := c.put(fleet.Packages, c.packages); err != nil {
			return err
		}
	}
	c.events = nil
	c.packages = nil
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

func timeToSend(bytes int) time.Duration { return time.Duration(bytes) * time.Minute / bytesPerMinute }

func (c *Collector) put(lane fleet.Lane, m proto.Message) error {
	data, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	return c.cfg.Outbox.Put(lane, data)
}

// inventory puts the readings together.
func (c *Collector) inventory() *fleetv1.Inventory {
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
