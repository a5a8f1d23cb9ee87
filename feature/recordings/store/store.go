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

// Config says where a Store is, and how large.
type Config struct {
	Dir  string
	Mesh identity.MeshID
	// MaxBytes bounds the folder; 0 is 10 GB.
	MaxBytes int64
}

// Store is the folder. Its memory grows with the number of recordings, not with their size.
type Store struct {
	cfg Config

	// mu guards the files too, except for chunks that are only read.
	mu      sync.Mutex
	devices map[string]*device // by NodeID in hexadecimal
	// erased is, by customer, the time up to which their recordings are erased, in Unix milliseconds.
	erased map[string]int64
	// auditSize is how many records of the audit log were read.
	auditSize uint64
}

// device is the recordings of one machine.
type device struct {
	entries []entry // by ID
	weight  int64
}

// entry is what filters and limits need of a recordingv1.Stored.
type entry struct {
	id, session, customer, host string
	received                    int64
	auditSize                   uint64
	// weight is what it counts towards the limit, in bytes.
	weight int64
	// playable tells that it has a header, and that its chunks are not deleted.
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
	var previous string
	for _, f := range files {
		id, _, _ := strings.Cut(f.Name(), ".")
		if id == previous || !recording.ValidID(id) {
			continue
		}
		previous = id
		switch stored, err := s.read(node, id); {
		case err == nil:
			s.index(stored)
		case errors.Is(err, fs.ErrNotExist) || errors.Is(err, errDamaged):
			if err := s.remove(node, id); err != nil {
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

func (s *Store) read(node, id string) (*recordingv1.Stored, error) {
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

// lookUp is read, with nil for a recording that is not there or is damaged.
func (s *Store) lookUp(node, id string) (*recordingv1.Stored, error) {
	stored, err := s.read(node, id)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errDamaged) {
		return nil, nil // its callers go on without one
	}
	return stored, err
}

func (s *Store) write(stored *recordingv1.Stored) error {
	data, err := proto.Marshal(stored)
	if err != nil {
		return err
	}
	if err := disk.Save(s.path(stored.GetNode(), stored.GetId()+storedSuffix), data); err != nil {
		return err
	}
	s.index(stored)
	return nil
}

// find returns where the entry with that ID is, or would be. d may be nil.
func (d *device) find(id string) (at int, found bool) {
	if d == nil {
		return 0, false
	}
	return slices.BinarySearchFunc(d.entries, id, func(e entry, id string) int { return strings.Compare(e.id, id) })
}

func (s *Store) index(stored *recordingv1.Stored) {
	d := s.devices[stored.GetNode()]
	if d == nil {
		d = &device{}
		s.devices[stored.GetNode()] = d
	}
	at, found := d.find(stored.GetId())
	if !found {
		d.entries = slices.Insert(d.entries, at, entry{})
	}
	d.weight -= d.entries[at].weight
	d.entries[at] = entry{
		id: stored.GetId(), session: stored.GetSession(), customer: stored.GetCustomer(), host: stored.GetHost(),
		received: stored.GetReceived(), auditSize: stored.GetAuditSize(),
		weight:   entryWeight + int64(proto.Size(stored)) + stored.GetBytes(),
		playable: stored.GetHeader() != nil && stored.GetDropped() == "",
	}
	d.weight += d.entries[at].weight
}

// remove deletes a recording without a trace.
func (s *Store) remove(node, id string) error {
	for _, suffix := range []string{chunksSuffix, storedSuffix} {
		if err := os.Remove(s.path(node, id+suffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	d := s.devices[node]
	if at, found := d.find(id); found {
		d.weight -= d.entries[at].weight
		d.entries = slices.Delete(d.entries, at, at+1)
	}
	return nil
}
