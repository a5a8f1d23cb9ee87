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

// Recovery is a survivor that is to go on alone.
type Recovery struct {
	Mesh, Name string

	AdminKey
	self   identity.NodeID
	others []trust.Device
	files  statedir.Files
	mesh   identity.MeshID
	cache  *view.Cache
	member statedir.Member
	from   string // see ChooseHistory
}

// Survivor looks at the folder of a controller; nothing is changed. The folder
// must be locked.
func Survivor(h statedir.Files) (*Recovery, error) {
	m, err := h.Member()
	if missing(err) || err == nil && m.Pending != nil {
		return nil, fault.New(fault.NotFound, "this machine is not in a mesh").Because("no-mesh").Try("--state DIR, with the folder of a controller")
	}
	if err != nil {
		return nil, err
	}
	r := &Recovery{Mesh: m.MeshName, files: h, member: m}
	if r.mesh, err = m.MeshID(); err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}
	key, err := h.NodeKey()
	if err != nil {
		return nil, err
	}
	if r.cache, err = view.Open(r.mesh, h.View()); err != nil {
		return nil, fault.New(fault.Invalid, "%w", err).Try("restore it from a backup")
	}
	log := r.cache.Now().Log
	if log == nil || !log.IsController(key.ID()) {
		return nil, fault.New(fault.Conflict, "this machine is not a controller of mesh %q", m.MeshName).Try("again on a controller")
	}
	d, _ := log.Device(key.ID())
	r.self = d.ID
	r.Name = d.Name
	r.others = others(log, d.ID)
	kept, err := h.Technician()
	if err != nil && !missing(err) {
		return nil, err
	}
	r.AdminKey = adminKey(log, kept)
	return r, nil
}

// Removed are the controllers that lose their right to order.
func (r *Recovery) Removed() []string { return names(r.others) }

// ChooseHistory has the controller catch up from one member alone, given by its name or its whole ID.
func (r *Recovery) ChooseHistory(member string) error {
	id, err := identity.ParseNodeID(member)
	if d, named := r.cache.Now().Log.DeviceByName(member); named {
		id = d.ID
	} else if err != nil {
		return fault.New(fault.NotFound, "this controller knows no machine %.70q", member).Try("the name or the whole ID that warren status showed")
	}
	r.from = id.String()
	return nil
}

// Run makes the survivor the only controller. It may be repeated if it is
// interrupted.
func (r *Recovery) Run(recovery ed25519.PrivateKey, log *slog.Logger) error {
	revocations, err := fence(r.cache.Now().Log, r.others, "lost; "+r.Name+" was recovered alone", r.seed, recovery, time.Now())
	if err != nil {
		return err
	}
	if _, err := signer(r.cache.Now().Log, r.seed, recovery); err != nil && (r.from != "" || recovery != nil) {
		return needsSigner(err)
	}
	for _, s := range revocations { // first: from now on this machine refuses them
		if _, err := r.cache.Revoke(s); err != nil {
			return err
		}
	}
	went, err := store.Recover(store.Config{Dir: r.files.Dir().Raft(), Self: r.self, Mesh: r.mesh, Log: log})
	switch {
	case errors.Is(err, store.ErrNothing):
		return fault.New(fault.Conflict, "%w", err).Try("warren restore FILE, or this on a controller that voted")
	case errors.Is(err, store.ErrInUse), errors.Is(err, store.ErrForeign):
		return fault.New(fault.Conflict, "%w", err)
	case err != nil:
		return fault.New(fault.Invalid, "%w", err).Try("warren restore FILE")
	}

	// Nobody knows at which record the audit log of a rolled-back controller has forked, so none of
	// its earlier checkpoints can count. A controller that was alone is recovered for no other reason.
	undisputed := went.Snapshot().Audit().Size()
	if len(r.others) == 0 || len(storedWitness(r.files, r.cache.Now().Log).Contradictions()) > 0 {
		undisputed = 0
	}
	if err := resumed(r.files, r.cache.Now().Log, undisputed, r.seed, recovery); err != nil {
		return err
	}

	r.member.Rescue = statedir.Rescue{Time: time.Now(), Pending: true, From: r.from}
	return r.files.SaveMember(r.member)
}
