package recovery

import (
	"crypto/ed25519"
	"encoding/json"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/archive"
	"warren/consensus/command"
	"warren/consensus/state"
	"warren/consensus/store"
	"warren/consensus/trust"
	"warren/internal/disk"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/statedir"
	"warren/node/view"
)

// A controller's backup is made in two steps: the running node supplies the replicated state
// (Part), and the private keys and other files are then added from disk (Complete). Restoring has
// two steps too: Prepare describes what will happen, and Restoration.Run writes the files.

// Complete turns the result of Part into a full backup, by adding the keys, tickets and sensors
// from the state directory.
func Complete(dir statedir.Files, part []byte) (*warrenv1.Backup, error) {
	b := &warrenv1.Backup{}
	if err := proto.Unmarshal(part, b); err != nil {
		return nil, fault.New(fault.Internal, "what the node sent: %w", err)
	}

	key, err := dir.NodeKey()
	if err != nil {
		return nil, err
	}
	b.NodeKey = key.Seed()

	technician, err := dir.Technician()
	switch {
	case err == nil && technician.Sealed != nil: // encrypted with a passphrase, and stays so
		if b.LockedTechnicianKey, err = json.Marshal(technician); err != nil {
			return nil, err
		}
	case err == nil:
		b.TechnicianKey = technician.Seed
		b.TechnicianUid = int64(technician.UID)
	case !isNotExist(err):
		return nil, err
	}

	addFiles(b, dir.Dir())
	raw, err := proto.Marshal(b)
	if err != nil {
		return nil, err
	}
	if _, _, err := archive.Decode(raw); err != nil { // make sure that the backup can be restored
		return nil, fault.New(fault.Internal, "the backup would not be usable: %w", err)
	}
	return b, nil
}

// Part returns the part of a backup that a controller's running node supplies. It has no keys.
// facts are the members' signed keys and endpoints, and formats the schema versions that they read.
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

// Restoration is a verified backup that Run restores onto this machine.
type Restoration struct {
	Mesh       string // the mesh's name
	Name       string // the controller's name
	Made       time.Time
	Technician string // name of the technician whose key is restored; may be empty
	// DiscardNewer discards the changes signed since the backup, except for revocations.
	DiscardNewer bool

	AdminKey
	others []trust.Device // the other controllers
	backup *warrenv1.Backup
	state  *state.State
	key    identity.NodeKey
}

// Prepare returns the Restoration for a verified backup and its state. It writes nothing.
func Prepare(b *warrenv1.Backup, s *state.State) (*Restoration, error) {
	key, err := identity.NodeKeyFromSeed(b.GetNodeKey())
	if err != nil {
		return nil, err
	}
	r := &Restoration{
		Mesh: b.GetMeshName(), Name: b.GetName(), Made: time.UnixMilli(b.GetTime()), others: otherControllers(s.Log(), key.ID()),
		backup: b, state: s, key: key,
	}

	stored := statedir.Technician{Seed: b.GetTechnicianKey()}
	if locked := b.GetLockedTechnicianKey(); len(locked) > 0 {
		if err := json.Unmarshal(locked, &stored); err != nil {
			return nil, fault.New(fault.Invalid, "this backup cannot be used: %w", err)
		}
	}
	if t, ok := s.Log().Technician(stored.Public()); ok && !t.Revoked {
		r.Technician = t.Name
	}
	r.AdminKey = newAdminKey(s.Log(), stored)
	return r, nil
}

// Log returns the trust log in the backup.
func (r *Restoration) Log() *trust.Log { return r.state.Log() }

// Removed returns the names of the other controllers, which Run revokes as controllers.
func (r *Restoration) Removed() []string { return deviceNames(r.others) }

// LeavesNoAdmin reports whether every admin's key was on a controller, and the backup has none.
func (r *Restoration) LeavesNoAdmin() bool { return !r.isAdmin && !AdminOutlivesControllers(r.Log()) }

// DropCopies returns the names of the technicians' machines that, according to the backup, run a
// release that drops its newer secrets and rows when it meets a restored controller.
func (r *Restoration) DropCopies() []string {
	return deviceNames(slices.DeleteFunc(r.membersBefore(command.HandBackSince), func(d trust.Device) bool {
		t, _ := r.Log().TechnicianOfNode(d.ID)
		return !t.Active(time.Now()) || t.ServiceAccount
	}))
}

// membersBefore returns the members other than controllers that do not read a format.
func (r *Restoration) membersBefore(format uint32) (old []trust.Device) {
	readsIt := map[string]bool{}
	for _, f := range r.backup.GetFormats() {
		readsIt[string(f.GetNode())] = f.GetFormat() >= format
	}

	for d := range r.Log().Devices() {
		isStockClient := d.Client != nil
		isMember := !d.Revoked && !d.Ended(time.Now()) && !isStockClient
		if isMember && !r.Log().IsController(d.ID) && !readsIt[string(d.ID[:])] {
			old = append(old, d)
		}
	}
	return old
}

// Run restores the backup into a state directory, as the same controller and the mesh's only one.
// The directory must be locked and belong to no mesh. The membership file is written last, so an
// interrupted run can be repeated. Run signs with recoveryKey, the mesh's emergency key, or with
// the admin's key from the backup if that is nil.
func (r *Restoration) Run(dir statedir.Files, recoveryKey ed25519.PrivateKey, uid int, log *slog.Logger) error {
	now := time.Now()
	trustLog := r.state.Log()

	// Revoke the other controllers, so that they cannot continue the old cluster.
	revocations, err := fenceControllers(trustLog, r.others, "lost; "+r.Name+" was restored alone", r.seed, recoveryKey, now)
	if err != nil {
		return err
	}

	// Even with nobody to revoke, discarding changes needs a key, and a given key must be right.
	needsKey := r.DiscardNewer || recoveryKey != nil
	if _, err := signingKey(trustLog, r.seed, recoveryKey); err != nil && needsKey {
		return missingSignerError(err)
	}

	// Write the keys, and a statement that tells members why the audit log has become shorter.
	if err := dir.Leave(); err != nil { // clean up after an interrupted run
		return err
	}
	if err := dir.SaveNodeKey(r.key); err != nil {
		return err
	}
	restored := r.state.Snapshot()
	resumed := resumption{auditSize: restored.Audit().Size(), documentFloor: restored.Documents().Floor()}
	if r.DiscardNewer {
		resumed.discardsSince = r.Made
	}
	if err := saveResumption(dir, trustLog, resumed, r.seed, recoveryKey); err != nil {
		return err
	}
	if r.Technician != "" {
		if err := dir.SaveTechnician(statedir.Technician{Seed: r.stored.Seed, Sealed: r.stored.Sealed, UID: uid}); err != nil {
			return err
		}
	}

	// Write this machine's copy of the trust log and the policy, and then the Raft snapshot.
	cache, err := view.Open(trustLog.Mesh(), dir.View())
	if err != nil {
		return err
	}
	if _, err := cache.Merge(&warrenv1.View{
		Entries: trustLog.Entries(0), Revocations: append(trustLog.Revocations(), revocations...),
		Changes: trustLog.Changes(0), Policy: r.state.Policy(), Facts: r.backup.GetFacts(), Formats: r.backup.GetFormats(),
	}); err != nil {
		return fault.New(fault.Invalid, "%w", err)
	}

	err = store.Seed(store.Config{Dir: dir.Dir().Raft(), Self: r.key.ID(), Mesh: trustLog.Mesh(), Log: log}, r.backup.GetSnapshot())
	switch {
	case disk.Unwritable(err):
		return fault.New(fault.Unavailable, "%w", err).Try("again after freeing some space, or --state with a folder on another disk")
	case err != nil:
		return fault.New(fault.Invalid, "%w", err)
	}

	if err := restoreFiles(dir.Dir().Tickets(), r.backup.GetTickets()); err != nil {
		return err
	}
	if err := restoreFiles(dir.Dir().Catalog(), r.backup.GetSensors()); err != nil {
		return err
	}
	if journal := r.backup.GetNotifications(); len(journal) > 0 {
		if err := disk.Save(dir.Dir().Notifications(), journal); err != nil {
			return err
		}
	}

	// Rescue has the node ask the members, at its next start, for changes since the backup.
	rescue := statedir.Rescue{Time: now, Entries: trustLog.Len(), Pending: true, DiscardNewer: r.DiscardNewer, Removed: deviceIDs(r.others)}
	if !r.DiscardNewer {
		rescue.Backup = r.Made
	}
	return dir.SaveMember(statedir.Member{
		Mesh: trustLog.Mesh().String(), MeshName: r.Mesh, Name: r.Name, Role: trust.RoleController,
		Rescue: rescue,
	})
}
