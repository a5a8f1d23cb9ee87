package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/util/compression"
	"golang.org/x/sync/errgroup"

	"warren/fleet"
	"warren/internal/retry"
)

// Times and durations that meet the tsdb are in milliseconds.
const (
	second int64 = 1000
	minute       = 60 * second
	hour         = 60 * minute
	day          = 24 * hour

	// The tsdb measures lateness from its newest sample, which a wrong clock can
	// put anywhere. So it takes everything, and the store checks the retention.
	outOfOrderWindow = 100 * 365 * day
	// diskPercent of the file system is the size limit where none is set.
	diskPercent = 80
)

// Config is what a Store needs.
type Config struct {
	Dir string
	// Peers reaches another controller at http://NODEID/peer/.
	Peers *http.Client
	Log   *slog.Logger
	// Now is the clock that dates samples; nil is time.Now.
	Now func() time.Time
}

// Store is the time series of one controller. It is safe for concurrent use.
type Store struct {
	cfg       Config
	db        *tsdb.DB
	retention *retention
	outside   *http.Client
	written   *writtenCount
	view      atomic.Pointer[view]
	failure   atomic.Pointer[error] // of a commit; nothing is written after it
	hungAt    atomic.Int64          // when reading the remote storage last timed out
	problems  problems
	changes   changes
	progress  progress
	losses    losses

	probed    atomic.Pointer[error] // the result of the last probe of a primary storage
	filled    atomic.Bool           // this controller has copied from the others since it started, or given up
	foreignAt atomic.Int64          // when the primary storage last ignored a reader's scope

	peersChanged, settingsChanged chan struct{}
	relays                        chan []byte

	applyMu  sync.Mutex
	presence presences
	silence  silence

	histories histories

	sourcesMu sync.Mutex
	sources   map[string]*source
}

// Open opens or creates the store. It deletes nothing until Apply has told it the
// retention.
func Open(cfg Config) (*Store, error) {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	cfg.Log = cfg.Log.With("part", "series")
	opts := tsdb.DefaultOptions()
	opts.RetentionDuration = 0
	opts.OutOfOrderTimeWindow = outOfOrderWindow
	opts.MaxBlockDuration = 54 * hour
	opts.WALCompression = compression.Snappy
	// A query for the present decodes the whole newest chunk of each series.
	opts.SamplesPerChunk = 30
	// The defaults are made for servers with memory and disk to spare.
	opts.MaxBlockChunkSegmentSize = 32 << 20
	opts.HeadChunksWriteBufferSize = 256 << 10
	opts.BlockReloadInterval = 10 * time.Second // which also moves full chunks to disk
	opts.StripeSize = 1 << 11
	kept := &retention{}
	opts.BlocksToDelete = kept.blocksToDelete

	var written *writtenCount
	db, err := kept.openWithoutFuture(cfg, func() (*tsdb.DB, error) {
		written = &writtenCount{}
		opts.SeriesLifecycleCallback = written
		return tsdb.Open(filepath.Join(cfg.Dir, "tsdb"), slog.New(warningsOnly{cfg.Log.Handler()}), nil, opts, nil)
	})
	if err != nil {
		return nil, fmt.Errorf("open the time series in %s: %w", cfg.Dir, err)
	}
	s := &Store{
		cfg: cfg, db: db, retention: kept, written: written, outside: outsideClient(),
		peersChanged: make(chan struct{}, 1), settingsChanged: make(chan struct{}, 1), relays: make(chan []byte, 16),
		sources: map[string]*source{}, histories: histories{of: map[string]*history{}, budgets: map[string]*budget{}},
		silence: silence{last: map[string]int64{}},
	}
	s.view.Store(newView(&view{}, fleet.NewRoster(nil), defaultSettings()))
	s.changes.start(s.now())
	s.progress.now = loadState[marks](s, forwardFile)
	s.progress.late = map[string]interval{}
	s.probed.Store(&errUnprobed)
	return s, nil
}

// Close closes the store, after Run has returned.
func (s *Store) Close() error {
	s.outside.CloseIdleConnections()
	return s.db.Close()
}

// Run exchanges samples with the other controllers and the remote storage. An
// error means that the store must be opened again.
func (s *Store) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		s.runFill(ctx)
		return nil
	})
	g.Go(func() error {
		s.runForward(ctx)
		return nil
	})
	g.Go(func() error {
		s.runRelay(ctx)
		return nil
	})
	g.Go(func() error {
		// A failed write may have left half a record in the write-ahead log, which
		// only opening repairs. That takes room; queries are answered meanwhile.
		for retry.Pause(ctx, 5*time.Second) {
			if err := s.failure.Load(); err != nil && s.hasRoom(deliveryReserve) {
				return *err
			}
			s.retention.advance()
			if hasFuture(s.db, s.retention.future(s.cfg.Now())) && s.hasRoom(deliveryReserve) {
				return errClockSetBack
			}
		}
		return nil
	})
	return g.Wait()
}

// Apply takes a new roster. When it returns, warren_up agrees with it.
func (s *Store) Apply(r *fleet.Roster) {
	s.applyMu.Lock()
	defer s.applyMu.Unlock()
	old := s.view.Load()
	settings, err := s.configure(r)
	if err != nil {
		settings = old.settings
	}
	s.problems.set("The storage settings cannot be used", err, "Replace them with warren storage apply.")
	v := newView(old, r, settings)
	s.view.Store(v)
	s.writePresence(v)
	s.writeSilent(v)
	if !v.samePeers(old) {
		wake(s.peersChanged)
	}
	if settings.Remote != old.settings.Remote || r.GetLeader() != old.GetLeader() {
		wake(s.settingsChanged)
	}
	if r.SameRecords(old.Roster) {
		return
	}
	s.sourcesMu.Lock()
	defer s.sourcesMu.Unlock()
	for id, src := range s.sources {
		if !v.has(src.machine) {
			delete(s.sources, id)
		}
	}
}

func (s *Store) configure(r *fleet.Roster) (Settings, error) {
	var body []byte
	for _, d := range r.OfKind(fleet.StorageDocument) {
		body = d.GetBody()
	}
	settings, err := ParseSettings(body)
	if err != nil {
		return Settings{}, err
	}
	s.retention.apply(s.db, time.Duration(settings.Retention))
	retention := &config.TSDBRetentionConfig{Size: settings.MaxSize}
	if settings.MaxSize == 0 {
		retention.Percentage = diskPercent
	}
	return settings, s.db.ApplyConfig(&config.Config{StorageConfig: config.StorageConfig{
		TSDBConfig: &config.TSDBConfig{OutOfOrderTimeWindow: outOfOrderWindow, Retention: retention},
	}})
}

// Scope is what the sender of a request with these headers may read.
func (s *Store) Scope(h http.Header) fleet.Scope { return s.view.Load().Scope(h) }

// Problems lists what is wrong, in sentences for people.
func (s *Store) Problems() []string {
	out := slices.Concat(s.problems.list(), s.primaryProblems(), s.losses.problems(s.now()))
	switch err := s.writable(deliveryReserve); {
	case errors.Is(err, errDiskFull):
		out = append(out, fmt.Sprintf("The disk of %s is full, so no samples are stored. Devices keep theirs and deliver them once you have freed some space.", s.cfg.Dir))
	case err != nil:
		out = append(out, fmt.Sprintf("No samples are stored: %v. Check the disk of %s.", err, s.cfg.Dir))
	}
	return append(out, s.complaints()...)
}

func (s *Store) now() int64 { return s.cfg.Now().UnixMilli() }

// horizon is the time before which samples have expired.
func (s *Store) horizon() int64 {
	return s.now() - time.Duration(s.view.Load().settings.Retention).Milliseconds()
}

// oldest is the time from which the store has samples.
func (s *Store) oldest() int64 { return max(min(s.now(), firstSample(s.db)), s.horizon()) }

// firstSample is the time of the oldest sample, or math.MaxInt64.
func firstSample(db *tsdb.DB) int64 {
	t := min(db.Head().MinTime(), db.Head().MinOOOTime())
	for _, b := range db.BlockMetas() {
		t = min(t, b.MinTime)
	}
	return t
}

func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// warningsOnly keeps the tsdb's account of each start and compaction out of the log.
type warningsOnly struct{ slog.Handler }

func (warningsOnly) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }

func (h warningsOnly) WithAttrs(attrs []slog.Attr) slog.Handler {
	return warningsOnly{h.Handler.WithAttrs(attrs)}
}
