package polling

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/feature/agentless/signed"
	"warren/fleet"
	"warren/fleet/source"
	"warren/internal/disk"
	"warren/mesh/identity"
	"warren/node/fault"
)

// keyOf names a document in an Assignment, and its file.
func keyOf(kind, name string) string { return kind + "/" + name }

// position orders the revisions of one name.
func position(h *warrenv1.DocumentHeader) uint64 { return h.GetSeen() + 1 }

// entry is what a poller keeps of one document. It is immutable.
type entry struct {
	// Version is nil once the document has ended, and Source is nil for a profile.
	signed.Source
	// floor is the lowest position that is still taken. It is 0 after a restore.
	floor uint64
	// restored is the last restore of the controllers that the floor allows for.
	restored int64
	// doubted is a source that came when its author was no admin any more. It is kept in
	// memory alone, to be reported as unknown, and displaces nothing.
	doubted bool
	// passed is the secret as another poller has sealed it to this one.
	passed []byte
	secret []byte
	// flaw says why this machine cannot poll the source; lacksSecret is one such reason.
	flaw        *fault.Error
	lacksSecret bool
}

// position is 0 where the document is from before a restore, or has ended.
func (e *entry) position() uint64 {
	if e.Version == nil || e.floor == 0 && !e.doubted {
		return 0
	}
	return position(e.Version.DocumentHeader)
}

// store is the documents of one poller.
type store struct {
	dir string
	key identity.NodeKey
	log *slog.Logger

	mu      sync.Mutex
	entries map[string]*entry
	unsaved map[string]bool
	// changes counts the changes of entries.
	changes  uint64
	restored int64
	// forgotten has, for each controller that is being followed, the documents that it says
	// have ended without being able to prove it.
	forgotten map[identity.NodeID]map[string]uint64
}

func newStore(dir string, key identity.NodeKey, log *slog.Logger) *store {
	return &store{
		dir: dir, key: key, log: log,
		entries: map[string]*entry{}, unsaved: map[string]bool{}, forgotten: map[identity.NodeID]map[string]uint64{},
	}
}

// load reads the files. What it cannot use, a controller sends again.
func (s *store) load(log *trust.Log) {
	for _, kind := range []string{document.Source, document.Profile} {
		files, err := os.ReadDir(filepath.Join(s.dir, kind))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.log.Warn("kept documents were not read", "err", err)
		}
		for _, f := range files {
			if !identity.ValidName(f.Name()) {
				continue
			}
			key := keyOf(kind, f.Name())
			e, err := s.read(key, log)
			if err != nil {
				s.log.Warn("a kept document was not used", "name", key, "err", err)
				continue
			}
			s.mu.Lock()
			s.entries[key] = e
			s.changes++
			s.mu.Unlock()
		}
	}
}

func (s *store) read(key string, log *trust.Log) (*entry, error) {
	raw, err := os.ReadFile(filepath.Join(s.dir, key))
	if err != nil {
		return nil, err
	}
	var kept agentlessv1.KeptDocument
	if err := proto.Unmarshal(raw, &kept); err != nil {
		return nil, err
	}
	if len(kept.GetDocument()) == 0 {
		return &entry{floor: kept.GetFloor(), restored: kept.GetRestored()}, nil
	}
	opened, err := open(kept.GetDocument(), log)
	if err != nil {
		return nil, err
	}
	return s.checked(entry{Source: opened, floor: kept.GetFloor(), restored: kept.GetRestored(), passed: kept.GetPassed()}), nil
}

// open verifies a source or a profile.
func open(stored []byte, log *trust.Log) (signed.Source, error) {
	var m warrenv1.StoredDocument
	if err := proto.Unmarshal(stored, &m); err != nil {
		return signed.Source{}, err
	}
	v, err := document.Open(&m, log)
	if err != nil {
		return signed.Source{}, err
	}
	if v.Kind == document.Profile && !v.Deleted {
		return signed.Source{Version: v}, nil
	}
	return signed.FromDocument(v)
}

// checked fills in the secret of a source, and its flaw.
func (s *store) checked(e entry) *entry {
	src := e.Source.Source
	e.secret = nil
	e.flaw = nil
	e.lacksSecret = false
	switch kind := source.KindOf(src.GetKind()); {
	case src == nil:
	case e.doubted:
		e.flaw = fault.New(fault.Denied, "the source was last saved by %s, who is no longer an admin", e.Version.Author).Try("warren sources set %s, to sign it again", src.GetName())
	case kind == nil, len(src.ProtoReflect().GetUnknown())+len(src.GetSecret().ProtoReflect().GetUnknown()) > 0:
		e.flaw = fault.New(fault.Unavailable, "the source needs a newer version of warren").Try("again after upgrading the poller")
	default:
		if e.flaw = fault.Of(source.Check(kind, src)); e.flaw != nil || src.GetSecret() == nil {
			break
		}
		for _, sealed := range [][]byte{src.GetSecret().GetSealed()[s.key.ID().String()], e.passed} {
			if secret, err := source.Unseal(src, s.key, sealed); err == nil {
				e.secret = secret
				return &e
			}
		}
		e.lacksSecret = true
		e.flaw = fault.New(fault.Unavailable, "it lacks the secret, and no poller that has it is up").Try("warren sources set %s --secret-file FILE", src.GetName())
	}
	return &e
}

// trusted tells whether a key may still sign sources. It ignores when the key became valid,
// since this machine's clock may be behind.
func trusted(key []byte, log *trust.Log, now time.Time) bool {
	t, ok := log.Technician(key)
	return ok && t.Admin && !t.Revoked && (t.NotAfter.IsZero() || now.Before(t.NotAfter))
}

// take takes in what a controller has sent. The error is about what could not be verified,
// which a newer trust log may change.
func (s *store) take(from identity.NodeID, a *agentlessv1.Assignment, log *trust.Log, now time.Time) (refused error) {
	for _, stored := range a.GetDocuments() {
		opened, err := open(stored, log)
		if err != nil {
			refused = err
			continue
		}
		s.add(opened, trusted(opened.Version.Signer(), log, now))
	}
	for _, header := range a.GetEnded() {
		if err := s.end(from, header, log, now); err != nil {
			refused = err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, last := range a.GetForgotten() {
		s.vote(from, key, last)
	}
	s.forget()
	return refused
}

func (s *store) add(opened signed.Source, trusted bool) {
	v := opened.Version
	key := keyOf(v.Kind, v.Name)
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.at(key)
	switch {
	case position(v.DocumentHeader) < old.floor:
	case trusted:
		s.put(key, s.checked(entry{Source: opened, floor: position(v.DocumentHeader) + 1, passed: old.passed}))
	case opened.Source != nil && (old.Version == nil || old.doubted):
		s.entries[key] = s.checked(entry{Source: opened, floor: old.floor, restored: s.restored, doubted: true})
		s.changes++
	}
}

// end takes the header of a revision that is not for this machine. Unless that is a deletion,
// the whole revision is still taken if it comes: the controller's trust log may be behind.
func (s *store) end(from identity.NodeID, header *warrenv1.Statement, log *trust.Log, now time.Time) error {
	var h warrenv1.DocumentHeader
	signers, err := identity.Open(header, identity.TypeDocument, &h)
	if err != nil {
		return err
	}
	key, floor := keyOf(h.GetKind(), h.GetName()), position(&h)
	if mesh := log.Mesh(); string(h.GetMesh()) != string(mesh[:]) {
		return fmt.Errorf("%.80q is of another mesh", key)
	}
	if h.GetDeleted() {
		floor++
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch old := s.entries[key]; {
	case old == nil, floor < old.floor, position(&h) <= old.position():
	case trusted(signers[0], log, now):
		s.put(key, &entry{floor: floor, passed: old.passed})
	default:
		s.vote(from, key, position(&h)-1)
	}
	return nil
}

// following notes that a controller is being asked, until done is called.
func (s *store) following(controller identity.NodeID) (done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgotten[controller] = map[string]uint64{}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.forgotten, controller)
		s.forget()
	}
}

// vote notes a controller's word that a document has ended, up to a position.
func (s *store) vote(from identity.NodeID, key string, last uint64) {
	if votes := s.forgotten[from]; votes != nil && s.at(key).Version != nil {
		votes[key] = last
	}
}

// forget drops what every controller that is being asked says has ended. As nobody has
// signed that, the same revision is taken again if it comes.
func (s *store) forget() {
	for _, votes := range s.forgotten {
		for key := range votes {
			e := s.at(key)
			all := e.Version != nil
			for _, other := range s.forgotten {
				last, ok := other[key]
				all = all && ok && e.position() <= last
			}
			if all {
				s.release(key)
			}
		}
	}
}

// drop gives up a source that this machine may poll no longer.
func (s *store) drop(e *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if key := keyOf(document.Source, e.GetName()); s.entries[key] == e {
		s.release(key)
	}
}

func (s *store) release(key string) {
	e := s.entries[key]
	next := &entry{floor: e.floor, passed: e.passed}
	if !e.doubted {
		next.floor = e.position()
	}
	s.put(key, next)
	for _, votes := range s.forgotten {
		delete(votes, key)
	}
}

// restore takes in when an admin has last had the controllers go on from an older state, and
// tells whether that is news. Positions begin again from there. What is held stays in force
// until the controllers say otherwise.
func (s *store) restore(at int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at <= s.restored {
		return false
	}
	s.restored = at
	for key, e := range s.entries {
		if e.restored < at {
			next := *e
			next.floor = 0
			s.put(key, &next)
		}
	}
	return true
}

// pass takes a secret that another poller has sealed to this one, if it is the one that is lacking.
func (s *store) pass(name string, sealed []byte) {
	key := keyOf(document.Source, name)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := *s.at(key); e.lacksSecret {
		e.passed = sealed
		if next := s.checked(e); !next.lacksSecret {
			s.put(key, next)
		}
	}
}

func (s *store) at(key string) *entry {
	if e := s.entries[key]; e != nil {
		return e
	}
	return &entry{}
}

func (s *store) put(key string, e *entry) {
	e.restored = s.restored
	s.entries[key], s.unsaved[key] = e, true
	s.changes++
}

// held lists the documents that have not ended, by key, and counts the changes so far.
func (s *store) held() (map[string]*entry, uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := maps.Clone(s.entries)
	maps.DeleteFunc(out, func(_ string, e *entry) bool { return e.Version == nil })
	return out, s.changes
}

// sourceOf is the source of the device with an ID, or nil.
func (s *store) sourceOf(device string) *entry {
	id := fleet.SourceOf(device)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		if id != "" && e.GetId() == id && (e.Device() == device) != source.HasDeviceSet(e.Source.Source) {
			return e
		}
	}
	return nil
}

func (s *store) lastRestore() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.restored
}

func (s *store) changed(since uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changes != since
}

// save writes what has changed. One goroutine calls it.
func (s *store) save() error {
	for {
		key, e := s.nextUnsaved()
		if e == nil {
			return nil
		}
		if err := s.write(key, e); err != nil {
			s.mu.Lock()
			s.unsaved[key] = true
			s.mu.Unlock()
			return fmt.Errorf("save %s: %w", strings.Replace(key, "/", " ", 1), err)
		}
	}
}

func (s *store) nextUnsaved() (string, *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.unsaved {
		delete(s.unsaved, key)
		return key, s.entries[key]
	}
	return "", nil
}

func (s *store) write(key string, e *entry) (err error) {
	kept := &agentlessv1.KeptDocument{Floor: e.floor, Restored: e.restored}
	if e.Version != nil && !e.doubted {
		kept.Passed = e.passed
		if kept.Document, err = proto.Marshal(e.Version.Public()); err != nil {
			return err
		}
	}
	raw, err := proto.Marshal(kept)
	if err != nil {
		return err
	}
	return disk.Save(filepath.Join(s.dir, key), raw)
}
