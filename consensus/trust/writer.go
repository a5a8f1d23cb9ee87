package trust

import (
	"fmt"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// thresholds say how many admins must sign each kind of entry. The effective number is
// min(threshold, number of admins), and never less than one.
type thresholds struct{ admin, controller, device, gateway, policy uint32 }

// Values for the allowRecovery parameter of writer.checkSigners.
const (
	adminsOnly          = false
	adminsOrRecoveryKey = true
)

// writer checks one entry of the trust log, and applies it in place to Log, a copy that is not
// shared yet. The entry is one of a batch, the entries that are appended together.
//
// Revocations are signed outside the log's chain of entries. One is "pending" until an entry
// "folds" it into the chain by listing its hash, which settles what was signed before it.
type writer struct {
	*Log
	batch *batch
	decodedEntry
}

// applyEntry checks the signers that the entry's body requires, and applies the body.
func (w *writer) applyEntry() error {
	switch body := w.entry.GetBody().(type) {
	case *warrenv1.Entry_Technician:
		if _, err := w.checkSigners(w.thresholds.admin, adminsOrRecoveryKey); err != nil {
			return err
		}
		return w.addTechnician(body.Technician)
	case *warrenv1.Entry_Controller:
		if _, err := w.checkSigners(w.thresholds.controller, adminsOnly); err != nil {
			return err
		}
		return w.addController(body.Controller)
	case *warrenv1.Entry_Mandate:
		// A mandate appoints a manager, who can then admit one customer's devices without an admin.
		if _, err := w.checkSigners(max(w.thresholds.admin, w.thresholds.device), adminsOnly); err != nil {
			return err
		}
		return w.applyMandate(body.Mandate)
	case *warrenv1.Entry_Device:
		if t, ok := w.signingManager(w.signers, w.Len()); ok {
			return w.applyManagerApproval(t, body.Device)
		}
		approver, err := w.checkSigners(w.deviceThreshold(body.Device.GetRoles()), adminsOnly)
		if err != nil {
			return err
		}

		d, err := w.parseDevice(body.Device)
		if err != nil {
			return err
		}
		d.Approver = approver
		return w.addDevice(d)
	case *warrenv1.Entry_Policy:
		if _, err := w.checkSigners(w.thresholds.policy, adminsOnly); err != nil {
			return err
		}
		return w.replacePolicy(body.Policy)
		// The following four kinds check their signers themselves.
	case *warrenv1.Entry_Admission:
		return w.applyAdmission(body.Admission)
	case *warrenv1.Entry_Renewal:
		return w.applyRenewal(body.Renewal)
	case *warrenv1.Entry_LateRenewal:
		return w.applyLateRenewal(body.LateRenewal)
	case *warrenv1.Entry_RecoveryKey:
		return w.replaceRecoveryKey(body.RecoveryKey)
	case *warrenv1.Entry_Genesis:
		return fmt.Errorf("%w: a second genesis", ErrInvalid)
	default:
		return fmt.Errorf("%w: an entry without body", ErrInvalid)
	}
}

// checkSigners requires the signatures of min(threshold, number of admins) valid admins, and
// returns the first admin's name. If allowRecovery is set, the recovery key is enough. A single
// signer without the right to sign invalidates the entry. Admins are counted as they were before
// this entry. Otherwise one admin could revoke the others, fold those revocations into the chain,
// and rule alone.
func (w *writer) checkSigners(threshold uint32, allowRecovery bool) (approver string, err error) {
	var signed, byRecovery int
	for _, key := range w.signers {
		if allowRecovery && key.Equal(w.recovery) {
			byRecovery++
			continue
		}

		name, admin, err := w.Inviter(key, w.decodedEntry.signedAt())
		if err != nil {
			return "", err
		}
		if !admin {
			return "", fmt.Errorf("%w: %s is no admin", ErrUnauthorised, name)
		}
		signed++
		if signed == 1 {
			approver = name
		}
	}

	need := min(int(threshold), w.batch.log.admins) // 0 only if no signer could pass above
	if byRecovery == 0 && signed < need {
		return "", fmt.Errorf("%w: %d admins signed, %d must", ErrUnauthorised, signed, need)
	}
	return approver, nil
}

// Inviter returns the name of the technician with a key and whether they are an admin, or an error
// if they may not sign this entry. It serves for any signer; the name comes from invite.Log.
func (w *writer) Inviter(key []byte, at time.Time) (name string, admin bool, err error) {
	return w.findSigner(key, at, w.Revoked)
}

// Revoked reports whether a target counts as revoked at this entry. It ignores a pending revocation
// that a later entry of the batch folds, since this entry came first. If the batch is partial, more
// entries follow that it cannot see yet. It then ignores every pending revocation, and notes in
// mustFold that one of those entries has to fold it.
func (w *writer) Revoked(kind warrenv1.RevocationKind, target []byte) bool {
	key := string(targetKey(kind, target))
	if _, later := w.batch.foldedTargets[key]; later {
		return w.folded.has(kind, target)
	}

	revoked := w.Log.Revoked(kind, target)
	if !revoked || !w.batch.isPartial || w.folded.has(kind, target) {
		return revoked
	}

	if !slices.Contains(w.mustFold, key) {
		w.mustFold = append(slices.Clip(w.mustFold), key)
	}
	return false
}

// Inviter returns the name of the technician with a key, and whether they are an admin. It fails if
// they are revoked or may not sign at that time.
func (l *Log) Inviter(key []byte, at time.Time) (name string, admin bool, err error) {
	return l.findSigner(key, at, l.Revoked)
}

func (l *Log) findSigner(key []byte, at time.Time, revoked func(warrenv1.RevocationKind, []byte) bool) (string, bool, error) {
	t, ok := l.technicians.get(key)
	if !ok {
		return "", false, fmt.Errorf("%w: key %s is no technician's", ErrUnauthorised, identity.NodeIDOf(key).Short())
	}
	if revoked(kindTechnician, key) {
		return "", false, fmt.Errorf("%w: technician %s", ErrRevoked, t.Name)
	}
	if err := t.checkValidAt(at); err != nil {
		return "", false, err
	}
	return t.Name, t.Admin, nil
}

func (t Technician) checkValidAt(at time.Time) error {
	if at.Before(t.NotBefore.Add(-signerClockSkew)) {
		return fmt.Errorf("%w: technician %s is in force from %s on, but the signer's or the controller's clock shows %s",
			ErrUnauthorised, t.Name, t.NotBefore.Format(time.RFC3339), at.UTC().Format(time.RFC3339))
	}
	if !t.NotAfter.IsZero() && !at.Before(t.NotAfter) {
		return fmt.Errorf("%w: technician %s was in force until %s, and the signer's or the controller's clock shows %s",
			ErrUnauthorised, t.Name, t.NotAfter.Format(time.RFC3339), at.UTC().Format(time.RFC3339))
	}
	return nil
}
