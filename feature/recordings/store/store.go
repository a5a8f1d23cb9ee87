package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/internal/disk"
	"warren/mesh/identity"
	"warren/session/recording"
)

const (
	storedSuffix = ".stored"
	chunksSuffix = ".chunks"
)

// Config says where a Store is, and how large it may grow.
type Config struct {
	Dir  string
	Mesh identity.MeshID
	// MaxBytes limits the size of the folder. Zero means 10 GB.
	MaxBytes int64
}

// Store is a folder of recordings. Its memory use grows with the number of recordings, not with
// their size.
type Store struct {
	cfg Config

	// mu guards the following fields and the files. Only reading chunks needs no lock.
	mu      sync.Mutex
	devices map[string]*device // by NodeID in hexadecimal
	// erasedUntil maps a customer's code to the time up to which their recordings are erased, in
	// Unix milliseconds.
	erasedUntil map[string]int64
	// auditSize is how many records of the audit log have been read.
	auditSize uint64
}

// device indexes the recordings of one machine.
type device struct {
	entries []entry // sorted by ID, and so the oldest first
	// size is the sum of the entries' sizes.
	size int64
}

// entry is the part of a recordingv1.Stored that stays in memory, for filters and limits.
type entry struct {
	id, session, customer, host string
	// received is when the newest piece arrived, in Unix milliseconds.
	received int64
	// auditSize is the number of audit records up to and including the recording's newest note.
	auditSize uint64
	// size is the number of bytes that the recording counts towards the limit.
	size int64
	// playable is true if the recording has a header and its chunks have not been deleted.
	playable bool
}

// Open reads the folder, which need not exist. It removes entries that are damaged.
func Open(cfg Config) (*Store, error) {
	s := &Store{cfg: cfg, devices: map[string]*device{}}
	nodes, err := os.ReadDir(cfg.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	for _, node := range nodes {
		if _, err := identity.ParseNodeID(node.Name()); err != nil {
			continue
		}
		if err := s.loadDevice(node.Name()); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *Store) loadDevice(node string) error {
	files, err := os.ReadDir(filepath.Join(s.cfg.Dir, node))
	if err != nil {
		return err
	}

	// The files are sorted by name, so the two files of a recording are adjacent.
	var previousID string
	for _, f := range files {
		id, _, _ := strings.Cut(f.Name(), ".")
		if id == previousID || !recording.ValidID(id) {
			continue
		}
		previousID = id
		switch stored, err := s.readEntry(node, id); {
		case err == nil:
			s.indexEntry(stored)
		case errors.Is(err, fs.ErrNotExist) || errors.Is(err, errDamaged):
			if err := s.removeRecording(node, id); err != nil {
				return err
			}
		default:
			return err
		}
	}
	return nil
}

var errDamaged = errors.New("the file is damaged")

func (s *Store) path(node, name string) string { return filepath.Join(s.cfg.Dir, node, name) }

func (s *Store) readEntry(node, id string) (*recordingv1.Stored, error) {
	if _, err := identity.ParseNodeID(node); err != nil || !recording.ValidID(id) {
		return nil, fs.ErrNotExist
	}

	path := s.path(node, id+storedSuffix)
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	stored := &recordingv1.Stored{}
	if proto.Unmarshal(data, stored) != nil || stored.GetNode() != node || stored.GetId() != id {
		return nil, fmt.Errorf("%s: %w", path, errDamaged)
	}
	return stored, nil
}

// readEntryOrNil is like readEntry, but returns nil and no error if the entry is missing or
// damaged.
func (s *Store) readEntryOrNil(node, id string) (*recordingv1.Stored, error) {
	stored, err := s.readEntry(node, id)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errDamaged) {
		return nil, nil
	}
	return stored, err
}

func (s *Store) writeEntry(stored *recordingv1.Stored) error {
	data, err := proto.Marshal(stored)
	if err != nil {
		return err
	}
	if err := disk.Save(s.path(stored.GetNode(), stored.GetId()+storedSuffix), data); err != nil {
		return err
	}
	s.indexEntry(stored)
	return nil
}

// findEntry returns the index at which the entry with that ID is, or would be inserted. d may be
// nil.
func (d *device) findEntry(id string) (i int, found bool) {
	if d == nil {
		return 0, false
	}
	return slices.BinarySearchFunc(d.entries, id, func(e entry, id string) int { return strings.Compare(e.id, id) })
}

// indexEntry adds stored to the index in memory, or updates it there.
func (s *Store) indexEntry(stored *recordingv1.Stored) {
	d := s.devices[stored.GetNode()]
	if d == nil {
		d = &device{}
		s.devices[stored.GetNode()] = d
	}

	i, found := d.findEntry(stored.GetId())
	if !found {
		d.entries = slices.Insert(d.entries, i, entry{})
	}
	d.size -= d.entries[i].size
	d.entries[i] = entry{
		id: stored.GetId(), session: stored.GetSession(), customer: stored.GetCustomer(), host: stored.GetHost(),
		received: stored.GetReceived(), auditSize: stored.GetAuditSize(),
		size:     entryOverhead + int64(proto.Size(stored)) + stored.GetBytes(),
		playable: stored.GetHeader() != nil && stored.GetDropped() == "",
	}
	d.size += d.entries[i].size
}

// removeRecording deletes a recording's chunks and its entry.
func (s *Store) removeRecording(node, id string) error {
	for _, suffix := range []string{chunksSuffix, storedSuffix} {
		if err := os.Remove(s.path(node, id+suffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}

	d := s.devices[node]
	if i, found := d.findEntry(id); found {
		d.size -= d.entries[i].size
		d.entries = slices.Delete(d.entries, i, i+1)
	}
	return nil
}
