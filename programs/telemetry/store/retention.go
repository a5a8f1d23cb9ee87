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

// futureDir gets the blocks that a clock which was ahead has dated. They are not deleted, since a
// clock that stays behind for weeks makes good blocks look the same.
const futureDir = "future"

const clockFile = "clock.json"

var errClockSetBack = errors.New("the clock was set back, so the time series are opened again without their samples from the future")

// retention decides which blocks are deleted. The tsdb would count their age from its newest block,
// and so delete everything when the clock jumps ahead.
type retention struct {
	clock *steady.Clock
	// db is nil, and period 0, until the settings are known.
	db     atomic.Pointer[tsdb.DB]
	period atomic.Int64
	// horizon is the time before which samples had certainly expired at the last call of advance.
	horizon atomic.Int64
}

func (r *retention) apply(db *tsdb.DB, period time.Duration) {
	r.period.Store(period.Milliseconds())
	r.advance()
	r.db.Store(db)
}

func (r *retention) advance() {
	if period := r.period.Load(); period != 0 {
		r.horizon.Store(r.clock.Earliest().UnixMilli() - period)
	}
}

// isInDoubt tells that the clock has jumped by more than a day, and is not believed yet.
func (r *retention) isInDoubt() bool { return r.clock.Latest().Sub(r.clock.Earliest()) > 24*time.Hour }

// future is the time after which samples are certainly misdated. None is while the clock may be behind.
func (r *retention) future(now time.Time) int64 {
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

// hasFuture reports whether setFutureAside has anything to do.
func hasFuture(db *tsdb.DB, future int64) bool {
	blocksEnd := int64(math.MinInt64)
	for _, block := range db.BlockMetas() {
		if block.MinTime > future {
			return true
		}
		blocksEnd = max(blocksEnd, block.MaxTime)
	}
	return db.Head().MaxTime() > max(future, blocksEnd) // an empty head begins where the blocks end
}

// openWithoutFuture opens the tsdb and the clock. With samples from the future the tsdb would write no
// block before their time, and keep all new samples in memory.
func (r *retention) openWithoutFuture(cfg Config, open func() (*tsdb.DB, error)) (*tsdb.DB, error) {
	db, err := open()
	if err != nil {
		return nil, err
	}
	clock := steady.Config{File: filepath.Join(cfg.Dir, clockFile), Now: cfg.Now}
	if first := firstSample(db); first != math.MaxInt64 {
		clock.NotBefore = time.UnixMilli(first)
	}
	r.clock = steady.New(clock)

	future := r.future(cfg.Now())
	if !hasFuture(db, future) {
		return db, nil
	}
	cfg.Log.Warn("samples from the future are set aside", "path", filepath.Join(cfg.Dir, futureDir))
	if err := setFutureAside(db, future); err != nil {
		return nil, err
	}
	return open()
}

// setFutureAside closes db, and leaves it with an empty head and no block that begins after future.
// Each step can be repeated after a crash.
func setFutureAside(db *tsdb.DB, future int64) error {
	db.DisableCompactions()
	err := flushHead(db, future)
	blocks := slices.DeleteFunc(db.BlockMetas(), func(block tsdb.BlockMeta) bool { return block.MinTime <= future })
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}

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

// flushHead writes all samples in memory to blocks, and those after future to a block of their own.
func flushHead(db *tsdb.DB, future int64) error {
	if err := db.CompactOOOHead(context.Background()); err != nil {
		return err
	}

	head := db.Head()
	all := interval{head.MinTime(), head.MaxTime()}
	for _, part := range []interval{all.within(0, future), all.within(future+1, math.MaxInt64)} {
		if part.empty() {
			continue
		}
		if err := db.CompactHead(tsdb.NewRangeHead(head, part.From, part.To)); err != nil {
			return err
		}
	}
	return nil
}
