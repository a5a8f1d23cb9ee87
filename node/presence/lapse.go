package presence

import (
	"context"
	"slices"
	"time"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh"
	"warren/node/fault"
)

// recheckInterval is how often Lapse checks even without news of the trust log or the policy. The
// plan, which lists this machine's permitted peers, is recomputed only some time after such news.
const recheckInterval = time.Second

// Lapse waits until the technician in ctx may no longer have a session on d, and returns the
// reason. It returns nil when ctx ends. The device also ends the session, but has no tunnel left
// through which to say so.
func (t *Tracker) Lapse(ctx context.Context, d trust.Device) error {
	for {
		watch := t.cfg.View.Watch()
		if err := t.Stands(ctx, d); err != nil {
			return err
		}

		select {
		case <-ctx.Done():
			return nil
		case <-watch:
		case <-time.After(recheckInterval):
		}
	}
}

// Stands returns nil while the technician in ctx may still have a session on d, and otherwise the
// reason why they may not.
func (t *Tracker) Stands(ctx context.Context, d trust.Device) error {
	if current, ok := t.cfg.View.Now().Log.Device(d.ID); !ok || current.Revoked {
		return fault.New(fault.Denied, "device %q was revoked", d.Name).Because("revoked").Try("a new invite, to let it join again").Says(fault.DeviceRevoked, d.Name)
	}
	if _, err := t.cfg.Caller.Who(ctx); err != nil {
		return err
	}

	isDevice := func(p mesh.Peer) bool { return p.ID == d.ID }
	current := t.cfg.Plan()
	// Silent lists the permitted peers that have announced no tunnel keys yet.
	if d.ID != t.cfg.Self && !slices.ContainsFunc(current.Mesh.Peers, isDevice) && !slices.Contains(current.Silent, d.ID) {
		return fault.New(fault.Denied, "the policy no longer lets this machine connect to %q", d.Name).Try("%s", t.explainCommand(d, policy.Shell)).Says(fault.NotMetAnyMore, d.Name)
	}
	return nil
}
