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

// The values of Secret.Recovery. It is empty for a secret that is not meant for the recovery key.
const (
	recoverySealed   = "sealed"
	recoveryPending  = "pending"
	recoveryReplaced = "replaced"
)

// recoveryState says whether the mesh's recovery key opens a secret.
func (s sealed) recoveryState(log *trust.Log) string {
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

// wantsRecovery reports whether the next version of a secret, which takes needs readers, is meant for
// the recovery key. One key alone would open a break-glass secret, so that takes a request.
func wantsRecovery(old secret, req *continuityv1.SaveSecretRequest, needs int) bool {
	switch {
	case req.Recovery != nil:
		return req.GetRecovery()
	case needs > 1:
		isVouchedFor := !old.doubtful || len(req.GetRecoveryKey()) > 0
		return old.sharesNeeded() > 1 && old.hasRecoverySeal() && isVouchedFor
	}
	return req.GetCreate() || old.GetRecovery() != nil
}

// newRecoverySeal returns the RecoverySeal for seal to fill in. It has no key while a controller could
// open the secret with that key, and r.unsealedBecause then says why.
func (r *request) newRecoverySeal(ctx context.Context, old secret, requested bool) (*continuityv1.RecoverySeal, error) {
	r.askForRecoveryKey(ctx)
	log := r.Host.Machine.Trust()
	holder, unanswered := r.locateRecoveryKey()
	wasSealed := old.recoveryState(log) == recoverySealed && !old.doubtful // so its author knew the key to be gone
	switch {
	case holder != "" && requested:
		return nil, fault.New(fault.Conflict, "the recovery key still lies on controller %s, which could then open the secret", holder).
			Try("again after moving the key off that machine: recovery.txt in its state folder, or the file that warren init has saved")
	case holder != "":
		r.unsealedBecause = "that key still lies on controller " + holder
	case unanswered == "" || wasSealed:
		return &continuityv1.RecoverySeal{Key: log.RecoveryKey()}, nil
	case requested:
		return nil, fault.New(fault.Unavailable, "controller %s is down or too old to say whether the recovery key still lies there", unanswered).
			Try("again after starting or upgrading it; if it is lost, warren technicians replace-recovery-key")
	default:
		r.unsealedBecause = "controller " + unanswered + " is down or too old to say whether that key still lies there"
	}
	return &continuityv1.RecoverySeal{}, nil
}

// unsealedProblems names the secrets that are meant for the recovery key and that it does not open, as far
// as this machine's technician may change them. A key that lies on a controller is a problem of its own.
func (k *keeper) unsealedProblems() []problem.Problem {
	latest := k.copy.latest.Load()
	if latest == nil {
		return nil
	}
	if holder, _ := k.locateRecoveryKey(); holder != "" {
		return nil
	}

	log := k.Host.Machine.Trust()
	self, _ := log.TechnicianOfNode(k.Host.Machine.ID)
	visible := k.visibleTo(self)
	var names []string
	for _, s := range latest.secrets {
		mayChange := (self.Admin || s.doc.Author == self.Name) && s.keptAs == "" && store.SeesSecretsOf(visible, s.customer)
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

// openWithRecoveryKey returns the password of a secret that is sealed to the recovery key with this seed.
// A key that was replaced works only for admins, who need it to seal the secret again.
func (r *request) openWithRecoveryKey(s sealed, seed []byte) (string, error) {
	if len(seed) != ed25519.SeedSize {
		return "", fault.New(fault.Invalid, "that is not a recovery key").Try("--recovery-key FILE")
	}
	key := ed25519.NewKeyFromSeed(seed)
	public := key[ed25519.SeedSize:]
	log := r.Host.Machine.Trust()
	if err := log.CheckRecoveryKey(key); err != nil && (!r.caller.Admin || !log.WasRecoveryKey(public)) {
		return "", fault.New(fault.Denied, "%w", err).Try("the newest recovery key of the mesh %s", log.Name())
	}

	switch {
	case !s.hasRecoverySeal():
		return "", fault.New(fault.Denied, "secret %q is not sealed to the recovery key", s.name).Try("ask one of its readers; warren secrets lists them")
	case !bytes.Equal(s.GetRecovery().GetKey(), public):
		return "", fault.New(fault.Denied, "secret %q is sealed to another of the mesh's recovery keys", s.name).
			Try("the recovery key that was valid when the secret was last changed")
	}

	password, err := s.openRecoverySeal(key)
	if err != nil {
		return "", opener{sealed: s}.damagedError()
	}
	return password, nil
}
