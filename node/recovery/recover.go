package recovery

import (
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

// Recovery makes a surviving controller the mesh's only controller, after the others are lost.
type Recovery struct {
	Mesh, Name string

	AdminKey
	self          identity.NodeID
	others        []trust.Device // the other controllers
	files         statedir.Files
	mesh          identity.MeshID
	cache         *view.Cache
	member        statedir.Member
	historySource string // see ChooseHistory
}

// Survivor prepares a Recovery from a controller's state directory, which must be locked. It
// changes nothing.
func Survivor(dir statedir.Files) (*Recovery, error) {
	m, err := dir.Member()
	stillJoining := err == nil && m.Pending != nil
	if isNotExist(err) || stillJoining {
		return nil, fault.New(fault.NotFound, "this machine is not in a mesh").Because("no-mesh").Try("--state DIR, with the folder of a controller")
	}
	if err != nil {
		return nil, err
	}

	r := &Recovery{Mesh: m.MeshName, files: dir, member: m}
	if r.mesh, err = m.MeshID(); err != nil {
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
		return nil, fault.New(fault.Conflict, "this machine is not a controller of mesh %q", m.MeshName).Try("again on a controller")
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

// Run makes the survivor the only controller. It may be repeated if it is
// interrupted.
func (r *Recovery) Run(recoveryKey ed25519.PrivateKey, log *slog.Logger) error {
	revocations, err := fenceControllers(r.cache.Now().Log, r.others, "lost; "+r.Name+" was recovered alone", r.seed, recoveryKey, time.Now())
	if err != nil {
		return err
	}
	if _, err := signingKey(r.cache.Now().Log, r.seed, recoveryKey); err != nil && (r.historySource != "" || recoveryKey != nil) {
		return needsSigner(err)
	}

	for _, s := range revocations { // before the cluster changes, so that this machine rejects those controllers
		if _, err := r.cache.Revoke(s); err != nil {
			return err
		}
	}

	recovered, err := store.Recover(store.Config{Dir: r.files.Dir().Raft(), Self: r.self, Mesh: r.mesh, Log: log})
	switch {
	case errors.Is(err, store.ErrNothing):
		return fault.New(fault.Conflict, "%w", err).Try("warren restore FILE, or this on a controller that voted")
	case errors.Is(err, store.ErrInUse), errors.Is(err, store.ErrForeign):
		return fault.New(fault.Conflict, "%w", err)
	case err != nil:
		return fault.New(fault.Invalid, "%w", err).Try("warren restore FILE")
	}

	// It is unknown at which record the audit log of a rolled-back controller has forked, so none
	// of its earlier checkpoints can count. A rollback is the only reason to recover a lone
	// controller.
	undisputed := recovered.Snapshot().Audit().Size()
	if len(r.others) == 0 || len(storedWitness(r.files, r.cache.Now().Log).Contradictions()) > 0 {
		undisputed = 0
	}
	if err := saveResumption(r.files, r.cache.Now().Log, undisputed, r.seed, recoveryKey); err != nil {
		return err
	}

	r.member.Rescue = statedir.Rescue{Time: time.Now(), Pending: true, From: r.historySource}
	return r.files.SaveMember(r.member)
}
