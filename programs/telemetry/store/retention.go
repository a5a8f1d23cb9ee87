package store

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/prometheus/tsdb"

	"warren/internal/disk"
	"warren/internal/steady"
)

// futureDir receives the blocks that were written while the clock was ahead. They are not deleted,
// since good blocks also seem to be from the future if the clock stays behind for weeks.
const futureDir = "future"

const clockFile = "clock.json"

var errClockSetBack = errors.New("the clock was set back, so the time series are opened again without their samples from the future")

// retention decides which blocks are deleted. The tsdb's own retention counts a block's age from
// the newest block, and so would delete everything when the clock jumps ahead.
type retention struct {
	clock *steady.Clock
	// db is nil, and period (in milliseconds) is 0, until the settings are known.
	db     atomic.Pointer[tsdb.DB]
	period atomic.Int64
	// horizon is the time before which samples had certainly expired at the last call of
	// updateHorizon.
	horizon atomic.Int64
}

func (r *retention) setPeriod(db *tsdb.DB, period time.Duration) {
	r.period.Store(period.Milliseconds())
	r.updateHorizon()
	r.db.Store(db)
}

func (r *retention) updateHorizon() {
	if period := r.period.Load(); period != 0 {
		r.horizon.Store(r.clock.Earliest().UnixMilli() - period)
	}
}

// isClockInDoubt reports whether the clock has jumped by more than a day, and is not trusted yet.
func (r *retention) isClockInDoubt() bool {
	return r.clock.Latest().Sub(r.clock.Earliest()) > 24*time.Hour
}

// futureThreshold returns the time after which a sample's timestamp is certainly wrong. It returns
// math.MaxInt64 while the clock may be behind.
func (r *retention) futureThreshold(now time.Time) int64 {
	if r.clock.Latest().Sub(now) > time.Minute {
		return math.MaxInt64
	}
	return now.UnixMilli() + hour
}

func (r *retention) blocksToDelete(blocks []*tsdb.Block) map[ulid.ULID]struct{} {
	db := r.db.Load()
	if db == nil {
		return nil
	}

	deleted := tsdb.DefaultBlocksToDelete(db)(blocks) // those beyond the size limit
	horizon := r.horizon.Load()
	for _, block := range blocks {
		if block.MaxTime() <= horizon {
			deleted[block.Meta().ULID] = struct{}{}
		}
	}
	return deleted
}

// hasFutureSamples reports whether db has a block that begins after threshold, or a sample in its
// head that is later than threshold.
func hasFutureSamples(db *tsdb.DB, threshold int64) bool {
	blocksEnd := int64(math.MinInt64)
	for _, block := range db.BlockMetas() {
		if block.MinTime > threshold {
			return true
		}
		blocksEnd = max(blocksEnd, block.MaxTime)
	}
	return db.Head().MaxTime() > max(threshold, blocksEnd) // an empty head begins where the blocks end
}

// openWithoutFuture opens the tsdb and the clock, and moves any samples from the future aside. With
// such samples, the tsdb would write no block until their time had come, and would keep all new
// samples in memory.
func (r *retention) openWithoutFuture(cfg Config, open func() (*tsdb.DB, error)) (*tsdb.DB, error) {
	db, err := open()
	if err != nil {
		return nil, err
	}

	clock := steady.Config{File: filepath.Join(cfg.Dir, clockFile), Now: cfg.Now}
	if first := firstSampleTime(db); first != math.MaxInt64 {
		clock.NotBefore = time.UnixMilli(first)
	}
	r.clock = steady.New(clock)

	threshold := r.futureThreshold(cfg.Now())
	if !hasFutureSamples(db, threshold) {
		return db, nil
	}

	cfg.Log.Warn("samples from the future are set aside", "path", filepath.Join(cfg.Dir, futureDir))
	if err := setFutureAside(db, threshold); err != nil {
		return nil, err
	}
	return open()
}

// setFutureAside closes db, empties its head, and moves the blocks that begin after threshold to
// futureDir. Each step can be repeated after a crash.
func setFutureAside(db *tsdb.DB, threshold int64) error {
	db.DisableCompactions()
	err := flushHead(db, threshold)
	blocks := slices.DeleteFunc(db.BlockMetas(), func(block tsdb.BlockMeta) bool { return block.MinTime <= threshold })
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}

	// Remove the head's files. Its samples are in blocks now.
	for _, name := range []string{"wbl", "chunks_head", "wal"} {
		if err := os.RemoveAll(filepath.Join(db.Dir(), name)); err != nil {
			return err
		}
	}

	aside := filepath.Join(filepath.Dir(db.Dir()), futureDir)
	if err := os.MkdirAll(aside, 0o700); err != nil {
		return err
	}
	for _, block := range blocks {
		name := block.ULID.String()
		if err := disk.Rename(filepath.Join(db.Dir(), name), filepath.Join(aside, name)); err != nil {
			return err
		}
	}
	return nil
}

// flushHead writes all samples in memory to blocks. The samples after threshold get a separate
// block.
func flushHead(db *tsdb.DB, threshold int64) error {
	if err := db.CompactOOOHead(context.Background()); err != nil {
		return err
	}

	head := db.Head()
	all := interval{head.MinTime(), head.MaxTime()}
	for _, part := range []interval{all.clampTo(0, threshold), all.clampTo(threshold+1, math.MaxInt64)} {
		if part.isEmpty() {
			continue
		}
		if err := db.CompactHead(tsdb.NewRangeHead(head, part.From, part.To)); err != nil {
			return err
		}
	}
	return nil
}
