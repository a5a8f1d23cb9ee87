package outbox

import (
	"cmp"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"warren/fleet"
)

// MaxEntry is the size of the largest entry, in bytes.
const MaxEntry = 3 << 20

// Lane configures the queue for one kind of entry.
type Lane struct {
	Name                 fleet.Lane
	MaxEntries, MaxBytes int
	// BatchSize is how many bytes fill a segment file, and so are sent at once. 0 means 32 kB. A
	// backlog is sent at up to one batch a second.
	BatchSize int
	// IdleRecheck is how long a lane without new entries waits before it asks a controller which
	// entries the controller holds. 0 means two minutes.
	IdleRecheck time.Duration
	// Lossless makes Put refuse an entry that cannot be written to disk, or that would displace an
	// entry that no controller has yet.
	Lossless bool
}

// Config configures an Outbox.
type Config struct {
	// Dir is a folder for this Outbox alone. It is created when needed.
	Dir   string
	Lanes []Lane
	// Log may be nil.
	Log *slog.Logger
}

// Outbox implements fleet.Outbox. It keeps no file open.
type Outbox struct{ lanes []*lane }

// Open returns the outbox in cfg.Dir, with all entries that can be read there.
func Open(cfg Config) *Outbox { return openWithClock(cfg, systemClock()) }

func openWithClock(cfg Config, c clock) *Outbox {
	o := &Outbox{}
	log := cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)).With("part", "outbox")
	sharedTimeline := &timeline{clock: c}

	for _, laneCfg := range cfg.Lanes {
		l := &lane{name: laneCfg.Name, maxEntries: laneCfg.MaxEntries, maxBytes: laneCfg.MaxBytes, batchSize: cmp.Or(laneCfg.BatchSize, defaultSegmentSize), idleRecheck: laneCfg.IdleRecheck, lossless: laneCfg.Lossless}
		o.lanes = append(o.lanes, l)
		l.dir = filepath.Join(cfg.Dir, string(l.name))
		l.timeline = sharedTimeline
		l.log = log.With("lane", l.name)
		l.loadFiles()
	}

	sharedTimeline.identifyBoot()
	return o
}

// Put implements fleet.Outbox. If the entry cannot be written to disk, only a lossless lane returns
// an error. Other lanes keep the entry in memory; see Err.
func (o *Outbox) Put(name fleet.Lane, entry []byte) error {
	l, err := o.findLane(name)
	if err != nil {
		return err
	}
	if len(entry) > MaxEntry {
		return fmt.Errorf("an entry of %d bytes is too large for the outbox, which takes %d", len(entry), MaxEntry)
	}
	return l.putEntry(entry)
}

// Err returns the reason why some entries are only in memory, or nil if all entries are on disk.
func (o *Outbox) Err() error {
	for _, l := range o.lanes {
		if err := l.saveErr.Load(); err != nil {
			return *err
		}
	}
	return nil
}

func (o *Outbox) findLane(name fleet.Lane) (*lane, error) {
	for _, l := range o.lanes {
		if l.name == name {
			return l, nil
		}
	}
	return nil, fmt.Errorf("the outbox has no lane %q", name)
}
