package store

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// A controller that dies again and again just before a snapshot has its checksum
// still has the last whole one.
func TestUnfinishedSnapshotsCostNoWholeOne(t *testing.T) {
	dir := t.TempDir()
	create := func(index uint64) *snapshots {
		t.Helper()
		s, err := openSnapshots(dir, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		sink, err := s.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(sink, "state"); err != nil {
			t.Fatal(err)
		}
		if err := sink.Close(); err != nil {
			t.Fatal(err)
		}
		return s
	}
	create(10)
	for index := uint64(20); index < 60; index += 10 {
		s := create(index)
		newest, err := s.FileSnapshotStore.List()
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Remove(filepath.Join(s.dir, newest[0].ID, sumName)); err != nil { // as after kill -9
			t.Fatal(err)
		}
		if covered, err := s.newestIndex(); err != nil || covered != 10 {
			t.Fatalf("after the one of %d was not finished, snapshots cover %d: %v", index, covered, err)
		}
	}
}
