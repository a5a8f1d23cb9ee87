package store

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	files "warren/internal/disk"
)

// sumName is the file with the checksum of a snapshot's metadata.
const sumName = "meta.sum"

// snapshots is Raft's file snapshot store, but hides damaged snapshots. Raft has a checksum for a
// snapshot's state, but none for its metadata (index, term and voters), so this type adds one.
type snapshots struct {
	*raft.FileSnapshotStore
	dir string
	log *slog.Logger
}

func openSnapshots(dir string, log *slog.Logger) (*snapshots, error) {
	inner, err := raft.NewFileSnapshotStoreWithLogger(dir, keptSnapshots, newHCLogger(log))
	if err != nil {
		return nil, fmt.Errorf("open snapshots in %s: %w", dir, err)
	}
	s := &snapshots{inner, filepath.Join(dir, "snapshots"), log}
	return s, s.removeUnfinished()
}

// removeUnfinished deletes the snapshots that a crash left unfinished. Raft would keep them all,
// and each may be as large as the state. Raft would also count a snapshot without a checksum as
// complete, and delete older snapshots in its favour.
func (s *snapshots) removeUnfinished() error {
	all, err := filepath.Glob(filepath.Join(s.dir, "*"))
	for _, path := range all {
		_, statErr := os.Stat(filepath.Join(path, sumName))
		if filepath.Ext(path) == ".tmp" || errors.Is(statErr, fs.ErrNotExist) {
			err = errors.Join(err, os.RemoveAll(path))
		}
	}
	if err != nil {
		return fmt.Errorf("remove unfinished snapshots in %s: %w", s.dir, err)
	}
	return nil
}

// List implements raft.SnapshotStore.
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	all, err := s.FileSnapshotStore.List()
	if err != nil {
		return nil, err
	}

	var intact []*raft.SnapshotMeta
	for _, meta := range all {
		if err := s.checkIntegrity(meta.ID); err != nil {
			s.log.Error("snapshot is left out", "snapshot", meta.ID, "err", err)
			continue
		}
		intact = append(intact, meta)
	}
	return intact, nil
}

func (s *snapshots) checkIntegrity(id string) error {
	sum, err := os.ReadFile(filepath.Join(s.dir, id, sumName))
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("it is %w or was not finished", ErrDamaged)
	}
	if err != nil {
		return err
	}

	have, err := s.metaChecksum(id)
	if err != nil {
		return err
	}
	if have != string(sum) {
		return fmt.Errorf("its description is %w", ErrDamaged)
	}

	_, state, err := s.Open(id)
	if err != nil {
		return fmt.Errorf("its state is %w: %w", ErrDamaged, err)
	}
	return state.Close()
}

func (s *snapshots) metaChecksum(id string) (string, error) {
	raw, err := os.ReadFile(filepath.Join(s.dir, id, "meta.json"))
	return fmt.Sprintf("%x\n", sha256.Sum256(raw)), err
}

// newestIndex returns the log index of the newest intact snapshot, or 0 if there is none.
func (s *snapshots) newestIndex() (uint64, error) {
	list, err := s.List()
	if err != nil || len(list) == 0 {
		return 0, err
	}
	return list[0].Index, nil
}

// Create implements raft.SnapshotStore.
func (s *snapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport,
) (raft.SnapshotSink, error) {
	inner, err := s.FileSnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil { // Raft leaves its temporary directory behind at each attempt
		leftovers, _ := filepath.Glob(filepath.Join(s.dir, fmt.Sprintf("%d-%d-*.tmp", term, index)))
		for _, path := range leftovers {
			err = errors.Join(err, os.RemoveAll(path))
		}
		return nil, err
	}
	return &summedSink{inner, s}, nil
}

// summedSink writes the checksum when the snapshot is complete. Raft compacts its log only
// afterwards, so a snapshot without a checksum can be discarded safely.
type summedSink struct {
	raft.SnapshotSink
	store *snapshots
}

// Close implements raft.SnapshotSink.
func (s *summedSink) Close() error {
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}

	folder := filepath.Join(s.store.dir, s.ID())
	sum, err := s.store.metaChecksum(s.ID())
	if err == nil {
		err = files.Replace(filepath.Join(folder, sumName), []byte(sum), 0o600, files.SyncFileAndDir)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("sum up snapshot: %w", err), os.RemoveAll(folder))
	}
	return nil
}

// placeholderType marks an entry that anchoredLog has made up. Raft has no such type, and sender
// never replicates such an entry.
const placeholderType raft.LogType = 255

// anchoredLog is the log store that a running Raft uses. It supplies a placeholder for the newest
// snapshot's last entry, which a log that restarted from that snapshot lacks. Raft looks up an
// entry's term before it replaces later entries, so without the placeholder a follower with an
// uncommitted entry after the snapshot would be stuck permanently.
type anchoredLog struct {
	*disk
	snaps *snapshots
}

// GetLog implements raft.LogStore.
func (a anchoredLog) GetLog(index uint64, entry *raft.Log) error {
	err := a.disk.GetLog(index, entry)
	if !errors.Is(err, raft.ErrLogNotFound) {
		return err
	}

	if all, _ := a.snaps.FileSnapshotStore.List(); len(all) > 0 && all[0].Index == index && a.snaps.checkIntegrity(all[0].ID) == nil {
		*entry = raft.Log{Index: index, Term: all[0].Term, Type: placeholderType}
		return nil
	}
	return err
}
