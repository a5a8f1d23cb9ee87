package recordings

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/plan"
	"warren/node/view"
	"warren/session/recording"
)

// keySharer gives new admins the keys of recordings that were made before they became admins. It
// runs on the machine of an admin who has those keys. It takes the list of admins from that
// machine's own trust log, so that no controller can get a key shared with anybody else.
type keySharer struct {
	recordings *Recordings
	wakeup     chan struct{}
	// admins holds the node keys of the admins' machines. It is nil unless this machine is one of
	// them.
	admins atomic.Pointer[[]ed25519.PublicKey]
}

// updateAdmins records the current admins, and starts a round of sharing if they have changed.
func (k *keySharer) updateAdmins(now view.Now, _ plan.Plan) error {
	if t, _ := now.Log.TechnicianOfNode(k.recordings.host.Machine.ID); !t.Admin || t.Revoked {
		k.admins.Store(nil)
		return nil
	}

	admins := adminNodeKeys(now.Log)
	previous := k.admins.Swap(&admins)
	isUnchanged := previous != nil && slices.EqualFunc(*previous, admins, func(a, b ed25519.PublicKey) bool { return a.Equal(b) })
	// There is nothing to share with a single admin, or if no grant of the policy asks for
	// recording.
	if !isUnchanged && len(admins) > 1 && now.Policy.HasRecord() {
		k.wake()
	}
	return nil
}

func (k *keySharer) wake() {
	select {
	case k.wakeup <- struct{}{}:
	default:
	}
}

// run shares keys whenever it is woken, until ctx ends. It repeats a failed round with back-off.
func (k *keySharer) run(ctx context.Context) error {
	backoff := retry.Backoff{First: 5 * time.Second, Max: 6 * time.Hour}
	var retryTimer <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-k.wakeup:
		case <-retryTimer:
		}

		if err := k.shareAllKeys(ctx); err != nil {
			k.recordings.host.Machine.Log.Debug("keys of recordings were not all passed on", "part", "recordings", "err", err)
			retryTimer = time.After(backoff.Next())
			continue
		}
		backoff.Reset()
		retryTimer = nil
	}
}

// shareAllKeys shares the keys of all recordings. It continues after a failure for one recording,
// and returns the last such error.
func (k *keySharer) shareAllKeys(ctx context.Context) (lastErr error) {
	req := &recordingv1.FindRequest{}
	for k.admins.Load() != nil {
		page, err := k.recordings.findRecordings(ctx, req)
		if err != nil {
			return err
		}
		if len(page.silent) > 0 {
			lastErr = fmt.Errorf("the controllers %v did not answer", page.silent)
		}

		for _, replicas := range page.recordings {
			if err := k.shareKey(ctx, replicas); err != nil {
				lastErr = err
			}
		}

		req.Before = page.nextCursor()
		if req.GetBefore() == "" {
			break
		}
	}
	return lastErr
}

// shareKey encrypts one recording's key to each admin who lacks it, and stores the results on the
// controllers.
func (k *keySharer) shareKey(ctx context.Context, replicas []replica) (errs error) {
	v := k.recordings.verifyReplicas(replicas)
	req := &recordingv1.AddKeysRequest{Node: v.node, Id: v.id}
	for _, admin := range k.adminsWithoutKey(v) {
		sealed, err := recording.SealKey(v.id, v.key, admin)
		if err != nil {
			return err
		}
		req.Keys = append(req.Keys, sealed)
	}
	if len(req.GetKeys()) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for _, holder := range v.playable {
		_, err := holder.client.AddKeys(ctx, req)
		errs = errors.Join(errs, err)
	}
	return errs
}

// adminsWithoutKey returns the admins' machines for which some replica of v has no key. It returns
// nil if this machine does not have the key itself.
func (k *keySharer) adminsWithoutKey(v *verifiedRecording) (out []ed25519.PublicKey) {
	admins := k.admins.Load()
	if admins == nil || v.key == nil {
		return nil
	}

	for _, admin := range *admins {
		node := identity.NodeIDOf(admin).String()
		isForAdmin := func(key *recordingv1.SealedKey) bool { return key.GetNode() == node }
		lacksKey := func(c replica) bool { return !slices.ContainsFunc(c.GetKeys(), isForAdmin) }
		// An admin has the key if the device put it into the header, or if every playable replica
		// has one that was shared later.
		if !slices.ContainsFunc(v.header.GetKeys(), isForAdmin) && slices.ContainsFunc(v.playable, lacksKey) {
			out = append(out, admin)
		}
	}
	return out
}
