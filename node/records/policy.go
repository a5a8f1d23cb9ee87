package records

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/node/fault"
)

// ReplacePolicy signs and commits a policy text that the caller has validated, as the successor of
// revision, and returns the revision that has the text. It then updates the mandates, which let
// technicians manage one customer's devices, to match the customers that the text declares.
func (e *Editor) ReplacePolicy(ctx context.Context, key ed25519.PrivateKey, text []byte, revision uint64) (uint64, error) {
	revision, err := e.commitPolicyIfChanged(ctx, key, text, revision)
	if err != nil {
		return 0, err
	}

	p, _ := policy.Parse(text) // the caller has checked it
	if err := e.AlignMandates(ctx, key, p); err != nil {
		return 0, fault.New(fault.KindOf(err), "the policy is in force, but the managers' mandates were not brought in line with its customers: %w", err).
			Try("warren technicians, then warren technicians grant NAME --on customer:CODE --manage, or --manage=false")
	}
	return revision, nil
}

// SignPolicyAgain commits a new revision of the policy with the same text. Its purpose is the new
// trust log entry. A revocation removes rights at once, but frees its target's name and address
// only when a later entry includes it in the log's hash chain.
func (e *Editor) SignPolicyAgain(ctx context.Context, key ed25519.PrivateKey) error {
	snapshot := e.View.Now()
	_, revision := snapshot.Log.Policy()
	_, err := e.commitPolicy(ctx, key, snapshot.PolicyText, revision)
	return err
}

func (e *Editor) commitPolicyIfChanged(ctx context.Context, key ed25519.PrivateKey, text []byte, revision uint64) (uint64, error) {
	if currentHash, inForce := e.View.Now().Log.Policy(); currentHash == sha256.Sum256(text) {
		return inForce, nil
	}
	return e.commitPolicy(ctx, key, text, revision)
}

// commitPolicy commits text as the successor of revision. It retries if the trust log has grown
// meanwhile, and fails if somebody else has replaced the policy.
func (e *Editor) commitPolicy(ctx context.Context, key ed25519.PrivateKey, text []byte, revision uint64) (uint64, error) {
	hash := sha256.Sum256(text)
	const tries = 10
	for range tries {
		log := e.View.Now().Log
		switch currentHash, current := log.Policy(); {
		case currentHash == hash && current != revision: // the same text was committed meanwhile
			return current, nil
		case current != revision:
			return 0, fault.New(fault.Conflict, "somebody else has replaced the policy in the meantime; it is now at revision %d", current).Try("warren policy show").
				Says(fault.ChangedMeanwhile)
		}

		entry, err := trust.SignEntry(log.Draft(time.Now(), &warrenv1.PolicyRecord{Hash: hash[:], Revision: revision + 1}), key)
		if err != nil {
			return 0, err
		}
		_, err = e.Propose(ctx, &warrenv1.PolicyReplaced{Entry: entry, Policy: text, IfRevision: revision})
		if !errors.Is(err, state.ErrStale) {
			return revision + 1, err
		}

		if err := e.CatchUp(ctx); err != nil {
			return 0, err
		}
	}
	return 0, fault.New(fault.Unavailable, "too many changes at once").Try("again").Says(fault.TooManyChanges)
}

// FreeAddresses releases the IPv4 addresses of newly revoked machines, if the range is getting
// full. Otherwise, and after a failure here, the next entry that an admin signs releases them.
func (e *Editor) FreeAddresses(ctx context.Context, key ed25519.PrivateKey) {
	if taken, usable := e.View.Now().Log.IPv4Usage(); taken < usable*3/4 {
		return
	}
	if err := e.SignPolicyAgain(ctx, key); err != nil {
		e.Log.Warn("the addresses of revoked machines were not freed", "err", err)
	}
}
