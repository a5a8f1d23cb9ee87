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

// retryHandBack is the pause between two attempts to hand back what a restore has lost.
const retryHandBack = 3 * time.Second

// recoverLost hands back the batches that the controllers have lost, and returns the rows as they
// are then. snap has to be current. What the controllers do not take stays in snap.lost, such as a
// version of a row that somebody has changed since the restore.
func (c *localCopy) recoverLost(ctx context.Context, snap snapshot, owners policy.Owners) (snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, directory.RequiredWait)
	defer cancel()

	snap.lost = snap.stillLost(owners.Has)
	offered := slices.DeleteFunc(slices.Clone(snap.lost), func(batch *warrenv1.StoredRows) bool {
		_, err := snap.rows.TakeBack(batch, c.host.Machine.Trust(), time.UnixMilli(snap.restored), rows.MaxBytes)
		return err != nil
	})
	if len(offered) == 0 {
		return snap, nil
	}

	formerCustomers, _ := HandBack(ctx, c.host, offered, nil) // what has not arrived is offered again
	snap, stale := c.fromControllers(ctx, snap)
	snap.lost = snap.stillLost(func(customer string) bool { return !slices.Contains(formerCustomers, customer) })
	return snap, stale
}

// followDiscard drops the lost batches that the admin who signed a restore has given up. It does so
// only once, since a controller could later pretend to have lost others.
func (s *snapshot) followDiscard(restore audit.Resumption) {
	if restore.DiscardsSince.IsZero() || s.discarded == restore.Time.UnixMilli() {
		return
	}
	s.discarded = restore.Time.UnixMilli()
	s.lost = slices.DeleteFunc(slices.Clone(s.lost), func(batch *warrenv1.StoredRows) bool {
		return restore.Discards(time.UnixMilli(batch.GetTime()))
	})
}

// stillLost returns the lost batches of the wanted customers, reduced to what the rows lack.
func (s snapshot) stillLost(isWanted func(customer string) bool) (lost []*warrenv1.StoredRows) {
	for _, batch := range s.lost {
		header, _ := rows.Claimed(batch.GetRows())
		if rest := s.rows.Lacking(batch, time.UnixMilli(s.restored)); rest != nil && isWanted(header.GetCustomer()) {
			lost = append(lost, rest)
		}
	}
	return lost
}

// isRecovering reports whether the controllers were restored lately, and still lack something.
func (c *localCopy) isRecovering() bool {
	snap := c.current()
	isRecent := time.Since(time.UnixMilli(snap.restored)) < time.Hour
	return snap.awaitsMembers || isRecent && len(snap.lost) > 0
}

// lostFile holds the lost batches beside the copy. It is JSON, so that a person can enter a row
// again that the controllers do not take back. Deleting the file gives them up.
type lostFile struct {
	path  string
	saved []*warrenv1.StoredRows
}

// lostBatch is an element of a lostFile. Only Signed is read back.
type lostBatch struct {
	Table    string                       `json:"table"`
	Customer string                       `json:"customer"`
	Time     time.Time                    `json:"time"`
	Rows     map[string]map[string]string `json:"rows"` // fields by ID
	Signed   []byte                       `json:"signed"`
}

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

func (f *lostFile) save(lost []*warrenv1.StoredRows) (err error) {
	switch {
	case slices.EqualFunc(lost, f.saved, func(a, b *warrenv1.StoredRows) bool { return proto.Equal(a, b) }):
		return nil
	case len(lost) == 0:
		err = os.RemoveAll(f.path)
	default:
		err = f.write(lost)
	}
	if err != nil {
		return fmt.Errorf("its file of lost rows cannot be written: %w", err)
	}
	f.saved = lost
	return nil
}

func (f *lostFile) write(lost []*warrenv1.StoredRows) error {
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
