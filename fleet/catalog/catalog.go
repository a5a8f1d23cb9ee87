package catalog

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/search"
	"warren/fleet/support"
	"warren/fleet/vulnerability"
	"warren/internal/steady"
)

const (
	fillEvery = 10 * time.Second
	saveEvery = 5 * time.Minute
	// seenStep is how far "last seen" may lag for a machine that is online and silent.
	seenStep = 90 * time.Second
	// sweepEvery is how often a new roster is searched for such machines.
	sweepEvery = 10 * time.Second
	// keepGone is how long the files of a machine outlast its membership. The roster
	// of a controller that is catching up lacks machines too.
	keepGone = 30 * 24 * time.Hour
)

// Config is what a Catalog needs.
type Config struct {
	// Dir is the catalogue's own directory. It is made when there is something to store.
	Dir string
	// Peers reaches other controllers as http://NODEID.
	Peers *http.Client
	Log   *slog.Logger
	// Clock decides when former members are forgotten. It may be nil.
	Clock *steady.Clock
}

// Catalog is one controller's catalogue. It is safe for concurrent use.
type Catalog struct {
	dir   string
	clock *steady.Clock
	peers *http.Client
	log   *slog.Logger
	wake  chan struct{} // the controllers have changed
	scans chan struct{} // a place for each running Match
	// setIndex has the devices of all device sets, for searches. setVersion counts their changes
	// within epoch, which is random.
	setIndex   search.Index
	setVersion atomic.Uint64
	epoch      uint64
	accepted   atomic.Pointer[acceptanceIndex]

	mu       sync.Mutex
	roster   *fleet.Roster
	machines map[string]*machine
	sets     map[setKey]*deviceSet
	version  uint64
	swept    int64 // when all machines of the roster were last looked at
	feeds    *vulnerability.Feeds
	// supportEnds caches feeds.SupportEnds().
	supportEnds support.Table
	// inventories counts those that were stored.
	inventories uint64
	diskErr     error // of the last write, or before any, of reading the directory
}

// machine is what is kept in memory of one machine.
type machine struct {
	// salt is random. Summed over a set of machines it names that set in this run.
	salt uint64
	// files is held while one of its files is read, changed and replaced.
	files sync.Mutex
	// assessed is nil until its vulnerabilities are first needed. recorded belongs to RecordFindings.
	assessed atomic.Pointer[assessed]
	recorded *vulnerability.Assessment

	// Catalog.mu guards the rest. Summary and marks are replaced, never changed.
	summary *fleetv1.DeviceSummary
	marks   map[string]*fleetv1.CatalogMark
	version uint64
	// listed is what the summary's record was made of; nil for a member.
	listed *fleetv1.Machine
}

// New reads what is in cfg.Dir. A damaged file counts as missing; one that cannot be
// read is reported by Err.
func New(cfg Config) *Catalog {
	c := &Catalog{
		dir: cfg.Dir, clock: cfg.Clock, peers: cfg.Peers, log: cfg.Log.With("part", "catalog"),
		wake: make(chan struct{}, 1), scans: make(chan struct{}, 2),
		roster: fleet.NewRoster(nil), machines: map[string]*machine{}, sets: map[setKey]*deviceSet{}, epoch: rand.Uint64(),
		feeds: vulnerability.NewFeeds(nil, nil),
	}
	c.diskErr = c.load()
	return c
}

// Apply replaces the roster. It does no I/O, and one goroutine calls it at a time.
func (c *Catalog) Apply(r *fleet.Roster) {
	c.applyDeviceSets(r.Agentless)
	now := time.Now().UnixMilli()
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(r.GetControllers()) > len(c.roster.GetControllers()) {
		select {
		case c.wake <- struct{}{}:
		default:
		}
	}
	if r.Agentless.Wire() != c.roster.Agentless.Wire() {
		for _, listed := range r.Agentless.Wire().GetDevices() {
			if m := c.ensure(listed.GetId()); m.listed != listed {
				m.listed, c.revise(m).Record = listed, recordOf(listed)
			}
		}
	}
	before := c.roster
	c.roster = r
	if max(now-c.swept, c.swept-now) > sweepEvery.Milliseconds() {
		before = fleet.NewRoster(nil)
		c.swept = now
	}
	for _, listed := range r.Changes(before) {
		if listed == nil {
			continue
		}
		m := c.ensure(listed.GetId())
		if listed.GetPresence() == fleetv1.Presence_PRESENCE_ONLINE && now-m.summary.GetLastSeen() > seenStep.Milliseconds() {
			c.revise(m).LastSeen = now
		}
	}
}

// Run copies from the other controllers and saves readings until ctx ends.
func (c *Catalog) Run(ctx context.Context) error {
	fill := time.NewTicker(fillEvery)
	save := time.NewTicker(saveEvery)
	defer fill.Stop()
	defer save.Stop()
	defer c.saveReadings()
	cursors := map[string]*fleetv1.CatalogCursor{}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.wake:
			c.fill(ctx, cursors)
		case <-fill.C:
			c.fill(ctx, cursors)
		case <-save.C:
			c.forget()
			for _, set := range c.allSets() {
				set.prune(c.clock.Earliest())
			}
			c.saveReadings()
		}
	}
}

// LastSeen is when a controller last heard of a machine; zero if never.
func (c *Catalog) LastSeen(node string) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.machines[node]; m != nil && m.summary.GetLastSeen() != 0 {
		return time.UnixMilli(m.summary.GetLastSeen())
	}
	return time.Time{}
}

// Err is what last went wrong with the disk; nil once a write succeeds.
func (c *Catalog) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.diskErr
}

// ensure returns the machine with a NodeID, new if need be. The caller holds c.mu.
func (c *Catalog) ensure(id string) *machine {
	m := c.machines[id]
	if m == nil {
		c.version++
		m = &machine{salt: rand.Uint64(), summary: &fleetv1.DeviceSummary{Node: id}, version: c.version}
		c.machines[id] = m
	}
	return m
}

// revise gives m a copy of its summary, to be changed before c.mu is released. The copy is shallow,
// so replace a field, and never change its contents.
func (c *Catalog) revise(m *machine) *fleetv1.DeviceSummary {
	c.version++
	m.version = c.version

	revised := &fleetv1.DeviceSummary{}
	m.summary.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		revised.ProtoReflect().Set(field, value)
		return true
	})
	m.summary = revised
	return m.summary
}

// member finds a machine of the roster; both are nil for any other.
func (c *Catalog) member(id string) (*machine, *fleetv1.Machine) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if listed := c.roster.Machine(id); listed != nil {
		return c.machines[id], listed
	}
	return nil, nil
}

// mark is how far a lane of m has come; nil where nothing is held.
func (c *Catalog) mark(m *machine, lane fleet.Lane) *fleetv1.CatalogMark {
	c.mu.Lock()
	defer c.mu.Unlock()
	return m.marks[string(lane)]
}

func (c *Catalog) currentRoster() *fleet.Roster {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.roster
}
