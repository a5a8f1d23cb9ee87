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

// These reserves are the free disk space, in bytes, below which writing stops. It stops before the
// disk is full because the tsdb does not report every failed write, and the Raft log shares the
// disk. Derived samples (presence and rule results) have the smaller reserve, since alerts need
// them and nobody would send them again.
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
func (s *Store) TakesSamples() bool { return s.checkWritable(deliveryReserve) == nil }

func (s *Store) checkWritable(reserve int64) error {
	if !s.hasRoom(reserve) {
		return errDiskFull
	}
	if err := s.commitErr.Load(); err != nil {
		return *err
	}
	return nil
}

// transaction is the appender through which all samples enter the tsdb. It must be committed or
// rolled back.
type transaction struct {
	storage.Appender
	store *Store
	// unwritable, if not nil, is the error that every Append returns.
	unwritable error
	// from and to are the times of the oldest and newest appended samples.
	from, to int64
}

func (s *Store) beginTransaction(ctx context.Context, reserve int64) *transaction {
	return &transaction{Appender: s.db.Appender(ctx), store: s, unwritable: s.checkWritable(reserve), from: math.MaxInt64}
}

// Append adds a sample. If the series already has a value at that time, it keeps the first value
// and returns no error.
func (tx *transaction) Append(ref storage.SeriesRef, l labels.Labels, t int64, v float64) (storage.SeriesRef, error) {
	if tx.unwritable != nil {
		return 0, tx.unwritable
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
		tx.store.commitErr.CompareAndSwap(nil, &failure)
		return failure
	}
	tx.store.versions.markChanged(tx.from, tx.to)
	return nil
}

// withTransaction commits the samples that add appends. If add fails, it rolls all of them back.
func (s *Store) withTransaction(ctx context.Context, reserve int64, add func(*transaction) error) error {
	tx := s.beginTransaction(ctx, reserve)
	if err := add(tx); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}

func (tx *transaction) appendRun(r sampleRun) (err error) {
	var ref storage.SeriesRef
	for _, p := range r.samples {
		if ref, err = tx.Append(ref, r.labels, p.Timestamp, p.Value); err != nil {
			return err
		}
	}
	return nil
}

func (tx *transaction) hasSeriesInMemory(l labels.Labels) bool {
	ref, _ := tx.Appender.(storage.GetRef).GetRef(l, l.Hash())
	return ref != 0
}
