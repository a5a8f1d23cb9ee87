package recovery

import (
	"crypto/ed25519"
	"encoding/json"
	"log/slog"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/archive"
	"warren/consensus/command"
	"warren/consensus/state"
	"warren/consensus/store"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/statedir"
	"warren/node/view"
)

// Complete adds to what a node gave of its replica the keys, tickets and sensors of its folder.
func Complete(h statedir.Files, part []byte) (*warrenv1.Backup, error) {
	b := &warrenv1.Backup{}
	if err := proto.Unmarshal(part, b); err != nil {
		return nil, fault.New(fault.Internal, "what the node sent: %w", err)
	}
	key, err := h.NodeKey()
	if err != nil {
		return nil, err
	}
	b.NodeKey = key.Seed()
	technician, err := h.Technician()
	switch {
	case err == nil && technician.Sealed != nil:
		if b.LockedTechnicianKey, err = json.Marshal(technician); err != nil {
			return nil, err
		}
	case err == nil:
		b.TechnicianKey = technician.Seed
		b.TechnicianUid = int64(technician.UID)
	case !missing(err):
		return nil, err
	}
	addFiles(b, h.Dir())
	raw, err := proto.Marshal(b)
	if err != nil {
		return nil, err
	}
	if _, _, err := archive.Decode(raw); err != nil { // what could not be restored is no backup
		return nil, fault.New(fault.Internal, "the backup would not be usable: %w", err)
	}
	return b, nil
}

// Part is what a controller's node gives for a backup: all but the keys.
func Part(s state.View, facts []*warrenv1.Statement, name string, now time.Time, formats ...*warrenv1.MemberFormat) ([]byte, error) {
	snapshot, err := s.Marshal()
	if err != nil {
		return nil, err
	}
	return proto.Marshal(&warrenv1.Backup{
		Format: archive.Format, Snapshot: snapshot, Facts: facts, Formats: formats,
		MeshName: s.Log().Name(), Name: name, Time: now.UnixMilli(),
	})
}

// Restoration is a backup that is to become this machine's state.
type Restoration struct {
	Mesh, Name string
	Made       time.Time
	Technician string // who works from here afterwards; may be empty
	// DiscardNewer has Run give up what was signed since the backup, but for revocations.
	DiscardNewer bool

	AdminKey
	others []trust.Device
	backup *warrenv1.Backup
	state  *state.State
	key    identity.NodeKey
}

// Prepare looks at a verified backup.
func Prepare(b *warrenv1.Backup, s *state.State) (*Restoration, error) {
	key, err := identity.NodeKeyFromSeed(b.GetNodeKey())
	if err != nil {
		return nil, err
	}
	r := &Restoration{
		Mesh: b.GetMeshName(), Name: b.GetName(), Made: time.UnixMilli(b.GetTime()), others: others(s.Log(), key.ID()),
		backup: b, state: s, key: key,
	}
	kept := statedir.Technician{Seed: b.GetTechnicianKey()}
	if locked := b.GetLockedTechnicianKey(); len(locked) > 0 {
		if err := json.Unmarshal(locked, &kept); err != nil {
			return nil, fault.New(fault.Invalid, "this backup cannot be used: %w", err)
		}
	}
	if t, ok := s.Log().Technician(kept.Public()); ok && !t.Revoked {
		r.Technician = t.Name
	}
	r.AdminKey = adminKey(s.Log(), kept)
	return r, nil
}

// Log is the trust log in the backup.
func (r *Restoration) Log() *trust.Log { return r.state.Log() }

// Removed are the controllers that lose their right to order.
func (r *Restoration) Removed() []string { return names(r.others) }

// LeavesNoAdmin tells that every admin's key was on a controller, and that the backup has none.
func (r *Restoration) LeavesNoAdmin() bool { return !r.admin && !AdminOutlivesControllers(r.Log()) }

// TooOld names the members that, as far as the backup knows, run a version which can forget a revocation.
func (r *Restoration) TooOld() []string {
	remembers := map[string]bool{}
	for _, f := range r.backup.GetFormats() {
		remembers[string(f.GetNode())] = f.GetFormat() >= command.RecoverySince
	}

	var old []string
	for d := range r.Log().Devices() {
		isMember := !d.Revoked && !d.Ended(time.Now()) && d.Client == nil
		if isMember && !r.Log().IsController(d.ID) && !remembers[string(d.ID[:])] {
			old = append(old, d.Name)
		}
	}
	return old
}

// Run makes the folder h what the backup says: the same controller, the only
// one. The folder must be locked and belong to no mesh. What makes it a
// member's is written last, so that it may be repeated if it is interrupted.
func (r *Restoration) Run(h statedir.Files, recovery ed25519.PrivateKey, uid int, log *slog.Logger) error {
	now := time.Now()
	held := r.state.Log()
	revocations, err := fence(held, r.others, "lost; "+r.Name+" was restored alone", r.seed, recovery, now)
	if err != nil {
		return err
	}
	if _, err := signer(held, r.seed, recovery); err != nil && (r.DiscardNewer || recovery != nil) {
		return needsSigner(err)
	}
	if err := h.Leave(); err != nil { // what an interrupted one left
		return err
	}
	if err := h.SaveNodeKey(r.key); err != nil {
		return err
	}
	if err := resumed(h, held, r.state.Snapshot().Audit().Size(), r.seed, recovery); err != nil {
		return err
	}
	if r.Technician != "" {
		if err := h.SaveTechnician(statedir.Technician{Seed: r.kept.Seed, Sealed: r.kept.Sealed, UID: uid}); err != nil {
			return err
		}
	}
	cache, err := view.Open(held.Mesh(), h.View())
	if err != nil {
		return err
	}
	if _, err := cache.Merge(&warrenv1.View{
		Entries: held.Entries(0), Revocations: append(held.Revocations(), revocations...),
		Changes: held.Changes(0), Policy: r.state.Policy(), Facts: r.backup.GetFacts(),
	}); err != nil {
		return fault.New(fault.Invalid, "%w", err)
	}
	err = store.Seed(store.Config{Dir: h.Dir().Raft(), Self: r.key.ID(), Mesh: held.Mesh(), Log: log}, r.backup.GetSnapshot())
	if err != nil {
		return fault.New(fault.Invalid, "%w", err)
	}
	if err := restoreFiles(h.Dir().Tickets(), r.backup.GetTickets()); err != nil {
		return err
	}
	if err := restoreFiles(h.Dir().Catalog(), r.backup.GetSensors()); err != nil {
		return err
	}
	return h.SaveMember(statedir.Member{
		Mesh: held.Mesh().String(), MeshName: r.Mesh, Name: r.Name, Role: trust.RoleController,
		Rescue: statedir.Rescue{Time: now, Pending: true, DiscardNewer: r.DiscardNewer},
	})
}
