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

// ReplacePolicy signs a text that the caller has checked, in place of a revision, and gives the
// revision that has it. The mandates follow the customers that the text declares.
func (e *Editor) ReplacePolicy(ctx context.Context, key ed25519.PrivateKey, text []byte, revision uint64) (uint64, error) {
	revision, err := e.orderChangedPolicy(ctx, key, text, revision)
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

// SignPolicyAgain gives the policy a new revision with the same text. Its entry folds the revocations into the log.
func (e *Editor) SignPolicyAgain(ctx context.Context, key ed25519.PrivateKey) error {
	now := e.View.Now()
	_, revision := now.Log.Policy()
	_, err := e.orderPolicy(ctx, key, now.PolicyText, revision)
	return err
}

func (e *Editor) orderChangedPolicy(ctx context.Context, key ed25519.PrivateKey, text []byte, revision uint64) (uint64, error) {
	if held, inForce := e.View.Now().Log.Policy(); held == sha256.Sum256(text) {
		return inForce, nil
	}
	return e.orderPolicy(ctx, key, text, revision)
}

func (e *Editor) orderPolicy(ctx context.Context, key ed25519.PrivateKey, text []byte, revision uint64) (uint64, error) {
	hash := sha256.Sum256(text)
	const tries = 10
	for range tries {
		log := e.View.Now().Log
		switch held, now := log.Policy(); {
		case held == hash && now != revision:
			return now, nil
		case now != revision:
			return 0, fault.New(fault.Conflict, "somebody else has replaced the policy in the meantime; it is now at revision %d", now).Try("warren policy show")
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
	return 0, fault.New(fault.Unavailable, "too many changes at once").Try("again")
}

// FreeAddresses makes the IPv4 addresses of machines that were just revoked available, if the range is
// getting full. Otherwise they wait for an admin's next entry, which also makes up for a failure here.
func (e *Editor) FreeAddresses(ctx context.Context, key ed25519.PrivateKey) {
	if taken, usable := e.View.Now().Log.IPv4Usage(); taken < usable*3/4 {
		return
	}
	if err := e.SignPolicyAgain(ctx, key); err != nil {
		e.Log.Warn("the addresses of revoked machines were not freed", "err", err)
	}
}
