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

// documentKey returns the key of a document in an Assignment, which is also the path of its file.
func documentKey(kind, name string) string { return kind + "/" + name }

// positionOf returns the position of a revision: a number that is higher for each later revision of
// the same name, even if the name was deleted and used again. It is never 0.
func positionOf(h *warrenv1.DocumentHeader) uint64 { return h.GetSeen() + 1 }

// entry is a poller's record of one document, which is a source or an SNMP profile. A document has
// "ended" for this machine when it is deleted or given to other pollers. Its entry then stays, to
// keep the floor. An entry is immutable.
type entry struct {
	// Source.Version is nil once the document has ended. Source.Source is nil for a profile.
	signed.Source
	// floor is the lowest position at which a revision is still accepted, which keeps older
	// revisions from coming back. It is 0 after the controllers were restored from a backup.
	floor uint64
	// restoreTime is the store's restoreTime at the moment when floor was set.
	restoreTime int64
	// untrustedAuthor marks a source whose author had lost the right to sign it by the time it
	// arrived. Such a source is kept only in memory, to be reported as unknown, and never replaces
	// a trusted revision.
	untrustedAuthor bool
	// passedSecret is the source's secret, which another poller has sealed to this machine's key.
	passedSecret []byte
	// secret is the unsealed secret, which is never written to the disk.
	secret []byte
	// problem says why this machine cannot poll the source, and is nil if it can. lacksSecret is
	// set if the problem is a missing secret.
	problem     *fault.Error
	lacksSecret bool
}

// position returns the position of the document, or 0 if it has ended or is from before a restore.
func (e *entry) position() uint64 {
	if e.Version == nil || e.floor == 0 && !e.untrustedAuthor {
		return 0
	}
	return positionOf(e.Version.DocumentHeader)
}

// store holds the sources and SNMP profiles of one poller, in memory and on disk. It is safe for
// concurrent use.
type store struct {
	dir     string
	nodeKey identity.NodeKey
	log     *slog.Logger

	mu sync.Mutex
	// entries and unsaved are keyed by documentKey.
	entries map[string]*entry
	unsaved map[string]bool
	// changeCount grows with each change of entries.
	changeCount uint64
	// restoreTime is when the controllers were last restored from a backup, as far as the store
	// knows. It is in Unix milliseconds.
	restoreTime int64
	// endedClaims has an element for each controller that this machine is following. The element
	// lists the documents that have ended according to that controller, but without a trusted
	// signature. It maps each document's key to the highest position that the claim covers.
	endedClaims map[identity.NodeID]map[string]uint64
}

func newStore(dir string, nodeKey identity.NodeKey, log *slog.Logger) *store {
	return &store{
		dir: dir, nodeKey: nodeKey, log: log,
		entries: map[string]*entry{}, unsaved: map[string]bool{}, endedClaims: map[identity.NodeID]map[string]uint64{},
	}
}

// loadFromDisk reads the stored documents. It skips files that it cannot use, since a controller sends
// those documents again.
func (s *store) loadFromDisk(log *trust.Log) {
	for _, kind := range []string{document.Source, document.Profile} {
		files, err := os.ReadDir(filepath.Join(s.dir, kind))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.log.Warn("kept documents were not read", "err", err)
		}

		for _, f := range files {
			if !identity.ValidName(f.Name()) {
				continue
			}

			key := documentKey(kind, f.Name())
			e, err := s.readEntry(key, log)
			if err != nil {
				s.log.Warn("a kept document was not used", "name", key, "err", err)
				continue
			}

			s.mu.Lock()
			s.entries[key] = e
			s.changeCount++
			s.mu.Unlock()
		}
	}
}

func (s *store) readEntry(key string, log *trust.Log) (*entry, error) {
	raw, err := os.ReadFile(filepath.Join(s.dir, key))
	if err != nil {
		return nil, err
	}

	var file agentlessv1.KeptDocument
	if err := proto.Unmarshal(raw, &file); err != nil {
		return nil, err
	}
	if len(file.GetDocument()) == 0 {
		return &entry{floor: file.GetFloor(), restoreTime: file.GetRestored()}, nil
	}

	opened, err := openDocument(file.GetDocument(), log)
	if err != nil {
		return nil, err
	}
	return s.prepareEntry(entry{Source: opened, floor: file.GetFloor(), restoreTime: file.GetRestored(), passedSecret: file.GetPassed()}), nil
}

// openDocument verifies and decodes a source or a profile. For a profile, only Version is set.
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

// prepareEntry returns a copy of e with its secret unsealed, or with the problem that keeps this
// machine from polling the source.
func (s *store) prepareEntry(e entry) *entry {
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
	// The kind is unknown here, or the source has fields that this version does not know.
	case kind == nil, len(src.ProtoReflect().GetUnknown())+len(src.GetSecret().ProtoReflect().GetUnknown()) > 0:
		e.problem = fault.New(fault.Unavailable, "the source needs a newer version of warren").Try("again after upgrading the poller")
	default:
		e.problem = fault.Of(source.Check(kind, src))
		if e.problem != nil || src.GetSecret() == nil {
			break
		}

		// Try the copy that the source's author has sealed to this machine, and then the copy from
		// another poller.
		for _, sealed := range [][]byte{src.GetSecret().GetSealed()[s.nodeKey.ID().String()], e.passedSecret} {
			if secret, err := source.Unseal(src, s.nodeKey, sealed); err == nil {
				e.secret = secret
				return &e
			}
		}

		e.lacksSecret = true
		e.problem = fault.New(fault.Unavailable, "it lacks the secret, and no poller that has it is up").Try("warren sources set %s --secret-file FILE", src.GetName())
	}
	return &e
}

// maySignSources reports whether a key belongs to an admin who is neither revoked nor expired. It
// ignores when the key became valid, since this machine's clock may be behind.
func maySignSources(key []byte, log *trust.Log, now time.Time) bool {
	t, ok := log.Technician(key)
	isAdmin := ok && t.Admin && !t.Revoked
	return isAdmin && (t.NotAfter.IsZero() || now.Before(t.NotAfter))
}

// managerMayChange reports whether the technician with the given key may write, replace or delete v
// as the manager of a customer. This machine has to belong to that customer. It returns false if v
// is nil.
func (s *store) managerMayChange(v *document.Version, key []byte, log *trust.Log) bool {
	t, _ := log.Technician(key)
	self, _ := log.Device(s.nodeKey.ID())
	return v != nil && v.DelegatedTo(t) && records.IsOwnPoller(self, v.Customer)
}

// applyAssignment stores the documents that a controller has sent, and ends those that it has
// withdrawn. It continues after a document that cannot be verified, and returns the last such
// error; a newer trust log may accept that document.
func (s *store) applyAssignment(from identity.NodeID, a *agentlessv1.Assignment, log *trust.Log, now time.Time) (refused error) {
	for _, stored := range a.GetDocuments() {
		opened, err := openDocument(stored, log)
		if err != nil {
			refused = err
			continue
		}
		s.addRevision(opened, log, now)
	}

	for _, header := range a.GetEnded() {
		if err := s.applyEnded(from, header, log, now); err != nil {
			refused = err
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for key, maxPosition := range a.GetForgotten() {
		s.recordEndedClaim(from, key, maxPosition)
	}
	s.dropUnanimouslyEnded()
	return refused
}

// addRevision stores a verified revision, unless it is below the floor. An admin may replace any
// revision, and a manager only a revision that they may change. A source by any other author is
// kept only if the store has no trusted revision of it.
func (s *store) addRevision(opened signed.Source, log *trust.Log, now time.Time) {
	v := opened.Version
	key := documentKey(v.Kind, v.Name)

	s.mu.Lock()
	defer s.mu.Unlock()

	old := s.entryOrEmpty(key)
	switch {
	// The revision is older than the floor allows, so ignore it.
	case positionOf(v.DocumentHeader) < old.floor:
	// The author is an admin, or a manager who may change both this revision and any trusted
	// revision that it replaces.
	case maySignSources(v.Signer(), log, now), s.managerMayChange(v, v.Signer(), log) && (old.Version == nil || old.untrustedAuthor || s.managerMayChange(old.Version, v.Signer(), log)):
		s.putEntry(key, s.prepareEntry(entry{Source: opened, floor: positionOf(v.DocumentHeader) + 1, passedSecret: old.passedSecret}))
	// The author is not trusted. Keep the source in memory only, so that it is reported as unknown.
	case opened.Source != nil && (old.Version == nil || old.untrustedAuthor):
		s.entries[key] = s.prepareEntry(entry{Source: opened, floor: old.floor, restoreTime: s.restoreTime, untrustedAuthor: true})
		s.changeCount++
	}
}

// applyEnded ends a document, given the signed header of a later revision that deletes it or gives
// it to other pollers. Unless the revision is a deletion, the store still accepts it if its body
// arrives later, since the controller's trust log may be out of date. A header by an untrusted
// author counts only as the controller's claim.
func (s *store) applyEnded(from identity.NodeID, header *warrenv1.Statement, log *trust.Log, now time.Time) error {
	var h warrenv1.DocumentHeader
	signers, err := identity.Open(header, identity.TypeDocument, &h)
	if err != nil {
		return err
	}

	key := documentKey(h.GetKind(), h.GetName())
	floor := positionOf(&h)
	if mesh := log.Mesh(); string(h.GetMesh()) != string(mesh[:]) {
		return fmt.Errorf("%.80q is of another mesh", key)
	}
	if h.GetDeleted() {
		floor++
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	switch old := s.entries[key]; {
	// Ignore a header for a document that the store does not have, or a header that is no newer
	// than what the store knows.
	case old == nil, floor < old.floor, positionOf(&h) <= old.position():
	case maySignSources(signers[0], log, now), s.managerMayChange(old.Version, signers[0], log):
		s.putEntry(key, &entry{floor: floor, passedSecret: old.passedSecret})
	default:
		s.recordEndedClaim(from, key, positionOf(&h)-1)
	}
	return nil
}

// trackController adds a controller to those that have to agree before a document ends without a
// trusted signature. Calling untrack removes the controller again.
func (s *store) trackController(controller identity.NodeID) (untrack func()) {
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

// recordEndedClaim records a controller's unproven claim that a document has ended. The claim
// covers the revisions up to maxPosition. The caller holds s.mu.
func (s *store) recordEndedClaim(from identity.NodeID, key string, maxPosition uint64) {
	if claims := s.endedClaims[from]; claims != nil && s.entryOrEmpty(key).Version != nil {
		claims[key] = maxPosition
	}
}

// dropUnanimouslyEnded ends the documents that have ended according to every followed controller.
// Since those claims are unsigned, the same revision is accepted again if it comes back. The caller
// holds s.mu.
func (s *store) dropUnanimouslyEnded() {
	for _, claims := range s.endedClaims {
		for key := range claims {
			e := s.entryOrEmpty(key)
			unanimous := e.Version != nil
			for _, other := range s.endedClaims {
				maxPosition, ok := other[key]
				unanimous = unanimous && ok && e.position() <= maxPosition
			}
			if unanimous {
				s.endWithoutProof(key)
			}
		}
	}
}

// dropSource ends a source that this machine may no longer poll, unless e has been replaced
// meanwhile.
func (s *store) dropSource(e *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if key := documentKey(document.Source, e.GetName()); s.entries[key] == e {
		s.endWithoutProof(key)
	}
}

// endWithoutProof ends a document, with a floor that still lets the same revision come back. The
// caller holds s.mu.
func (s *store) endWithoutProof(key string) {
	e := s.entries[key]
	next := &entry{floor: e.floor, passedSecret: e.passedSecret}
	if !e.untrustedAuthor {
		next.floor = e.position()
	}

	s.putEntry(key, next)
	for _, claims := range s.endedClaims {
		delete(claims, key)
	}
}

// applyRestore records that an admin restored the controllers from a backup at the given time. It
// returns false if the store knew that already. Positions continue from the restored state, so the
// floors are reset. Held documents stay in force until the controllers say otherwise.
func (s *store) applyRestore(restoreTime int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if restoreTime <= s.restoreTime {
		return false
	}

	s.restoreTime = restoreTime
	for key, e := range s.entries {
		if e.restoreTime < restoreTime {
			next := *e
			next.floor = 0
			s.putEntry(key, &next)
		}
	}
	return true
}

// acceptSecret stores a secret that another poller has sealed to this machine. It does nothing
// unless the source lacks its secret and the given secret can be unsealed.
func (s *store) acceptSecret(name string, sealed []byte) {
	key := documentKey(document.Source, name)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := *s.entryOrEmpty(key); e.lacksSecret {
		e.passedSecret = sealed
		if next := s.prepareEntry(e); !next.lacksSecret {
			s.putEntry(key, next)
		}
	}
}

func (s *store) entryOrEmpty(key string) *entry {
	if e := s.entries[key]; e != nil {
		return e
	}
	return &entry{}
}

// putEntry replaces an entry, and marks it to be saved. The caller holds s.mu.
func (s *store) putEntry(key string, e *entry) {
	e.restoreTime = s.restoreTime
	s.entries[key] = e
	s.unsaved[key] = true
	s.changeCount++
}

// activeDocuments returns the documents that have not ended, by key, and the current changeCount.
func (s *store) activeDocuments() (map[string]*entry, uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := maps.Clone(s.entries)
	maps.DeleteFunc(out, func(_ string, e *entry) bool { return e.Version == nil })
	return out, s.changeCount
}

// sourceOf returns the source of the device with the given ID, or nil. A source is either a single
// device or has a device set, such as the sensors behind a broker. In the first case only the
// source's own device ID matches, and in the second case only the IDs of the set's devices do.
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

func (s *store) changedSince(changeCount uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changeCount != changeCount
}

// saveChanged writes the entries that have changed. It must not be called concurrently.
func (s *store) saveChanged() error {
	for {
		key, e := s.nextUnsaved()
		if e == nil {
			return nil
		}
		if err := s.writeEntry(key, e); err != nil {
			s.mu.Lock()
			s.unsaved[key] = true
			s.mu.Unlock()
			return fmt.Errorf("save %s: %w", strings.Replace(key, "/", " ", 1), err)
		}
	}
}

// nextUnsaved removes one key from the unsaved keys, and returns it with its entry. The entry is
// nil if all are saved.
func (s *store) nextUnsaved() (string, *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.unsaved {
		delete(s.unsaved, key)
		return key, s.entries[key]
	}
	return "", nil
}

func (s *store) writeEntry(key string, e *entry) (err error) {
	file := &agentlessv1.KeptDocument{Floor: e.floor, Restored: e.restoreTime}
	if e.Version != nil && !e.untrustedAuthor {
		file.Passed = e.passedSecret
		if file.Document, err = proto.Marshal(e.Version.Public()); err != nil {
			return err
		}
	}

	raw, err := proto.Marshal(file)
	if err != nil {
		return err
	}
	return disk.Save(filepath.Join(s.dir, key), raw)
}
