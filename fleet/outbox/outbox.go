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

// Lane bounds what waits of one kind of entries.
type Lane struct {
	Name                 fleet.Lane
	MaxEntries, MaxBytes int
	// Batch is how many bytes fill a file and go out at once; 0 is the usual 32 kB. A backlog
	// is sent at up to one batch a second.
	Batch int
	// Quiet is how long a lane without new entries waits before it asks a controller
	// what it holds; 0 is the usual time.
	Quiet time.Duration
	// Lossless makes Put refuse an entry that it cannot write to disk, or that would displace one
	// that no controller has yet.
	Lossless bool
}

// Config is what an Outbox needs.
type Config struct {
	// Dir is a folder for this Outbox alone. It is created when needed.
	Dir   string
	Lanes []Lane
	// Log may be nil.
	Log *slog.Logger
}

// Outbox implements fleet.Outbox. It keeps no file open.
type Outbox struct{ lanes []*lane }

// Open takes up whatever can be read in cfg.Dir.
func Open(cfg Config) *Outbox { return open(cfg, systemClock()) }

func open(cfg Config, c clock) *Outbox {
	o := &Outbox{}
	log := cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)).With("part", "outbox")
	times := &timeline{clock: c}
	for _, bounds := range cfg.Lanes {
		l := &lane{name: bounds.Name, maxEntries: bounds.MaxEntries, maxBytes: bounds.MaxBytes, batch: cmp.Or(bounds.Batch, segmentSize), quiet: bounds.Quiet, lossless: bounds.Lossless}
		o.lanes = append(o.lanes, l)
		l.dir = filepath.Join(cfg.Dir, string(l.name))
		l.times = times
		l.log = log.With("lane", l.name)
		l.load()
	}
	times.start()
	return o
}

// Put implements fleet.Outbox. A disk that takes no writes is an error only in a lossless lane:
// see Err.
func (o *Outbox) Put(name fleet.Lane, entry []byte) error {
	l, err := o.lane(name)
	if err != nil {
		return err
	}
	if len(entry) > MaxEntry {
		return fmt.Errorf("an entry of %d bytes is too large for the outbox, which takes %d", len(entry), MaxEntry)
	}
	return l.put(entry)
}

// Err tells why some entries are in memory only. It is nil when all are on disk.
func (o *Outbox) Err() error {
	for _, l := range o.lanes {
		if err := l.failure.Load(); err != nil {
			return *err
		}
	}
	return nil
}

func (o *Outbox) lane(name fleet.Lane) (*lane, error) {
	for _, l := range o.lanes {
		if l.name == name {
			return l, nil
		}
	}
	return nil, fmt.Errorf("the outbox has no lane %q", name)
}
