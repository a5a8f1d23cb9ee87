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
	"warren/node/records"
)

// keyOf returns the key of a document in an Assignment, which is also the path of its file.
func keyOf(kind, name string) string { return kind + "/" + name }

// position returns a number that orders the revisions of one name. It is never 0.
func position(h *warrenv1.DocumentHeader) uint64 { return h.GetSeen() + 1 }

// entry is what a poller keeps of one document. It is immutable.
type entry struct {
	// Version is nil once the document has ended, and Source is nil for a profile.
	signed.Source
	// floor is the lowest position at which a revision is still accepted, which keeps older
	// revisions from coming back. It is 0 after a restore.
	floor uint64
	// restoreTime is the time of the last restore of the controllers that floor allows for.
	restoreTime int64
	// untrustedAuthor marks a source that came when its author was no admin any more. It is kept
	// only in memory, to be reported as unknown, and replaces no trusted revision.
	untrustedAuthor bool
	// passedSecret is the secret as another poller has sealed it to this machine.
	passedSecret []byte
	// secret is the unsealed secret, which is never written to the disk.
	secret []byte
	// problem says why this machine cannot poll the source; lacksSecret is one such reason.
	problem     *fault.Error
	lacksSecret bool
}

// position returns the position of the document, or 0 if it has ended or is from before a restore.
func (e *entry) position() uint64 {
	if e.Version == nil || e.floor == 0 && !e.untrustedAuthor {
		return 0
	}
	return position(e.Version.DocumentHeader)
}

// store holds the sources and SNMP profiles of one poller, in memory and on disk. It is safe for
// concurrent use.
type store struct {
	dir string
	key identity.NodeKey
	log *slog.Logger

	mu sync.Mutex
	// entries and unsaved are keyed by keyOf.
	entries map[string]*entry
	unsaved map[string]bool
	// changes counts the changes of entries.
	changes uint64
	// restoreTime is the time of the last restore of the controllers that the store knows of.
	restoreTime int64
	// endedClaims has, for each controller that is being followed, the documents that it says have
	// ended without being able to prove it. The value is the last position to which the claim
	// applies.
	endedClaims map[identity.NodeID]map[string]uint64
}

func newStore(dir string, key identity.NodeKey, log *slog.Logger) *store {
	return &store{
		dir: dir, key: key, log: log,
		entries: map[string]*entry{}, unsaved: map[string]bool{}, endedClaims: map[identity.NodeID]map[string]uint64{},
	}
}

// load reads the stored documents. It skips files that it cannot use, since a controller sends
// those documents again.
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
		return &entry{floor: kept.GetFloor(), restoreTime: kept.GetRestored()}, nil
	}
	opened, err := openDocument(kept.GetDocument(), log)
	if err != nil {
		return nil, err
	}
	return s.evaluate(entry{Source: opened, floor: kept.GetFloor(), restoreTime: kept.GetRestored(), passedSecret: kept.GetPassed()}), nil
}

// openDocument verifies a source or a profile.
func openDocument(stored []byte, log *trust.Log) (signed.Source, error) {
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

// evaluate returns a copy of e with its secret unsealed, or with the problem that keeps this
// machine from polling it.
func (s *store) evaluate(e entry) *entry {
	src := e.Source.Source
	e.secret = nil
	e.problem = nil
	e.lacksSecret = false
	switch kind := source.KindOf(src.GetKind()); {
	case src == nil: // a profile
	case e.untrustedAuthor && src.GetDelegated():
		e.problem = fault.New(fault.Denied, "the source was last saved by %s, who may no longer sign it", e.Version.Author).Try("warren sources set %s, to sign it again", src.GetName())
	case e.untrustedAuthor:
		e.problem = fault.New(fault.Denied, "the source was last saved by %s, who is no longer an admin", e.Version.Author).Try("warren sources set %s, to sign it again", src.GetName())
	case kind == nil, len(src.ProtoReflect().GetUnknown())+len(src.GetSecret().ProtoReflect().GetUnknown()) > 0:
		e.problem = fault.New(fault.Unavailable, "the source needs a newer version of warren").Try("again after upgrading the poller")
	default:
		e.problem = fault.Of(source.Check(kind, src))
		if e.problem != nil || src.GetSecret() == nil {
			break
		}
		for _, sealed := range [][]byte{src.GetSecret().GetSealed()[s.key.ID().String()], e.passedSecret} {
			if secret, err := source.Unseal(src, s.key, sealed); err == nil {
				e.secret = secret
				return &e
			}
		}
		e.lacksSecret = true
		e.problem = fault.New(fault.Unavailable, "it lacks the secret, and no poller that has it is up").Try("warren sources set %s --secret-file FILE", src.GetName())
	}
	return &e
}

// maySignSources reports whether a key may still sign sources. It ignores when the key became valid,
// since this machine's clock may be behind.
func maySignSources(key []byte, log *trust.Log, now time.Time) bool {
	t, ok := log.Technician(key)
	isAdmin := ok && t.Admin && !t.Revoked
	return isAdmin && (t.NotAfter.IsZero() || now.Before(t.NotAfter))
}

// delegated reports whether the technician with a key manages the customer of this machine, and may
// write, replace or delete a version, which may be nil.
func (s *store) delegated(v *document.Version, key []byte, log *trust.Log) bool {
	t, _ := log.Technician(key)
	self, _ := log.Device(s.key.ID())
	return v != nil && v.DelegatedTo(t) && records.IsOwnPoller(self, v.Customer)
}

// applyAssignment stores what a controller has sent. It goes on after a document that cannot be
// verified, and returns the last such error; a newer trust log may accept that document.
func (s *store) applyAssignment(from identity.NodeID, a *agentlessv1.Assignment, log *trust.Log, now time.Time) (refused error) {
	for _, stored := range a.GetDocuments() {
		opened, err := openDocument(stored, log)
		if err != nil {
			refused = err
			continue
		}
		s.add(opened, log, now)
	}
	for _, header := range a.GetEnded() {
		if err := s.applyEnded(from, header, log, now); err != nil {
			refused = err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, last := range a.GetForgotten() {
		s.recordEndedClaim(from, key, last)
	}
	s.dropUnanimouslyEnded()
	return refused
}

// add stores a verified revision, unless it is below the floor. A source by an untrusted author is
// only kept if no trusted revision is held.
func (s *store) add(opened signed.Source, log *trust.Log, now time.Time) {
	v := opened.Version
	key := keyOf(v.Kind, v.Name)
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.entryOrEmpty(key)
	switch {
	case position(v.DocumentHeader) < old.floor:
	case maySignSources(v.Signer(), log, now), s.delegated(v, v.Signer(), log) && (old.Version == nil || old.untrustedAuthor || s.delegated(old.Version, v.Signer(), log)):
		s.put(key, s.evaluate(entry{Source: opened, floor: position(v.DocumentHeader) + 1, passedSecret: old.passedSecret}))
	case opened.Source != nil && (old.Version == nil || old.untrustedAuthor):
		s.entries[key] = s.evaluate(entry{Source: opened, floor: old.floor, restoreTime: s.restoreTime, untrustedAuthor: true})
		s.changes++
	}
}

// applyEnded ends a document, given the signed header of a later revision that is not for this
// machine. Unless that revision is a deletion, it is still accepted if it comes whole, since the
// controller's trust log may be behind. A header by an untrusted author counts only as the
// controller's claim.
func (s *store) applyEnded(from identity.NodeID, header *warrenv1.Statement, log *trust.Log, now time.Time) error {
	var h warrenv1.DocumentHeader
	signers, err := identity.Open(header, identity.TypeDocument, &h)
	if err != nil {
		return err
	}
	key := keyOf(h.GetKind(), h.GetName())
	floor := position(&h)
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
	case maySignSources(signers[0], log, now), s.delegated(old.Version, signers[0], log):
		s.put(key, &entry{floor: floor, passedSecret: old.passedSecret})
	default:
		s.recordEndedClaim(from, key, position(&h)-1)
	}
	return nil
}

// trackController counts a controller among those that have to agree that a document has ended,
// until done is called.
func (s *store) trackController(controller identity.NodeID) (done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endedClaims[controller] = map[string]uint64{}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.endedClaims, controller)
		s.dropUnanimouslyEnded()
	}
}

// recordEndedClaim records a controller's unproven claim that a document has ended, up to the
// position last. The caller holds s.mu.
func (s *store) recordEndedClaim(from identity.NodeID, key string, last uint64) {
	if claims := s.endedClaims[from]; claims != nil && s.entryOrEmpty(key).Version != nil {
		claims[key] = last
	}
}

// dropUnanimouslyEnded releases the documents that every followed controller claims to have ended.
// As nobody has signed that, the same revision is accepted again if it comes. The caller holds
// s.mu.
func (s *store) dropUnanimouslyEnded() {
	for _, claims := range s.endedClaims {
		for key := range claims {
			e := s.entryOrEmpty(key)
			unanimous := e.Version != nil
			for _, other := range s.endedClaims {
				last, ok := other[key]
				unanimous = unanimous && ok && e.position() <= last
			}
			if unanimous {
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

// release ends a document, with a floor that still lets the same revision come back. The caller
// holds s.mu.
func (s *store) release(key string) {
	e := s.entries[key]
	next := &entry{floor: e.floor, passedSecret: e.passedSecret}
	if !e.untrustedAuthor {
		next.floor = e.position()
	}
	s.put(key, next)
	for _, claims := range s.endedClaims {
		delete(claims, key)
	}
}

// applyRestore takes the time at which an admin last restored the controllers to an older state,
// and reports whether the store did not know of it. Positions begin again from that state, so the
// floors are reset. Held documents stay in force until the controllers say otherwise.
func (s *store) applyRestore(at int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at <= s.restoreTime {
		return false
	}
	s.restoreTime = at
	for key, e := range s.entries {
		if e.restoreTime < at {
			next := *e
			next.floor = 0
			s.put(key, &next)
		}
	}
	return true
}

// acceptSecret stores a secret that another poller has sealed to this machine, if the source lacks
// its secret and this one can be unsealed.
func (s *store) acceptSecret(name string, sealed []byte) {
	key := keyOf(document.Source, name)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := *s.entryOrEmpty(key); e.lacksSecret {
		e.passedSecret = sealed
		if next := s.evaluate(e); !next.lacksSecret {
			s.put(key, next)
		}
	}
}

func (s *store) entryOrEmpty(key string) *entry {
	if e := s.entries[key]; e != nil {
		return e
	}
	return &entry{}
}

// put replaces an entry, and marks it to be saved. The caller holds s.mu.
func (s *store) put(key string, e *entry) {
	e.restoreTime = s.restoreTime
	s.entries[key] = e
	s.unsaved[key] = true
	s.changes++
}

// documents returns the documents that have not ended, by key, and the count of changes so far.
func (s *store) documents() (map[string]*entry, uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := maps.Clone(s.entries)
	maps.DeleteFunc(out, func(_ string, e *entry) bool { return e.Version == nil })
	return out, s.changes
}

// sourceOf returns the source of the device with an ID, or nil. The ID that stands for a source
// with a device set is no device, and neither is any other ID under a source without one.
func (s *store) sourceOf(device string) *entry {
	id := fleet.SourceOf(device)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		if id == "" || e.GetId() != id {
			continue
		}
		isSourceItself := e.Device() == device
		hasSet := source.HasDeviceSet(e.Source.Source)
		if hasSet && !isSourceItself || !hasSet && isSourceItself {
			return e
		}
	}
	return nil
}

func (s *store) lastRestore() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.restoreTime
}

func (s *store) changedSince(since uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changes != since
}

// save writes the entries that have changed. It must not be called concurrently.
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

// nextUnsaved removes one key from the unsaved keys, and returns it with its entry, which is nil if
// none is left.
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
	kept := &agentlessv1.KeptDocument{Floor: e.floor, Restored: e.restoreTime}
	if e.Version != nil && !e.untrustedAuthor {
		kept.Passed = e.passedSecret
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
