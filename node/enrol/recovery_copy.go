package enrol

import (
	"warren/node/passphrase"
	"warren/node/statedir"
	"warren/node/view"
)

// AddRecoveryCopy lets the recovery key reset the passphrase that an admin has set while joining.
// The machine must have been admitted.
func AddRecoveryCopy(files statedir.Files, m statedir.Member, phrase string) error {
	stored, err := files.Technician()
	if err != nil || stored.Sealed == nil {
		return err
	}
	seed, err := passphrase.Open(stored.Sealed, phrase)
	if err != nil {
		return err
	}

	mesh, err := m.MeshID()
	if err != nil {
		return err
	}
	cache, err := view.Open(mesh, files.View())
	if err != nil {
		return err
	}
	return passphrase.AddRecoveryCopy(files, cache.Now().Log, seed)
}
