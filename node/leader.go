package node

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/node/view"
)

const (
	// leadEvery is how often the leader looks after controllers that were
	// away, leadPause how often it looks at all.
	leadEvery = 5 * time.Second
	leadPause = 100 * time.Millisecond
)

// lead is what a replica does while it leads: who is a controller gets the
// log, who is none any more does not, and revocations that came another way are
// entered.
func (r *replica) lead(ctx context.Context) error {
	for {
		watch := r.State().Watch()
		elected := r.store.Changed()
		seen := r.member.view.Watch()
		if r.cluster.Leads() {
			bounded, cancel := context.WithTimeout(ctx, leadEvery)
			if err := r.reconcile(bounded); err != nil && ctx.Err() == nil {
				r.member.log.Info("not all controllers are as they should be", "part", "replica", "err", err)
			}
			cancel()
		}
		if !retry.Pause(ctx, leadPause) {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-watch:
		case <-elected:
		case <-seen:
		case <-time.After(leadEvery):
		}
	}
}

func (r *replica) reconcile(ctx context.Context) error {
	if _, err := r.store.Current(ctx); err != nil { // a leader that has just begun knows not all yet
		return err
	}
	if r.State().Log() == nil {
		return nil
	}
	if err := errors.Join(r.enterEntries(ctx), r.enterChanges(ctx), r.enterRevocations(ctx)); err != nil {
		return err
	}
	return r.cluster.Reconcile(ctx)
}

// enterEntries orders entries that this machine's view has and its log lacks:
// it was recovered alone and had fallen behind those who are lost. Their
// signatures say all that is needed; of a policy the text is needed too, and
// the view has the last one's only.
func (r *replica) enterEntries(ctx context.Context) error {
	now, log := r.member.view.Now(), r.State().Log()
	if now.Log.Len() <= log.Len() || !now.Log.Contains(log.Head(), log.Len()-1) {
		return nil
	}
	for _, s := range now.Log.Entries(log.Len()) {
		var e warrenv1.Entry
		if err := proto.Unmarshal(s.GetPayload(), &e); err != nil {
			return err
		}
		var body proto.Message = &warrenv1.EntriesAppended{Entries: []*warrenv1.Statement{s}}
		if p := e.GetPolicy(); p != nil {
			body = &warrenv1.PolicyReplaced{Entry: s, Policy: now.PolicyText, IfRevision: p.GetRevision() - 1}
		}
		c, err := command.New(body)
		if err != nil {
			return err
		}
		if _, err := r.store.Propose(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// enterChanges does the same with changes of records.
func (r *replica) enterChanges(ctx context.Context) error {
	now, log := r.member.view.Now().Log, r.State().Log()
	n := log.Changed()
	if now.Changed() <= n || n > 0 && !now.ContainsChange(log.LastChange(), n-1) {
		return nil
	}
	parts, err := vouched(log, now.Changes(n))
	if err != nil {
		return err
	}
	for _, changes := range parts {
		c, err := command.New(&warrenv1.MembersChanged{Changes: changes})
		if err != nil {
			return err
		}
		if _, err := r.store.Propose(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// vouched parts changes into what log takes at once: each alone, but what
// somebody signed who was revoked since together with what another signed on top
// of it (trust.Log.Amend). Where nobody did it is left out.
func vouched(log *trust.Log, changes []*warrenv1.Statement) (parts [][]*warrenv1.Statement, err error) {
	first := 0
	for i := range changes {
		next, err := log.Amend(log, changes[first:i+1]...)
		switch {
		case err == nil:
			parts = append(parts, changes[first:i+1])
			log, first = next, i+1
		case !errors.Is(err, trust.ErrRevoked):
			return nil, err
		}
	}
	return parts, nil
}

// enterRevocations orders those that travelled by gossip while nobody led.
func (r *replica) enterRevocations(ctx context.Context) error {
	var errs []error
	for _, s := range view.Beyond(r.member.view.Now().Log, r.State().Log()) {
		c, err := command.New(&warrenv1.Revoked{Revocation: s})
		if err == nil {
			_, err = r.store.Propose(ctx, c)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
