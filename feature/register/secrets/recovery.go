package secrets

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"sync"

	continuityv1 "warren/api/warren/continuity/v1"
	"warren/api/warren/continuity/v1/continuityv1connect"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/statedir"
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
		return old.sharesNeeded() > 1 && old.hasRecoverySeal() && !old.doubtful
	}
	return req.GetCreate() || old.GetRecovery() != nil
}

// newRecoverySeal returns the RecoverySeal for seal to fill in. It has no key while a controller could
// open the secret with that key, and r.unsealedBecause then says why.
func (r *request) newRecoverySeal(ctx context.Context, old secret, requested bool) (*continuityv1.RecoverySeal, error) {
	holder, unanswered := r.locateRecoveryKey(ctx)
	switch {
	case holder != "" && requested:
		return nil, fault.New(fault.Conflict, "the recovery key still lies on controller %s, which could then open the secret", holder).
			Try("again after moving the key off that machine; warren status there names the file")
	case holder != "":
		r.unsealedBecause = "that key still lies on controller " + holder
	case unanswered != "" && !requested && !old.hasRecoverySeal():
		r.unsealedBecause = "controller " + unanswered + " is down or too old to say whether that key still lies there"
	default:
		return &continuityv1.RecoverySeal{Key: r.Host.Machine.Trust().RecoveryKey()}, nil
	}
	return &continuityv1.RecoverySeal{}, nil
}

// locateRecoveryKey asks the controllers for the recovery key. It returns the name of one that has it.
// Creating a mesh leaves the key on the first controller, so that one is returned as unanswered unless
// it has said, now or earlier, that the key is gone.
func (k *keeper) locateRecoveryKey(ctx context.Context) (holder, unanswered string) {
	log := k.Host.Machine.Trust()
	var controllers []trust.Device
	for _, id := range log.Controllers() {
		machine, _ := log.Device(id)
		controllers = append(controllers, machine)
	}
	slices.SortFunc(controllers, func(a, b trust.Device) int { return cmp.Compare(a.Sequence, b.Sequence) })

	ctx, cancel := context.WithTimeout(ctx, directory.OptionalWait)
	defer cancel()
	var asking sync.WaitGroup
	for _, machine := range controllers {
		asking.Go(func() { k.askForRecoveryKey(ctx, machine.ID) })
	}
	asking.Wait()

	for i, machine := range controllers {
		switch hasKey, answered := k.lastAnswer(machine.ID); {
		case hasKey:
			return machine.Name, ""
		case !answered && i == 0:
			unanswered = machine.Name
		}
	}
	return "", unanswered
}

func (k *keeper) askForRecoveryKey(ctx context.Context, id identity.NodeID) {
	client := controller.Client(&http.Client{Transport: k.Host.Controllers.To(id)}, continuityv1connect.NewRecoveryKeyServiceClient)
	if answer, err := client.Locate(ctx, &continuityv1.LocateRecoveryKeyRequest{}); err == nil {
		k.hasRecoveryKey.Store(id, answer.GetHere())
	}
}

func (k *keeper) lastAnswer(id identity.NodeID) (hasKey, answered bool) {
	answer, answered := k.hasRecoveryKey.Load(id)
	hasKey, _ = answer.(bool)
	return hasKey, answered
}

// watchRecoveryKey asks the controllers until the key is known to be gone from them, so that secrets are
// sealed to it also while the first controller is down.
func (k *keeper) watchRecoveryKey(ctx context.Context) {
	for _, id := range k.Host.Machine.Trust().Controllers() {
		if hasKey, answered := k.lastAnswer(id); hasKey || !answered {
			k.locateRecoveryKey(ctx)
			return
		}
	}
}

// Locate implements RecoveryKeyService on a controller. A file that cannot be read may have the key.
func (k *keeper) Locate(context.Context, *continuityv1.LocateRecoveryKeyRequest) (*continuityv1.LocateRecoveryKeyResponse, error) {
	text, err := os.ReadFile(k.Host.Machine.Files.Dir().Recovery())
	if err != nil {
		return &continuityv1.LocateRecoveryKeyResponse{Here: !errors.Is(err, fs.ErrNotExist)}, nil
	}

	key, _ := statedir.ReadRecoveryKey(text) // the file may have been emptied
	isCurrent := key != nil && k.Host.Machine.Trust().CheckRecoveryKey(key) == nil
	return &continuityv1.LocateRecoveryKeyResponse{Here: isCurrent}, nil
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
