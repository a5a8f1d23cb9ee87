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

// keyPasser gives admins the keys of the recordings from before their time. It works on the machine
// of an admin who has those keys, and takes the admins from that machine's own trust log, so that no
// controller can have a key passed to somebody else.
type keyPasser struct {
	recordings *Recordings
	due        chan struct{}
	// admins are the node keys of the admins' machines. It is nil unless this machine is one of them.
	admins atomic.Pointer[[]ed25519.PublicKey]
}

func (k *keyPasser) apply(now view.Now, _ plan.Plan) error {
	if t, _ := now.Log.TechnicianOfNode(k.recordings.host.Machine.ID); !t.Admin || t.Revoked {
		k.admins.Store(nil)
		return nil
	}
	admins := adminMachines(now.Log)
	before := k.admins.Swap(&admins)
	same := before != nil && slices.EqualFunc(*before, admins, func(a, b ed25519.PublicKey) bool { return a.Equal(b) })
	if !same && len(admins) > 1 && now.Policy.HasRecord() {
		k.wake()
	}
	return nil
}

func (k *keyPasser) wake() {
	select {
	case k.due <- struct{}{}:
	default:
	}
}

func (k *keyPasser) run(ctx context.Context) error {
	backoff := retry.Backoff{First: 5 * time.Second, Max: 6 * time.Hour}
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-k.due:
		case <-again:
		}
		if err := k.passAll(ctx); err != nil {
			k.recordings.host.Machine.Log.Debug("keys of recordings were not all passed on", "part", "recordings", "err", err)
			again = time.After(backoff.Next())
			continue
		}
		backoff.Reset()
		again = nil
	}
}

func (k *keyPasser) passAll(ctx context.Context) (failure error) {
	req := &recordingv1.FindRequest{}
	for k.admins.Load() != nil {
		p, err := k.recordings.find(ctx, req)
		if err != nil {
			return err
		}
		if len(p.silent) > 0 {
			failure = fmt.Errorf("the controllers %v did not answer", p.silent)
		}
		for _, copies := range p.recordings {
			if err := k.pass(ctx, copies); err != nil {
				failure = err
			}
		}
		req.Before = p.next()
		if req.GetBefore() == "" {
			break
		}
	}
	return failure
}

func (k *keyPasser) pass(ctx context.Context, copies []copyOn) (failure error) {
	v := k.recordings.verify(copies)
	req := &recordingv1.AddKeysRequest{Node: v.node, Id: v.id}
	for _, admin := range k.lacking(v) {
		sealed, err := recording.SealKey(v.id, v.key, admin)
		if err != nil {
			return err
		}
		req.Keys = append(req.Keys, sealed)
	}
	if len(req.GetKeys()) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	for _, c := range v.playable {
		_, err := c.client.AddKeys(ctx, req)
		failure = errors.Join(failure, err)
	}
	return failure
}

// lacking lists the admins' machines for which some copy has no key, if this machine has the key.
func (k *keyPasser) lacking(v *verified) (out []ed25519.PublicKey) {
	admins := k.admins.Load()
	if admins == nil || v.key == nil {
		return nil
	}
	for _, admin := range *admins {
		node := identity.NodeIDOf(admin).String()
		theirs := func(key *recordingv1.SealedKey) bool { return key.GetNode() == node }
		lacks := func(c copyOn) bool { return !slices.ContainsFunc(c.GetKeys(), theirs) }
		if !slices.ContainsFunc(v.header.GetKeys(), theirs) && slices.ContainsFunc(v.playable, lacks) {
			out = append(out, admin)
		}
	}
	return out
}
