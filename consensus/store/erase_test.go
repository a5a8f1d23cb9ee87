package store

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/rows"
)

// holds tells whether some file below dir has the text.
func holds(dir, text string) (found bool) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		raw, _ := os.ReadFile(path)
		found = found || bytes.Contains(raw, []byte(text))
		return nil
	})
	return found
}

// An erased row leaves every controller's folder, also that of one which was off meanwhile,
// and its neighbour in the batch stays.
func TestErasedRowsLeaveTheDisk(t *testing.T) {
	c := threeWith(t, func(_ int, cfg *Config) { cfg.segment = 64 << 10 })
	order := func(made command.Command) {
		c.led(t, func(ctx context.Context, leader *running) error {
			_, err := leader.Propose(ctx, made)
			return err
		})
	}
	write := func(list ...rows.DraftRow) {
		order(c.Command(c.Rows(c.Founder, rows.Draft{Rows: list}), 0))
	}
	order(c.Command(&warrenv1.FormatRaised{Format: command.RowsSince}, 0))
	write(rows.DraftRow{ID: 1, Revision: 1, Text: "Zofia Example"}, rows.DraftRow{ID: 2, Revision: 1, Text: "her neighbour"})
	for _, s := range c.stores {
		c.await(t, s, func(s *running) bool { return s.State().Snapshot().Rows().Sequence() == 1 })
		if err := s.raft.Snapshot().Error(); err != nil || !holds(s.cfg.Dir, "Zofia") {
			t.Fatalf("the row is not on disk: %v", err)
		}
	}
	off := c.others(c.leader(t, c.stores...))[0]
	if err := off.stop(t); err != nil {
		t.Fatal(err)
	}
	c.stores = c.others(off)

	write(rows.DraftRow{ID: 1, Revision: 2, Removed: true, Erases: true})
	clean := func(s *running) bool { return !holds(s.cfg.Dir, "Zofia") }
	for _, s := range c.stores {
		c.await(t, s, clean)
	}
	c.stores = append(c.stores, start(t, config(off.cfg.Dir, off.cfg.Self, &c.net)))
	c.await(t, c.stores[2], clean)
	for _, s := range c.stores[:2] {
		first, _ := s.disk.FirstIndex()
		if last, _ := s.disk.LastIndex(); last-first < eraseTail-1 {
			t.Errorf("the log has only the entries %d to %d, by which no follower can be repaired", first, last)
		}
	}

	for _, s := range c.stores {
		if err := s.stop(t); err != nil {
			t.Fatal(err)
		}
	}
	for i, s := range c.stores {
		c.stores[i] = start(t, config(s.cfg.Dir, s.cfg.Self, &c.net))
	}
	write(rows.DraftRow{ID: 2, Revision: 2, Text: "changed"})
	for _, s := range c.stores {
		c.await(t, s, func(s *running) bool {
			history := s.State().Snapshot().Rows().History(2)
			return len(history) == 2 && history[1].Text() == "her neighbour"
		})
	}
}

func TestALogThatBeginsAfterASnapshotKnowsThatSnapshotsTerm(t *testing.T) {
	c := three(t)
	c.propose(t, 1)
	s := c.leader(t, c.stores...)
	if err := errors.Join(s.raft.Snapshot().Error(), s.stop(t)); err != nil {
		t.Fatal(err)
	}
	again, err := Open(config(s.cfg.Dir, s.cfg.Self, &c.net))
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	all, _ := again.snaps.List()
	last, _ := again.disk.LastIndex()
	if err := again.disk.DeleteRange(1, last); err != nil {
		t.Fatal(err)
	}
	log, entry := anchoredLog{again.disk, again.snaps}, &raft.Log{}
	if err := log.GetLog(all[0].Index-1, entry); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("an earlier entry: %v", err)
	}
	if err := log.GetLog(all[0].Index, entry); err != nil || entry.Term != all[0].Term {
		t.Errorf("the snapshot's last entry is %v, %v", entry, err)
	}
	if err := new(sender).AppendEntries("", "", &raft.AppendEntriesRequest{Entries: []*raft.Log{entry}}, nil); err == nil {
		t.Error("it is sent to a follower")
	}
}
