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

// AdminKey is the technician's key from a backup or from a surviving controller. If it is an
// admin's, it signs the revocation of the other controllers, and the statement that the audit log
// continues from an older state.
type AdminKey struct {
	stored  statedir.Technician // the key as it is on disk, possibly encrypted
	seed    []byte              // nil while the key is locked
	isAdmin bool
}

func newAdminKey(log *trust.Log, stored statedir.Technician) AdminKey {
	t, _ := log.Technician(stored.Public())
	return AdminKey{stored: stored, seed: stored.Seed, isAdmin: t.Admin && !t.Revoked}
}

// Locked reports whether the key is an admin's, and needs its passphrase before it can sign.
func (k *AdminKey) Locked() bool { return k.isAdmin && k.seed == nil }

// Unlock decrypts a locked key with its passphrase. The key stays encrypted on disk.
func (k *AdminKey) Unlock(text string) (err error) {
	k.seed, err = passphrase.Open(k.stored.Sealed, text)
	return err
}

// Key returns the private key, which must not be locked.
func (k *AdminKey) Key() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(k.seed) }

// OwnKey reads the key of the admin who works from this machine. The node need not be running.
func OwnKey(dir statedir.Files) (AdminKey, error) {
	errNoKey := fault.New(fault.Denied, "no admin works from this machine").Try("again on an admin's machine, or with --recovery-key FILE")
	log, err := loadTrustLog(dir)
	stored, errKey := dir.Technician()
	if err = cmp.Or(err, errKey); isNotExist(err) {
		return AdminKey{}, errNoKey
	} else if err != nil {
		return AdminKey{}, err
	}

	if log != nil && newAdminKey(log, stored).isAdmin {
		return newAdminKey(log, stored), nil
	}
	return AdminKey{}, errNoKey
}

// CheckKey returns an error if key is not the recovery key of the state directory's mesh. Any key
// passes if there is no mesh.
func CheckKey(dir statedir.Files, key ed25519.PrivateKey) error {
	log, _ := loadTrustLog(dir)
	if log == nil {
		return nil
	}
	return log.CheckRecoveryKey(key)
}

// loadTrustLog reads a state directory's trust log, which is nil until the machine is admitted.
func loadTrustLog(dir statedir.Files) (*trust.Log, error) {
	m, err := dir.Member()
	if err != nil {
		return nil, err
	}
	mesh, err := m.MeshID()
	if err != nil {
		return nil, err
	}

	cache, err := view.Open(mesh, dir.View())
	if err != nil {
		return nil, err
	}
	return cache.Now().Log, nil
}
