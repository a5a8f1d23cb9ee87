package recovery

import (
	"cmp"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"time"

	"warren/consensus/store"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/statedir"
	"warren/node/view"
)

// Recovery makes a surviving controller the mesh's only controller, after the others are lost. It
// works on the state directory while the node is stopped. It revokes the other controllers, and
// rewrites the Raft cluster to one voter. At its next start, the node asks the members for signed
// changes that only the lost controllers had committed.
type Recovery struct {
	Mesh string // the mesh's name
	Name string // this controller's name

	AdminKey
	self          identity.NodeID
	others        []trust.Device // the other controllers
	files         statedir.Files
	mesh          identity.MeshID
	cache         *view.Cache // this machine's copy of the trust log
	member        statedir.Member
	historySource string // ID of the only member to ask; empty for all
}

// Survivor prepares a Recovery from a controller's state directory, which must be locked. It
// changes nothing.
func Survivor(dir statedir.Files) (*Recovery, error) {
	member, err := dir.Member()
	stillJoining := err == nil && member.Pending != nil
	if isNotExist(err) || stillJoining {
		return nil, fault.New(fault.NotFound, "this machine is not in a mesh").Because("no-mesh").Try("--state DIR, with the folder of a controller")
	}
	if err != nil {
		return nil, err
	}

	r := &Recovery{Mesh: member.MeshName, files: dir, member: member}
	if r.mesh, err = member.MeshID(); err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}
	key, err := dir.NodeKey()
	if err != nil {
		return nil, err
	}
	if r.cache, err = view.Open(r.mesh, dir.View()); err != nil {
		return nil, fault.New(fault.Invalid, "%w", err).Try("restore it from a backup")
	}

	log := r.cache.Now().Log
	if log == nil || !log.IsController(key.ID()) {
		return nil, fault.New(fault.Conflict, "this machine is not a controller of mesh %q", member.MeshName).Try("again on a controller")
	}
	d, _ := log.Device(key.ID())
	r.self = d.ID
	r.Name = d.Name
	r.others = otherControllers(log, d.ID)

	stored, err := dir.Technician()
	if err != nil && !isNotExist(err) {
		return nil, err
	}
	r.AdminKey = newAdminKey(log, stored)
	return r, nil
}

// Removed returns the names of the other controllers, which Run revokes as controllers.
func (r *Recovery) Removed() []string { return deviceNames(r.others) }

// ChooseHistory makes the controller fetch newer signed changes from only one member, which is
// given by its name or its full ID.
func (r *Recovery) ChooseHistory(member string) error {
	id, err := identity.ParseNodeID(member)
	if d, named := r.cache.Now().Log.DeviceByName(member); named {
		id = d.ID
	} else if err != nil {
		return fault.New(fault.NotFound, "this controller knows no machine %.70q", member).Try("the name or the whole ID that warren status showed")
	}

	r.historySource = id.String()
	return nil
}

// Run makes the survivor the only controller. It may be repeated if it is interrupted. It signs
// with recoveryKey, the mesh's emergency key, or with the local admin's key if that is nil.
func (r *Recovery) Run(recoveryKey ed25519.PrivateKey, log *slog.Logger) error {
	revocations, err := fenceControllers(r.cache.Now().Log, r.others, "lost; "+r.Name+" was recovered alone", r.seed, recoveryKey, time.Now())
	if err != nil {
		return err
	}

	// Even with nobody to revoke, choosing a history needs a key, and a given key must be right.
	needsKey := r.historySource != "" || recoveryKey != nil
	if _, err := signingKey(r.cache.Now().Log, r.seed, recoveryKey); err != nil && needsKey {
		return missingSignerError(err)
	}

	for _, s := range revocations { // before the cluster changes, so that this machine rejects those controllers
		if _, err := r.cache.Revoke(s); err != nil {
			return err
		}
	}

	recovered, err := store.Recover(store.Config{Dir: r.files.Dir().Raft(), Self: r.self, Mesh: r.mesh, Log: log})
	switch {
	case errors.Is(err, store.ErrNothing): // the directory has no Raft state
		return fault.New(fault.Conflict, "%w", err).Try("warren restore FILE, or this on a controller that voted")
	case errors.Is(err, store.ErrInUse), errors.Is(err, store.ErrForeign):
		return fault.New(fault.Conflict, "%w", err)
	case err != nil:
		return fault.New(fault.Invalid, "%w", err).Try("warren restore FILE")
	}

	// Members remember checkpoints, the signed sizes and hashes of the audit log, and would take
	// lost records for tampering. So sign a statement of how many records still stand. That is none
	// if this controller was rolled back, since it is unknown where its log has forked. A rollback
	// shows as contradicting checkpoints, and is the only reason to recover a lone controller.
	undisputedRecords := recovered.Snapshot().Audit().Size()
	if len(r.others) == 0 || len(storedWitness(r.files, r.cache.Now().Log).Contradictions()) > 0 {
		undisputedRecords = 0
	}
	resumed := resumption{auditSize: undisputedRecords, documentFloor: recovered.Snapshot().Documents().Floor()}
	if err := saveResumption(r.files, r.cache.Now().Log, resumed, r.seed, recoveryKey); err != nil {
		return err
	}

	// Have the node ask the members at its next start.
	removed := append(r.member.Rescue.Removed, deviceIDs(r.others)...)
	entries := cmp.Or(r.member.Rescue.Entries, r.cache.Now().Log.Len())
	r.member.Rescue = statedir.Rescue{Time: time.Now(), Entries: entries, Pending: true, From: r.historySource, Removed: removed}
	return r.files.SaveMember(r.member)
}
