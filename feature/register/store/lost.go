package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/policy"
	"warren/consensus/rows"
	"warren/feature/register/book"
	"warren/internal/disk"
	"warren/node/directory"
	"warren/node/problem"
)

// handBackInterval is the pause between two attempts to hand back the rows that a restore has lost.
const handBackInterval = 3 * time.Second

// recoverLost hands back the batches that the controllers have lost, and returns a newly fetched
// snapshot. snap must be current. Batches that the controllers do not accept stay in the snapshot's
// lost list. An example is an old version of a row that somebody has changed since the restore.
func (c *localCopy) recoverLost(ctx context.Context, snap snapshot, owners policy.Owners) (snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, directory.RequiredWait)
	defer cancel()

	snap.lost = snap.remainingLost(owners.Has)
	// Offer only the batches that the controllers could accept, by trying each on the local rows.
	offered := slices.DeleteFunc(slices.Clone(snap.lost), func(batch *warrenv1.StoredRows) bool {
		_, err := snap.rows.TakeBack(batch, c.host.Machine.Trust(), time.UnixMilli(snap.restoredAt), rows.MaxBytes)
		return err != nil
	})
	if len(offered) == 0 {
		return snap, nil
	}

	// The error is ignored, because the next update offers the remaining batches again.
	formerCustomers, _ := HandBack(ctx, c.host, offered, nil)
	snap, staleErr := c.updateFromControllers(ctx, snap)
	snap.lost = snap.remainingLost(func(customer string) bool { return !slices.Contains(formerCustomers, customer) })
	return snap, staleErr
}

// applyDiscard drops the lost batches that an admin has given up by restoring with --discard-newer.
// It acts only once for each restore, since a controller could later pretend to have lost more
// batches.
func (s *snapshot) applyDiscard(restore audit.Resumption) {
	if restore.DiscardsSince.IsZero() || s.discardedAt == restore.Time.UnixMilli() {
		return
	}

	s.discardedAt = restore.Time.UnixMilli()
	s.lost = slices.DeleteFunc(slices.Clone(s.lost), func(batch *warrenv1.StoredRows) bool {
		return restore.Discards(time.UnixMilli(batch.GetTime()))
	})
}

// remainingLost returns the batches in s.lost that belong to wanted customers, reduced to the rows
// that s.rows still lacks.
func (s snapshot) remainingLost(isWanted func(customer string) bool) (lost []*warrenv1.StoredRows) {
	for _, batch := range s.lost {
		header, _ := rows.Claimed(batch.GetRows())
		if rest := s.rows.Lacking(batch, time.UnixMilli(s.restoredAt)); rest != nil && isWanted(header.GetCustomer()) {
			lost = append(lost, rest)
		}
	}
	return lost
}

// isRecovering reports whether the controllers still wait for members after a restore, or were
// restored within the last hour and still lack rows that this machine has.
func (c *localCopy) isRecovering() bool {
	snap := c.latestSnapshot()
	isRecent := time.Since(time.UnixMilli(snap.restoredAt)) < time.Hour
	return snap.awaitsMembers || isRecent && len(snap.lost) > 0
}

// lostFile stores, next to the copy's file, the batches that the controllers have lost in a
// restore. It is JSON, so that a person can read a row that the controllers do not take back, and
// enter it again. Deleting the file gives up the batches.
type lostFile struct {
	path string
	// saved holds the batches that were last read from the file or written to it.
	saved []*warrenv1.StoredRows
}

// lostBatch is one batch in a lostFile. Only Signed is read back; the other fields are for people.
type lostBatch struct {
	Table    string                       `json:"table"`
	Customer string                       `json:"customer"`
	Time     time.Time                    `json:"time"`
	Rows     map[string]map[string]string `json:"rows"` // each row's fields, by row ID
	Signed   []byte                       `json:"signed"`
}

// openLostFile reads the file in dir. A missing or damaged file counts as empty.
func openLostFile(dir string) *lostFile {
	f := &lostFile{path: filepath.Join(dir, "lost.json")}
	var batches []lostBatch
	if raw, err := os.ReadFile(f.path); err != nil || json.Unmarshal(raw, &batches) != nil {
		return f
	}

	for _, b := range batches {
		if stored := (&warrenv1.StoredRows{}); proto.Unmarshal(b.Signed, stored) == nil {
			f.saved = append(f.saved, stored)
		}
	}
	return f
}

// wasDeleted reports whether the file has gone since it was saved.
func (f *lostFile) wasDeleted() bool {
	if len(f.saved) == 0 {
		return false
	}
	_, err := os.Stat(f.path)
	return errors.Is(err, fs.ErrNotExist)
}

// save makes the file hold the lost batches. If there are none, it deletes the file.
func (f *lostFile) save(lost []*warrenv1.StoredRows) (err error) {
	switch {
	case slices.EqualFunc(lost, f.saved, func(a, b *warrenv1.StoredRows) bool { return proto.Equal(a, b) }):
		return nil
	case len(lost) == 0:
		err = os.RemoveAll(f.path)
	default:
		err = f.writeJSON(lost)
	}
	if err != nil {
		return fmt.Errorf("its file of lost rows cannot be written: %w", err)
	}

	f.saved = lost
	return nil
}

func (f *lostFile) writeJSON(lost []*warrenv1.StoredRows) error {
	var batches []lostBatch
	for _, stored := range lost {
		signed, err := proto.Marshal(stored)
		if err != nil {
			return err
		}

		header, _ := rows.Claimed(stored.GetRows())
		b := lostBatch{header.GetTable(), header.GetCustomer(), time.UnixMilli(stored.GetTime()), map[string]map[string]string{}, signed}
		for id, text := range rows.Texts(stored.GetRows()) {
			b.Rows[id.String()] = maps.Collect(book.Fields(text).All())
		}
		batches = append(batches, b)
	}

	raw, err := json.MarshalIndent(batches, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(f.path), 0o700); err != nil {
		return err
	}
	return disk.Replace(f.path, raw, 0o600, disk.SyncFile)
}

func lostProblems(lost []*warrenv1.StoredRows) []problem.Problem {
	if len(lost) == 0 {
		return nil
	}
	return []problem.Problem{{
		Code: problem.RowsKept, Severity: problem.Warning, Target: problem.Here,
		Summary: "this machine has changes of the register that a restore has lost, and that the controllers have not taken back",
		Hint:    "if this lasts, enter them again from register/lost.json in the state folder, and delete that file",
	}}
}
