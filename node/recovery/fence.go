package recovery

import (
	"crypto/ed25519"
	"errors"
	"io/fs"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
)

// otherControllers returns all controllers but self. A restore or a recovery must fence them off,
// so that they cannot continue the old cluster if they come back.
func otherControllers(log *trust.Log, self identity.NodeID) []trust.Device {
	var out []trust.Device
	for _, id := range log.Controllers() {
		if id == self {
			continue
		}
		d, ok := log.Device(id)
		if !ok {
			d.ID = id
			d.Name = id.Short()
		}
		out = append(out, d)
	}
	return out
}

func deviceNames(list []trust.Device) []string {
	var out []string
	for _, d := range list {
		out = append(out, d.Name)
	}
	return out
}

func deviceIDs(list []trust.Device) []string {
	var out []string
	for _, d := range list {
		out = append(out, d.ID.String())
	}
	return out
}

// fenceControllers signs a revocation of the controller role for each machine in list. It needs
// either recoveryKey, or a technicianSeed that is an admin's.
func fenceControllers(log *trust.Log, list []trust.Device, reason string, technicianSeed []byte, recoveryKey ed25519.PrivateKey, now time.Time) ([]*warrenv1.Statement, error) {
	if len(list) == 0 {
		return nil, nil
	}

	key, err := signingKey(log, technicianSeed, recoveryKey)
	if err != nil {
		return nil, fault.New(fault.Denied, "the mesh has other controllers (%s), and %w", strings.Join(deviceNames(list), ", "), err).
			Try("--recovery-key FILE, or have an admin revoke them first").Because("no-key")
	}

	var out []*warrenv1.Statement
	for _, d := range list {
		s, err := trust.SignRevocation(log.Mesh(), warrenv1.RevocationKind_REVOCATION_KIND_CONTROLLER, d.ID[:], reason, now, key)
		if err != nil {
			return nil, err
		}
		if _, err := log.Revoke(s); err != nil { // a dry run: log is immutable
			return nil, fault.New(fault.Denied, "remove %s from the controllers: %w", d.Name, err)
		}
		out = append(out, s)
	}
	return out, nil
}

// signingKey returns the recovery key if one is given, and otherwise the technician's key if that
// technician is an admin.
func signingKey(log *trust.Log, technicianSeed []byte, recoveryKey ed25519.PrivateKey) (ed25519.PrivateKey, error) {
	if recoveryKey != nil {
		return recoveryKey, log.CheckRecoveryKey(recoveryKey)
	}

	if len(technicianSeed) == ed25519.SeedSize {
		key := ed25519.NewKeyFromSeed(technicianSeed)
		public, _ := key.Public().(ed25519.PublicKey)
		if t, ok := log.Technician(public); ok && t.Admin && !t.Revoked {
			return key, nil
		}
	}
	return nil, errNoAdmin
}

var errNoAdmin = errors.New("no admin's key is here to remove them from the controllers")

// missingSignerError rewords an error of signingKey for the user, when the key is needed not to
// revoke controllers, but to make members discard the changes that the restored controller lacks.
func missingSignerError(err error) error {
	if errors.Is(err, errNoAdmin) {
		err = errors.New("members give up newer changes only on an admin's word, and no admin's key is here")
	}
	return fault.New(fault.Denied, "%w", err).Try("--recovery-key FILE, with this mesh's recovery key").Because("no-key")
}

func isNotExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }
