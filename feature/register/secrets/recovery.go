package secrets

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"time"

	continuityv1 "warren/api/warren/continuity/v1"
	"warren/consensus/trust"
	"warren/feature/register/store"
	"warren/node/fault"
	"warren/node/problem"
)

// The values of Secret.Recovery. The field is empty for a secret that is not meant for the recovery
// key.
const (
	// recoverySealed means that the current recovery key opens the secret.
	recoverySealed = "sealed"
	// recoveryPending means that the secret has yet to be sealed to the recovery key.
	recoveryPending = "pending"
	// recoveryReplaced means that an earlier recovery key opens the secret.
	recoveryReplaced = "replaced"
)

// recoveryState returns the value of Secret.Recovery for s.
func (s sealedSecret) recoveryState(log *trust.Log) string {
	switch {
	case s.GetRecovery() == nil:
		return ""
	case !s.hasRecoverySeal():
		return recoveryPending
	case !bytes.Equal(s.GetRecovery().GetKey(), log.RecoveryKey()):
		return recoveryReplaced
	}
	return recoverySealed
}

// wantsRecovery reports whether the next version of a secret should be sealed to the recovery key.
// sharesNeeded is the number of readers that it takes to open that version.
//
// The recovery key alone would open a break-glass secret. Such a secret is therefore sealed to the
// key only on explicit request, or if its previous, trusted version was a break-glass secret with
// such a seal.
func wantsRecovery(old secret, req *continuityv1.SaveSecretRequest, sharesNeeded int) bool {
	switch {
	case req.Recovery != nil:
		return req.GetRecovery()
	case sharesNeeded > 1:
		isVouchedFor := !old.doubtful || len(req.GetRecoveryKey()) > 0
		return old.sharesNeeded() > 1 && old.hasRecoverySeal() && isVouchedFor
	}
	return req.GetCreate() || old.GetRecovery() != nil
}

// newRecoverySeal returns the RecoverySeal for the next version of a secret. It sets only the
// public recovery key; sealPassword fills in the rest.
//
// While the recovery key may be on a controller, the secret must not be sealed to it. If the caller
// has explicitly asked for the seal, that is an error. Otherwise the result is empty, and
// r.unsealedBecause says why.
func (r *request) newRecoverySeal(ctx context.Context, old secret, isExplicit bool) (*continuityv1.RecoverySeal, error) {
	r.queryKeyLocation(ctx)
	log := r.Host.Machine.Trust()
	holder, unconfirmed := r.locateRecoveryKey()
	// If the old version was sealed to the key, its author knew that the key had left the
	// controllers.
	wasSealed := old.recoveryState(log) == recoverySealed && !old.doubtful

	switch {
	case holder != "" && isExplicit:
		return nil, fault.New(fault.Conflict, "the recovery key still lies on controller %s, which could then open the secret", holder).
			Try("again after moving the key off that machine: recovery.txt in its state folder, or the file that warren init has saved").
			Says(fault.RecoveryKeyExposed, holder)
	case holder != "":
		r.unsealedBecause = "that key still lies on controller " + holder
	case unconfirmed == "" || wasSealed:
		return &continuityv1.RecoverySeal{Key: log.RecoveryKey()}, nil
	case isExplicit:
		return nil, fault.New(fault.Unavailable, "controller %s is down or too old to say whether the recovery key still lies there", unconfirmed).
			Try("again after starting or upgrading it; if it is lost, warren technicians replace-recovery-key").Says(fault.RecoveryKeyExposed, unconfirmed)
	default:
		r.unsealedBecause = "controller " + unconfirmed + " is down or too old to say whether that key still lies there"
	}
	return &continuityv1.RecoverySeal{}, nil
}

// unsealedProblems reports the secrets that are meant for the recovery key, but that the current
// key does not open. It lists only secrets that this machine's technician may change. It reports
// nothing while the key is on a controller, since that is reported as a separate problem.
func (v *vault) unsealedProblems() []problem.Problem {
	latest := v.copy.latest.Load()
	if latest == nil {
		return nil
	}
	if holder, _ := v.locateRecoveryKey(); holder != "" {
		return nil
	}

	log := v.Host.Machine.Trust()
	self, _ := log.TechnicianOfNode(v.Host.Machine.ID)
	visible := v.visibleTo(self)
	var names []string
	for _, s := range latest.secrets {
		mayChange := (self.Admin || s.doc.Author == self.Name) && s.localName == "" && store.SeesSecretsOf(visible, s.customer)
		if mayChange && s.GetRecovery() != nil && s.recoveryState(log) != recoverySealed {
			names = append(names, s.name)
		}
	}
	if len(names) == 0 || !self.Active(time.Now()) {
		return nil
	}

	listed := fault.FirstNames(names)
	return []problem.Problem{{
		Code: problem.SecretsUnsealed, Severity: problem.Info, Target: problem.Here, Args: []string{listed},
		Summary: "the recovery key does not open these secrets until they are sealed again: " + listed,
		Hint:    "as a reader of each, warren secrets set NAME --recovery",
	}}
}

// openWithRecoveryKey decrypts a secret's password with the recovery key that has the given seed.
// Only admins may use a recovery key that has been replaced; they need it to seal the secret to the
// new key.
func (r *request) openWithRecoveryKey(s sealedSecret, seed []byte) (string, error) {
	if len(seed) != ed25519.SeedSize {
		return "", fault.New(fault.Invalid, "that is not a recovery key").Try("--recovery-key FILE").Says(fault.WrongRecoveryKey)
	}

	key := ed25519.NewKeyFromSeed(seed)
	public := key[ed25519.SeedSize:]
	log := r.Host.Machine.Trust()
	if err := log.CheckRecoveryKey(key); err != nil && (!r.caller.Admin || !log.WasRecoveryKey(public)) {
		return "", fault.New(fault.Denied, "%w", err).Try("the newest recovery key of the mesh %s", log.Name()).Says(fault.WrongRecoveryKey)
	}

	switch {
	case !s.hasRecoverySeal():
		return "", fault.New(fault.Denied, "secret %q is not sealed to the recovery key", s.name).Try("ask one of its readers; warren secrets lists them")
	case !bytes.Equal(s.GetRecovery().GetKey(), public):
		return "", fault.New(fault.Denied, "secret %q is sealed to another of the mesh's recovery keys", s.name).
			Try("the recovery key that was valid when the secret was last changed").Says(fault.WrongRecoveryKey)
	}

	password, err := s.openRecoverySeal(key)
	if err != nil {
		return "", opener{sealedSecret: s}.damagedError()
	}
	return password, nil
}
