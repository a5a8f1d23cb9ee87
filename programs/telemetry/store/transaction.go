package store

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"

	"warren/internal/disk"
)

// Writing stops before the disk is full: the tsdb does not report every failed
// write, and the Raft log shares the disk. Presence and rules go on for longer,
// since alerts need them and nobody would send them again.
const (
	deliveryReserve = 16 << 20
	derivedReserve  = 4 << 20
)

var errDiskFull = errors.New("the controller's disk is full")

func (s *Store) hasRoom(reserve int64) bool {
	free, _ := disk.Space(s.cfg.Dir)
	return free >= reserve
}

// TakesSamples reports whether deliveries can be stored just now.
func (s *Store) TakesSamples() bool { return s.writable(deliveryReserve) == nil }

func (s *Store) writable(reserve int64) error {
	if !s.hasRoom(reserve) {
		return errDiskFull
	}
	if err := s.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// transaction is the one way into the tsdb. It must be committed or rolled back.
type transaction struct {
	storage.Appender
	store    *Store
	refused  error
	from, to int64
}

func (s *Store) begin(ctx context.Context, reserve int64) *transaction {
	return &transaction{Appender: s.db.Appender(ctx), store: s, refused: s.writable(reserve), from: math.MaxInt64}
}

// Append keeps the first of two values for the same time.
func (tx *transaction) Append(ref storage.SeriesRef, l labels.Labels, t int64, v float64) (storage.SeriesRef, error) {
	if tx.refused != nil {
		return 0, tx.refused
	}
	tx.from = min(tx.from, t)
	tx.to = max(tx.to, t)
	ref, err := tx.Appender.Append(ref, l, t, v)
	if err != nil && !errors.Is(err, storage.ErrDuplicateSampleForTimestamp) {
		return 0, err
	}
	return ref, nil
}

func (tx *transaction) Commit() error {
	if err := tx.Appender.Commit(); err != nil {
		failure := fmt.Errorf("store samples: %w", err)
		tx.store.failure.CompareAndSwap(nil, &failure)
		return failure
	}
	tx.store.changes.touch(tx.from, tx.to)
	return nil
}

// update commits what add appends, or none of it.
func (s *Store) update(ctx context.Context, reserve int64, add func(*transaction) error) error {
	tx := s.begin(ctx, reserve)
	if err := add(tx); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}

func (tx *transaction) appendRun(r run) (err error) {
	var ref storage.SeriesRef
	for _, p := range r.samples {
		if ref, err = tx.Append(ref, r.labels, p.Timestamp, p.Value); err != nil {
			return err
		}
	}
	return nil
}

// knows reports whether the tsdb has a series in memory.
func (tx *transaction) knows(l labels.Labels) bool {
	ref, _ := tx.Appender.(storage.GetRef).GetRef(l, l.Hash())
	return ref != 0
}
