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
	copyInterval = 10 * time.Second
	saveInterval = 5 * time.Minute
	// maxLastSeenLag is how far LastSeen may fall behind for a machine that is online but sends
	// nothing.
	maxLastSeenLag = 90 * time.Second
	// sweepInterval is how often Apply checks all machines for that lag, and not just the changed
	// ones.
	sweepInterval = 10 * time.Second
	// removedRetention is how long the data of a machine is kept after it has left the roster. The
	// data is not deleted at once, because machines are also missing from the roster of a
	// controller that is catching up.
	removedRetention = 30 * 24 * time.Hour
)

// Config is what a Catalog needs.
type Config struct {
	// Dir is the catalogue's own directory. It is created when there is something to store.
	Dir string
	// Peers reaches other controllers as http://NODEID.
	Peers *http.Client
	Log   *slog.Logger
	// Clock decides when former members are forgotten. It may be nil.
	Clock *steady.Clock
}

// Catalog holds one controller's inventories, events and latest readings. It is safe for concurrent
// use.
type Catalog struct {
	dir             string
	clock           *steady.Clock
	peers           *http.Client
	log             *slog.Logger
	controllerAdded chan struct{} // makes Run copy at once
	scanSlots       chan struct{} // limits concurrent scans of inventories
	// setIndex is the search index over the devices of all device sets. setVersion counts the
	// changes to those devices since the catalogue started. epoch is random, and tells this run's
	// versions from those of earlier runs.
	setIndex        search.Index
	setVersion      atomic.Uint64
	epoch           uint64
	acceptanceCache atomic.Pointer[acceptanceIndex]

	// mu guards the following fields.
	mu     sync.Mutex
	roster *fleet.Roster
	// machines is keyed by NodeID or device ID.
	machines map[string]*machine
	sets     map[setKey]*deviceSet
	// version grows with each change of a summary.
	version   uint64
	lastSweep int64 // in Unix milliseconds; see sweepInterval
	feeds     *vulnerability.Feeds
	// supportEnds caches feeds.SupportEnds().
	supportEnds support.Table
	// inventoryVersion counts the inventories that were stored.
	inventoryVersion uint64
	diskErr          error // see Err
}

// machine is the in-memory state of a member, or of a device without an agent that is in no device
// set.
type machine struct {
	// salt is random. The sum of the salts of a set of machines identifies that set until the next
	// restart; see visitChanged.
	salt uint64
	// fileMu is held while one of the machine's files is read, changed and replaced.
	fileMu sync.Mutex
	// assessment is nil until the machine's vulnerabilities are first needed.
	assessment atomic.Pointer[cachedAssessment]
	// recordedAssessment is the last assessment that RecordFindings saved. Nothing else uses it.
	recordedAssessment *vulnerability.Assessment

	// Catalog.mu guards the following fields. summary and marks are replaced, never changed in
	// place.
	summary *fleetv1.DeviceSummary
	// marks maps a lane's name to the position of the last entry that was stored in the lane.
	marks map[string]*fleetv1.CatalogMark
	// version is the value of Catalog.version at the summary's last change.
	version uint64
	// row is the roster row from which the summary's Record was made. It is nil for a member.
	row *fleetv1.Machine
}

// New loads the catalogue from cfg.Dir. A damaged file counts as missing. A file that cannot be
// read is reported by Err.
func New(cfg Config) *Catalog {
	c := &Catalog{
		dir: cfg.Dir, clock: cfg.Clock, peers: cfg.Peers, log: cfg.Log.With("part", "catalog"),
		controllerAdded: make(chan struct{}, 1), scanSlots: make(chan struct{}, 2),
		roster: fleet.NewRoster(nil), machines: map[string]*machine{}, sets: map[setKey]*deviceSet{}, epoch: rand.Uint64(),
		feeds: vulnerability.NewFeeds(nil, nil),
	}
	c.diskErr = c.load()
	return c
}

// Apply replaces the roster. It does no I/O, and must not be called concurrently.
func (c *Catalog) Apply(r *fleet.Roster) {
	c.applyDeviceSets(r.Agentless)

	now := time.Now().UnixMilli()
	c.mu.Lock()
	defer c.mu.Unlock()

	if len(r.GetControllers()) > len(c.roster.GetControllers()) {
		select {
		case c.controllerAdded <- struct{}{}:
		default:
		}
	}

	// Refresh the records of the devices without an agent.
	if r.Agentless.SourceList() != c.roster.Agentless.SourceList() {
		for _, row := range r.Agentless.SourceList().GetDevices() {
			if m := c.ensureMachine(row.GetId()); m.row != row {
				m.row, c.editSummary(m).Record = row, recordOf(row)
			}
		}
	}

	// Advance LastSeen of the machines that are online. A sweep compares with an empty roster, so
	// that every machine counts as changed.
	before := c.roster
	c.roster = r
	if max(now-c.lastSweep, c.lastSweep-now) > sweepInterval.Milliseconds() {
		before = fleet.NewRoster(nil)
		c.lastSweep = now
	}
	for _, row := range r.Changes(before) {
		if row == nil {
			continue
		}
		m := c.ensureMachine(row.GetId())
		if row.GetPresence() == fleetv1.Presence_PRESENCE_ONLINE && now-m.summary.GetLastSeen() > maxLastSeenLag.Milliseconds() {
			c.editSummary(m).LastSeen = now
		}
	}
}

// Run copies from the other controllers, deletes expired data and saves the latest readings, until
// ctx ends.
func (c *Catalog) Run(ctx context.Context) error {
	copyTicker := time.NewTicker(copyInterval)
	saveTicker := time.NewTicker(saveInterval)
	defer copyTicker.Stop()
	defer saveTicker.Stop()
	defer c.saveReadings()

	cursors := map[string]*fleetv1.CatalogCursor{}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.controllerAdded:
			c.copyFromPeers(ctx, cursors)
		case <-copyTicker.C:
			c.copyFromPeers(ctx, cursors)
		case <-saveTicker.C:
			c.deleteFormerMachines()
			for _, set := range c.allSets() {
				set.pruneDevices(c.clock.Earliest())
			}
			c.saveReadings()
		}
	}
}

// LastSeen returns when any controller last heard from a machine, or the zero time if none has.
func (c *Catalog) LastSeen(node string) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.machines[node]; m != nil && m.summary.GetLastSeen() != 0 {
		return time.UnixMilli(m.summary.GetLastSeen())
	}
	return time.Time{}
}

// Err returns the error of the last write to the disk, which is nil if that write succeeded. Before
// the first write, it returns the error of loading the directory.
func (c *Catalog) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.diskErr
}

// ensureMachine returns the machine with the given ID, and creates it if there is none. The caller
// holds c.mu.
func (c *Catalog) ensureMachine(id string) *machine {
	m := c.machines[id]
	if m == nil {
		c.version++
		m = &machine{salt: rand.Uint64(), summary: &fleetv1.DeviceSummary{Node: id}, version: c.version}
		c.machines[id] = m
	}
	return m
}

// editSummary replaces m's summary by a copy, and returns the copy. The caller holds c.mu, and may
// change the copy until releasing it. The copy is shallow, so replace a field, and never change its
// contents.
func (c *Catalog) editSummary(m *machine) *fleetv1.DeviceSummary {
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

// findMachine returns the in-memory state and the roster row of a member or a device without an
// agent. Both are nil if id is not in the roster. A device of a device set has only a row.
func (c *Catalog) findMachine(id string) (*machine, *fleetv1.Machine) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if row := c.roster.Machine(id); row != nil {
		return c.machines[id], row
	}
	return nil, nil
}

// laneMark returns the mark of the last entry that was stored in one of m's lanes, or nil if there
// is none.
func (c *Catalog) laneMark(m *machine, lane fleet.Lane) *fleetv1.CatalogMark {
	c.mu.Lock()
	defer c.mu.Unlock()
	return m.marks[string(lane)]
}

func (c *Catalog) currentRoster() *fleet.Roster {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.roster
}
