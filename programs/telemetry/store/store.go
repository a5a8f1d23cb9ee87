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

// The tsdb counts in milliseconds, and so do all int64 times and durations in this package.
const (
	second int64 = 1000
	minute       = 60 * second
	hour         = 60 * minute
	day          = 24 * hour

	// outOfOrderWindow makes the tsdb accept samples of any age; the store checks the retention
	// itself. The tsdb measures age from its newest sample, which a wrong clock can put at any
	// time.
	outOfOrderWindow = 100 * 365 * day
	// diskPercent is the share of the file system that the tsdb may use if no size limit is set.
	diskPercent = 80
)

// Config is what a Store needs.
type Config struct {
	Dir string
	// Peers is the client that reaches another controller at http://NODEID/peer/.
	Peers *http.Client
	Log   *slog.Logger
	// Now is the clock that dates samples; nil is time.Now.
	Now func() time.Time
}

// Store holds the time series of one controller. It is safe for concurrent use.
type Store struct {
	cfg           Config
	db            *tsdb.DB
	retention     *retention
	remoteClient  *http.Client
	writtenSeries *writtenCounter
	view          atomic.Pointer[view]
	commitErr     atomic.Pointer[error] // set when a commit fails; nothing is written after that
	lastTimeout   atomic.Int64          // when reading the remote storage last timed out
	problems      problemSet
	versions      windowVersions
	progress      sharedProgress
	losses        lossTracker

	probeResult     atomic.Pointer[error] // the result of the last probe of a primary storage
	hasFilled       atomic.Bool           // true once the first copying from peers has succeeded or given up
	lastScopeBreach atomic.Int64          // when the primary storage last ignored a reader's scope

	peersChanged, settingsChanged chan struct{}
	// relayQueue holds the remote write requests to pass on to the peers.
	relayQueue chan []byte

	// applyMu guards presence and silence.
	applyMu  sync.Mutex
	presence presenceState
	silence  silenceState

	histories pollHistories

	lanesMu sync.Mutex
	// lanes is keyed by the owner of a lane's ledger.
	lanes map[string]*laneState
}

// Open opens or creates the store. The store deletes nothing until Apply has set the retention.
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
	opts.BlockReloadInterval = 10 * time.Second // each reload also moves full chunks to disk
	opts.StripeSize = 1 << 11
	expiry := &retention{}
	opts.BlocksToDelete = expiry.blocksToDelete

	var written *writtenCounter
	db, err := expiry.openWithoutFuture(cfg, func() (*tsdb.DB, error) {
		written = &writtenCounter{}
		opts.SeriesLifecycleCallback = written
		return tsdb.Open(filepath.Join(cfg.Dir, "tsdb"), slog.New(warningsOnly{cfg.Log.Handler()}), nil, opts, nil)
	})
	if err != nil {
		return nil, fmt.Errorf("open the time series in %s: %w", cfg.Dir, err)
	}

	s := &Store{
		cfg: cfg, db: db, retention: expiry, writtenSeries: written, remoteClient: newRemoteClient(),
		peersChanged: make(chan struct{}, 1), settingsChanged: make(chan struct{}, 1), relayQueue: make(chan []byte, 16),
		lanes: map[string]*laneState{}, histories: pollHistories{byDevice: map[string]*pollHistory{}, budgets: map[string]*deviceSetBudget{}},
		silence: silenceState{newest: map[string]int64{}},
	}
	s.view.Store(newView(&view{}, fleet.NewRoster(nil), defaultSettings()))
	s.versions.initialise(s.now())
	s.progress.current = loadState[forwardProgress](s, forwardFile)
	s.progress.latePolls = map[string]interval{}
	s.probeResult.Store(&errUnprobed)
	return s, nil
}

// Close closes the store, after Run has returned.
func (s *Store) Close() error {
	s.remoteClient.CloseIdleConnections()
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
		// A failed write may have left half a record in the write-ahead log, which only opening the
		// tsdb repairs. Opening needs free disk space, so keep answering queries until there is
		// some.
		for retry.Pause(ctx, 5*time.Second) {
			if err := s.commitErr.Load(); err != nil && s.hasRoom(deliveryReserve) {
				return *err
			}
			s.retention.updateHorizon()
			if hasFutureSamples(s.db, s.retention.futureThreshold(s.cfg.Now())) && s.hasRoom(deliveryReserve) {
				return errClockSetBack
			}
		}
		return nil
	})
	return g.Wait()
}

// Apply switches the store to a new roster. When it returns, warren_up agrees with that roster.
func (s *Store) Apply(r *fleet.Roster) {
	s.applyMu.Lock()
	defer s.applyMu.Unlock()

	old := s.view.Load()
	settings, err := s.applySettings(r)
	if err != nil {
		settings = old.settings
	}
	s.problems.set("The storage settings cannot be used", err, "Replace them with warren storage apply.")

	v := newView(old, r, settings)
	s.view.Store(v)
	s.writePresence(v)
	s.writeSilentSensors(v)

	if !v.samePeers(old) {
		wake(s.peersChanged)
	}
	if settings.Remote != old.settings.Remote || r.GetLeader() != old.GetLeader() {
		wake(s.settingsChanged)
	}

	// Forget the lanes of the machines that may not deliver any more.
	if r.SameRecords(old.Roster) {
		return
	}
	s.lanesMu.Lock()
	defer s.lanesMu.Unlock()
	for id, lane := range s.lanes {
		if !v.mayDeliver(lane.machine) {
			delete(s.lanes, id)
		}
	}
}

// applySettings parses the roster's storage document, and applies its retention and size limit.
func (s *Store) applySettings(r *fleet.Roster) (Settings, error) {
	var body []byte
	for _, d := range r.DocumentsOfKind(fleet.StorageDocument) {
		body = d.GetBody()
	}
	settings, err := ParseSettings(body)
	if err != nil {
		return Settings{}, err
	}

	s.retention.setPeriod(s.db, time.Duration(settings.Retention))
	retention := &config.TSDBRetentionConfig{Size: settings.MaxSize}
	if settings.MaxSize == 0 {
		retention.Percentage = diskPercent
	}
	return settings, s.db.ApplyConfig(&config.Config{StorageConfig: config.StorageConfig{
		TSDBConfig: &config.TSDBConfig{OutOfOrderTimeWindow: outOfOrderWindow, Retention: retention},
	}})
}

// Scope returns the scope that the sender of a request with these headers may read.
func (s *Store) Scope(h http.Header) fleet.Scope { return s.view.Load().Scope(h) }

// Problems returns the store's current problems, as sentences for people.
func (s *Store) Problems() []string {
	out := slices.Concat(s.problems.list(), s.primaryProblems(), s.losses.describeLosses(s.now()))
	switch err := s.checkWritable(deliveryReserve); {
	case errors.Is(err, errDiskFull):
		out = append(out, fmt.Sprintf("The disk of %s is full, so no samples are stored. Devices keep theirs and deliver them once you have freed some space.", s.cfg.Dir))
	case err != nil:
		out = append(out, fmt.Sprintf("No samples are stored: %v. Check the disk of %s.", err, s.cfg.Dir))
	}
	return append(out, s.recentComplaints()...)
}

func (s *Store) now() int64 { return s.cfg.Now().UnixMilli() }

// retentionHorizon returns the time before which samples have expired.
func (s *Store) retentionHorizon() int64 {
	return s.now() - time.Duration(s.view.Load().settings.Retention).Milliseconds()
}

// oldestTime returns the time from which the store has samples.
func (s *Store) oldestTime() int64 {
	return max(min(s.now(), firstSampleTime(s.db)), s.retentionHorizon())
}

// firstSampleTime returns the time of db's oldest sample, or math.MaxInt64 if db is empty.
func firstSampleTime(db *tsdb.DB) int64 {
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

// warningsOnly is a log handler that drops the tsdb's routine messages about starts and
// compactions.
type warningsOnly struct{ slog.Handler }

func (warningsOnly) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }

func (h warningsOnly) WithAttrs(attrs []slog.Attr) slog.Handler {
	return warningsOnly{h.Handler.WithAttrs(attrs)}
}
