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

// maxUnlocked is the longest time for which a key can be unlocked.
const maxUnlocked = 7 * 24 * time.Hour

type service struct{ keys *keys }

// Get implements KeyService.
func (s service) Get(ctx context.Context, _ *warrenv1.KeyRequest) (*warrenv1.KeyState, error) {
	return s.keys.state(ctx)
}

func (k *keys) state(ctx context.Context) (*warrenv1.KeyState, error) {
	t, kept, err := k.caller.Kept(ctx)
	if err != nil {
		return nil, err
	}
	out := &warrenv1.KeyState{Technician: t.Name, HasPassphrase: kept.Sealed != nil}
	if kept.Sealed != nil {
		seed, until := k.caller.Unlocked.Seed(time.Now())
		out.Locked, out.Until = seed == nil, directory.UnixOrZero(until)
	}
	return out, nil
}

func noPassphrase(name string) error {
	return fault.New(fault.Conflict, "the key of %s has no passphrase", name).Try("warren technicians passphrase, to set one")
}

// Unlock implements KeyService.
func (s service) Unlock(ctx context.Context, req *warrenv1.KeyRequest) (*warrenv1.KeyState, error) {
	k := s.keys
	t, kept, err := k.caller.Kept(ctx)
	switch {
	case err != nil:
		return nil, err
	case req.GetSeconds() < 0 || req.GetSeconds() > int64(maxUnlocked/time.Second):
		return nil, fault.New(fault.Invalid, "a key can be unlocked for up to 7 days").Try("--for 10h")
	case kept.Sealed == nil:
		return nil, noPassphrase(t.Name)
	}
	seed, err := k.open(ctx, kept, &warrenv1.KeyRequest{Passphrase: req.GetPassphrase()})
	if err != nil {
		return nil, err
	}
	length := cmp.Or(time.Duration(req.GetSeconds())*time.Second, passphrase.WorkingDay)
	if caller.PasskeyOf(ctx).Name != "" { // a phone's sign-in lasts no longer
		length = min(length, time.Hour)
	}
	k.caller.Unlocked.Hold(seed, length)
	k.tellLater()

	k.changing.Lock()
	defer k.changing.Unlock()
	_ = passphrase.AddRecoveryCopy(k.caller.Files, k.caller.View.Now().Log, seed) // a full disk must not keep the key locked; the next unlock tries again
	return k.state(ctx)
}

// open returns the seed for what the request proves. That the key is unlocked proves nothing:
// whoever finds the screen unattended must not take the passphrase off.
func (k *keys) open(ctx context.Context, kept statedir.Technician, req *warrenv1.KeyRequest) ([]byte, error) {
	if kept.Sealed == nil {
		return kept.Seed, nil
	}
	return k.caller.Unlocked.Guess(ctx, func() ([]byte, error) {
		if len(req.GetRecovery()) == ed25519.SeedSize {
			return passphrase.Recover(kept.Sealed, ed25519.NewKeyFromSeed(req.GetRecovery()))
		}
		return passphrase.Open(kept.Sealed, req.GetPassphrase())
	})
}

// Lock implements KeyService.
func (s service) Lock(ctx context.Context, _ *warrenv1.KeyRequest) (*warrenv1.KeyState, error) {
	t, kept, err := s.keys.caller.Kept(ctx)
	if err != nil {
		return nil, err
	}
	if kept.Sealed == nil {
		return nil, noPassphrase(t.Name)
	}
	s.keys.caller.Unlocked.Lock()
	return s.keys.state(ctx)
}

// SetPassphrase implements KeyService. The key is unlocked afterwards.
func (s service) SetPassphrase(ctx context.Context, req *warrenv1.KeyRequest) (*warrenv1.KeyState, error) {
	k := s.keys
	if err := k.set(ctx, req); err != nil {
		return nil, err
	}
	untold := k.tell(ctx) != nil
	if untold {
		k.tellLater()
	}
	out, err := k.state(ctx)
	if err == nil {
		out.Untold = untold
	}
	return out, err
}

func (k *keys) set(ctx context.Context, req *warrenv1.KeyRequest) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	t, kept, err := k.caller.Kept(ctx)
	switch next := req.GetNext(); {
	case err != nil:
		return err
	case t.ServiceAccount:
		return fault.New(fault.Denied, "%s is a service account, and nobody would be there to unlock its key", t.Name).Try("protect the state folder instead")
	case next == "" && kept.Sealed == nil:
		return noPassphrase(t.Name)
	}
	if err := passphrase.Check(req.GetNext()); err != nil {
		return err
	}
	seed, err := k.open(ctx, kept, req)
	if err != nil {
		return err
	}
	if req.GetNext() == "" {
		defer k.caller.Unlocked.Lock()
		return k.caller.Files.ReplaceTechnician(statedir.Technician{Seed: seed, UID: kept.UID})
	}
	var recovery ed25519.PublicKey
	if t.Admin { // nobody else should ever be handed the recovery key
		recovery = k.caller.View.Now().Log.RecoveryKey()
	}
	sealed, err := passphrase.Seal(seed, req.GetNext(), recovery)
	if err != nil {
		return err
	}
	k.caller.Unlocked.Hold(seed, passphrase.WorkingDay)
	return k.caller.Files.ReplaceTechnician(statedir.Technician{Sealed: sealed, UID: kept.UID})
}

// List implements KeyService.
func (s service) List(ctx context.Context, _ *warrenv1.KeyRequest) (*warrenv1.ProtectedKeys, error) {
	k := s.keys
	self, err := k.caller.WhoAdmin(ctx)
	if err != nil {
		return nil, err
	}
	all, err := k.documents.List(ctx, document.KeyProtection)
	out := &warrenv1.ProtectedKeys{}
	for _, v := range all {
		t, _ := k.caller.View.Now().Log.TechnicianByName(v.GetName())
		if v.GetAuthor() == t.Name && !v.GetAuthorRevoked() && bytes.Equal(v.GetBody(), t.Key) {
			out.Technicians = append(out.Technicians, t.Name)
		}
	}

	// A key that has had its passphrase from the start signs its document when it is first unlocked.
	if kept, _ := k.caller.Files.Technician(); kept.Sealed != nil && !slices.Contains(out.GetTechnicians(), self.Name) {
		out.Technicians = append(out.Technicians, self.Name)
	}
	return out, err
}
