package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft-wal/types"

	files "warren/internal/disk"
)

const (
	// metaName is the name of the metaFile in the log's directory.
	metaName = "meta"
	lockName = "lock"
)

// metaFile is raft-wal's meta store and Raft's stable store. It holds the list of segments, the
// term, the vote and the directory's owner. It is one small file with a checksum, replaced
// atomically. No older copy is kept, because a controller that forgot its newest vote could vote
// twice. The format is:
//
//	JSON, one line | SHA-256 of it, hex, one line
type metaFile struct {
	dir        string
	lock       *os.File
	closeOnce  func() error
	writeDelay time.Duration // added to each write, for tests

	mu              sync.Mutex // guards the following
	image           metaImage
	pendingVoteTerm []byte // the value of keyVoteTerm, if it is not written yet
}

type metaImage struct {
	Log    types.PersistentState `json:"log"`
	Stable map[string][]byte     `json:"stable"`
}

// openMeta locks the directory and reads the file. Errors may wrap ErrInUse or ErrDamaged.
func openMeta(dir string) (*metaFile, error) {
	lock, err := os.OpenFile(filepath.Join(dir, lockName), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	if err := files.Lock(lock, files.FirstByte); err != nil {
		if errors.Is(err, files.ErrLocked) {
			err = ErrInUse
		}
		return nil, errors.Join(fmt.Errorf("lock %s: %w", dir, err), lock.Close())
	}

	m := &metaFile{
		dir: dir, lock: lock, closeOnce: sync.OnceValue(lock.Close), image: metaImage{Stable: map[string][]byte{}},
	}
	if err := m.readImage(); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}

func (m *metaFile) path() string { return filepath.Join(m.dir, metaName) }

func (m *metaFile) readImage() error {
	raw, err := os.ReadFile(m.path())
	if errors.Is(err, fs.ErrNotExist) {
		// The file is created before the first segment, so there must be no segments.
		segments, err := filepath.Glob(filepath.Join(m.dir, "*.wal"))
		if err == nil && len(segments) != 0 {
			err = fmt.Errorf("%s is missing: the log is %w", m.path(), ErrDamaged)
		}
		return err
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", m.path(), err)
	}

	line, sum, _ := bytes.Cut(raw, []byte("\n"))
	if want := sha256.Sum256(line); string(sum) != hex.EncodeToString(want[:])+"\n" {
		return fmt.Errorf("%s is %w: checksum differs", m.path(), ErrDamaged)
	}
	if err := json.Unmarshal(line, &m.image); err != nil {
		return fmt.Errorf("%s is %w: %w", m.path(), ErrDamaged, err)
	}
	return nil
}

// writeImage replaces the file atomically. After an error the previous image stays current.
func (m *metaFile) writeImage(next metaImage) error {
	line, err := json.Marshal(next)
	if err != nil {
		return fmt.Errorf("encode %s: %w", m.path(), err)
	}
	sum := sha256.Sum256(line)

	if m.writeDelay > 0 {
		<-time.After(m.writeDelay)
	}
	if err := files.Replace(m.path(), fmt.Appendf(nil, "%s\n%x\n", line, sum), 0o600, files.SyncFileAndDir); err != nil {
		return fmt.Errorf("write %s: %w", m.path(), err)
	}
	m.image = next
	return nil
}

// Load implements types.MetaStore. The caller may modify the result.
func (m *metaFile) Load(string) (types.PersistentState, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	state := m.image.Log
	state.Segments = slices.Clone(state.Segments)
	return state, nil
}

// CommitState implements types.MetaStore.
func (m *metaFile) CommitState(state types.PersistentState) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.writeImage(metaImage{Log: state, Stable: m.image.Stable})
}

// GetStable implements types.MetaStore.
func (m *metaFile) GetStable(key []byte) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return bytes.Clone(m.image.Stable[string(key)]), nil
}

// keyVoteTerm is the first of the two keys that Raft writes for a vote. Raft does not announce the
// vote before the second key is written, so both go to disk in one write. Each write syncs twice,
// and all must finish within the election timeout.
const keyVoteTerm = "LastVoteTerm"

// SetStable implements types.MetaStore.
func (m *metaFile) SetStable(key, value []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()

	have, ok := m.image.Stable[string(key)]
	partOfVote := m.pendingVoteTerm != nil || string(key) == keyVoteTerm
	if ok && !partOfVote && bytes.Equal(have, value) {
		return nil
	}

	stable := maps.Clone(m.image.Stable)
	if stable == nil {
		stable = map[string][]byte{}
	}
	if value == nil {
		delete(stable, string(key))
	} else {
		stable[string(key)] = bytes.Clone(value)
	}

	// Hold a vote's term back, and write it together with the next key.
	if string(key) == keyVoteTerm {
		m.pendingVoteTerm = bytes.Clone(value)
		return nil
	}
	if m.pendingVoteTerm != nil {
		stable[keyVoteTerm] = m.pendingVoteTerm
		m.pendingVoteTerm = nil
	}
	return m.writeImage(metaImage{Log: m.image.Log, Stable: stable})
}

// Close unlocks the directory. It may be called twice, since raft-wal closes its meta store too.
func (m *metaFile) Close() error { return m.closeOnce() }
