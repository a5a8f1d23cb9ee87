package keys

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/node/caller"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/passphrase"
	"warren/node/statedir"
)

// maxUnlockTime is the longest time for which a key can be unlocked.
const maxUnlockTime = 7 * 24 * time.Hour

type service struct{ keys *keys }

// Get implements KeyService.
func (s service) Get(ctx context.Context, _ *warrenv1.KeyRequest) (*warrenv1.KeyState, error) {
	return s.keys.keyState(ctx)
}

func (k *keys) keyState(ctx context.Context) (*warrenv1.KeyState, error) {
	t, keyFile, err := k.caller.Kept(ctx)
	if err != nil {
		return nil, err
	}

	out := &warrenv1.KeyState{Technician: t.Name, HasPassphrase: keyFile.Sealed != nil}
	if keyFile.Sealed != nil {
		seed, until := k.caller.Unlocked.Seed(time.Now())
		out.Locked, out.Until = seed == nil, directory.UnixOrZero(until)
	}
	return out, nil
}

func noPassphraseError(name string) error {
	return fault.New(fault.Conflict, "the key of %s has no passphrase", name).Try("warren technicians passphrase, to set one").Says(fault.NoPassphrase)
}

// Unlock implements KeyService.
func (s service) Unlock(ctx context.Context, req *warrenv1.KeyRequest) (*warrenv1.KeyState, error) {
	k := s.keys
	t, keyFile, err := k.caller.Kept(ctx)
	switch {
	case err != nil:
		return nil, err
	case req.GetSeconds() < 0 || req.GetSeconds() > int64(maxUnlockTime/time.Second):
		return nil, fault.New(fault.Invalid, "a key can be unlocked for up to 7 days").Try("--for 10h")
	case keyFile.Sealed == nil:
		return nil, noPassphraseError(t.Name)
	}

	seed, err := k.decryptSeed(ctx, keyFile, &warrenv1.KeyRequest{Passphrase: req.GetPassphrase()})
	if err != nil {
		return nil, err
	}

	duration := cmp.Or(time.Duration(req.GetSeconds())*time.Second, passphrase.WorkingDay)
	if caller.PasskeyOf(ctx).Name != "" { // A sign-in from a phone lasts only an hour.
		duration = min(duration, time.Hour)
	}
	k.caller.Unlocked.Hold(seed, duration)
	k.schedulePublish()

	k.keyFileMu.Lock()
	defer k.keyFileMu.Unlock()
	// The error is ignored, because a full disk must not keep the key locked. The next unlock tries
	// again.
	_ = passphrase.AddRecoveryCopy(k.caller.Files, k.caller.View.Now().Log, seed)
	return k.keyState(ctx)
}

// decryptSeed returns the key's seed, decrypted with the passphrase or the recovery key in req. It
// needs one of them even while the key is unlocked, so that somebody who finds the screen
// unattended cannot remove the passphrase.
func (k *keys) decryptSeed(ctx context.Context, keyFile statedir.Technician, req *warrenv1.KeyRequest) ([]byte, error) {
	if keyFile.Sealed == nil {
		return keyFile.Seed, nil
	}
	return k.caller.Unlocked.Guess(ctx, func() ([]byte, error) {
		if len(req.GetRecovery()) == ed25519.SeedSize {
			return passphrase.Recover(keyFile.Sealed, ed25519.NewKeyFromSeed(req.GetRecovery()))
		}
		return passphrase.Open(keyFile.Sealed, req.GetPassphrase())
	})
}

// Lock implements KeyService.
func (s service) Lock(ctx context.Context, _ *warrenv1.KeyRequest) (*warrenv1.KeyState, error) {
	t, keyFile, err := s.keys.caller.Kept(ctx)
	if err != nil {
		return nil, err
	}
	if keyFile.Sealed == nil {
		return nil, noPassphraseError(t.Name)
	}

	s.keys.caller.Unlocked.Lock()
	return s.keys.keyState(ctx)
}

// SetPassphrase implements KeyService. The key is unlocked afterwards.
func (s service) SetPassphrase(ctx context.Context, req *warrenv1.KeyRequest) (*warrenv1.KeyState, error) {
	k := s.keys
	if err := k.changePassphrase(ctx, req); err != nil {
		return nil, err
	}

	unpublished := k.publishProtection(ctx) != nil
	if unpublished {
		k.schedulePublish()
	}

	out, err := k.keyState(ctx)
	if err == nil {
		// Untold tells the user that the mesh has not learnt of the change yet.
		out.Untold = unpublished
	}
	return out, err
}

// changePassphrase encrypts the key with the request's new passphrase, or stores the key
// unencrypted if the new passphrase is empty.
func (k *keys) changePassphrase(ctx context.Context, req *warrenv1.KeyRequest) error {
	k.keyFileMu.Lock()
	defer k.keyFileMu.Unlock()

	t, keyFile, err := k.caller.Kept(ctx)
	switch next := req.GetNext(); {
	case err != nil:
		return err
	case t.ServiceAccount:
		return fault.New(fault.Denied, "%s is a service account, and nobody would be there to unlock its key", t.Name).Try("protect the state folder instead").
			Says(fault.ServiceAccount, t.Name)
	case next == "" && keyFile.Sealed == nil:
		return noPassphraseError(t.Name)
	}
	if err := passphrase.Check(req.GetNext()); err != nil {
		return err
	}

	seed, err := k.decryptSeed(ctx, keyFile, req)
	if err != nil {
		return err
	}
	if req.GetNext() == "" {
		defer k.caller.Unlocked.Lock()
		return k.caller.Files.ReplaceTechnician(statedir.Technician{Seed: seed, UID: keyFile.UID})
	}

	var recoveryKey ed25519.PublicKey
	// Only an admin's key can be opened with the recovery key, because nobody else should ever be
	// handed that key.
	if t.Admin {
		recoveryKey = k.caller.View.Now().Log.RecoveryKey()
	}
	sealed, err := passphrase.Seal(seed, req.GetNext(), recoveryKey)
	if err != nil {
		return err
	}
	k.caller.Unlocked.Hold(seed, passphrase.WorkingDay)
	return k.caller.Files.ReplaceTechnician(statedir.Technician{Sealed: sealed, UID: keyFile.UID})
}

// List implements KeyService. It returns the technicians whose keys have a passphrase.
func (s service) List(ctx context.Context, _ *warrenv1.KeyRequest) (*warrenv1.ProtectedKeys, error) {
	k := s.keys
	self, err := k.caller.WhoAdmin(ctx)
	if err != nil {
		return nil, err
	}

	versions, err := k.documents.List(ctx, document.KeyProtection)
	out := &warrenv1.ProtectedKeys{}
	for _, v := range versions {
		t, _ := k.caller.View.Now().Log.TechnicianByName(v.GetName())
		// A document counts only if the technician has signed it, is not revoked, and still has the
		// key that it names.
		if v.GetAuthor() == t.Name && !v.GetAuthorRevoked() && bytes.Equal(v.GetBody(), t.Key) {
			out.Technicians = append(out.Technicians, t.Name)
		}
	}

	// A key that was created with a passphrase cannot sign its document until it is first unlocked,
	// so the local key file is checked too.
	if keyFile, _ := k.caller.Files.Technician(); keyFile.Sealed != nil && !slices.Contains(out.GetTechnicians(), self.Name) {
		out.Technicians = append(out.Technicians, self.Name)
	}
	return out, err
}
