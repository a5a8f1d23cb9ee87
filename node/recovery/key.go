package recovery

import (
	"cmp"
	"crypto/ed25519"

	"warren/consensus/trust"
	"warren/node/fault"
	"warren/node/passphrase"
	"warren/node/statedir"
	"warren/node/view"
)

// AdminKey is the technician's key that a backup or a survivor has. If it is an admin's, it
// signs that the other controllers are out and that the audit log goes on from an older state.
type AdminKey struct {
	kept  statedir.Technician
	seed  []byte
	admin bool
}

func adminKey(log *trust.Log, kept statedir.Technician) AdminKey {
	t, _ := log.Technician(kept.Public())
	return AdminKey{kept: kept, seed: kept.Seed, admin: t.Admin && !t.Revoked}
}

// Locked tells that it is an admin's, and cannot sign without its passphrase.
func (k *AdminKey) Locked() bool { return k.admin && k.seed == nil }

// Unlock lets a locked key sign. It stays encrypted on disk.
func (k *AdminKey) Unlock(text string) (err error) {
	k.seed, err = passphrase.Open(k.kept.Sealed, text)
	return err
}

// Key is the key itself, once it is not locked.
func (k *AdminKey) Key() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(k.seed) }

// OwnKey reads the key of the admin who works from a machine. No node has to run.
func OwnKey(h statedir.Files) (AdminKey, error) {
	none := fault.New(fault.Denied, "no admin works from this machine").Try("again on an admin's machine, or with --recovery-key FILE")
	log, err := heldLog(h)
	kept, errKey := h.Technician()
	if err = cmp.Or(err, errKey); missing(err) {
		return AdminKey{}, none
	} else if err != nil {
		return AdminKey{}, err
	}
	if log != nil && adminKey(log, kept).admin {
		return adminKey(log, kept), nil
	}
	return AdminKey{}, none
}

// CheckKey says why a key is not the recovery key of the folder's mesh. Any key passes where there is no mesh.
func CheckKey(h statedir.Files, key ed25519.PrivateKey) error {
	log, _ := heldLog(h)
	if log == nil {
		return nil
	}
	return log.CheckRecoveryKey(key)
}

// heldLog reads a folder's trust log, which is nil until the machine is admitted.
func heldLog(h statedir.Files) (*trust.Log, error) {
	m, err := h.Member()
	if err != nil {
		return nil, err
	}
	mesh, err := m.MeshID()
	if err != nil {
		return nil, err
	}
	cache, err := view.Open(mesh, h.View())
	if err != nil {
		return nil, err
	}
	return cache.Now().Log, nil
}
