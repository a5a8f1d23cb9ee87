package shell

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	holderv1 "warren/api/warren/holder/v1"
	"warren/session"
	"warren/session/holder"
)

const (
	// KeepDetached is how long a device holds a terminal that nobody is attached to.
	KeepDetached = 24 * time.Hour
	// Watching is the detail that session lists show for a session that watches a terminal.
	Watching = "watching"
	// holderTimeout limits a request to the holder, including the time to start it.
	holderTimeout = 15 * time.Second
)

// ErrOlderHolder means that the holder runs a version that cannot hand terminals over.
var ErrOlderHolder = errors.New("the terminal is held by an older version of warren")

// Terminals is the node's access to the terminals in the holder, the process that keeps them alive
// while the node restarts. A nil *Terminals lists none.
type Terminals struct {
	dialer  *holder.Dialer
	log     *slog.Logger
	plan    atomic.Pointer[session.Plan]
	recheck chan struct{} // asks Run to check all terminals against the plan
}

// NewTerminals returns a Terminals without starting anything. The caller must call Run.
func NewTerminals(d *holder.Dialer, log *slog.Logger) *Terminals {
	return &Terminals{dialer: d, log: log.With("part", "terminals"), recheck: make(chan struct{}, 1)}
}

// Apply sets the plan, this device's part of the access policy. It says which technicians may keep
// their terminals.
func (ts *Terminals) Apply(p session.Plan) {
	ts.plan.Store(&p)
	trySignal(ts.recheck)
}

// trySignal sends on a channel with a buffer of one, unless a signal is already pending.
func trySignal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run hangs up the terminals that the plan does not grant, until ctx ends. The other terminals keep
// running after it returns.
func (ts *Terminals) Run(ctx context.Context) error {
	var retryTimer <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ts.recheck:
		case <-retryTimer:
		}

		retryTimer = nil
		if err := ts.enforcePlan(ctx); err != nil && ctx.Err() == nil {
			ts.log.Warn("held terminals were not checked against the policy", "err", err)
			retryTimer = time.After(holderTimeout)
		}
	}
}

// enforcePlan hangs up each terminal whose owner may no longer open a shell as its OS user, or now
// works from another machine.
func (ts *Terminals) enforcePlan(ctx context.Context) error {
	all, err := ts.List(ctx)
	plan := ts.plan.Load()
	if err != nil || plan == nil {
		return err
	}

	const thisDevice = "" // rather than a host in its LAN
	for _, t := range all {
		key := t.GetOwner().GetKey()
		technician, _ := plan.Technician(key)
		_, refusal := plan.Authorise(key, thisDevice, Verb, t.GetTerminal().GetOsUser())
		if refusal != nil || !bytes.Equal(technician.Node[:], t.GetOwner().GetNode()) {
			ts.log.Info("terminal no longer granted", "session", t.GetTerminal().GetId())
			err = errors.Join(err, ts.End(ctx, t.GetTerminal().GetId()))
		}
	}
	return err
}

// List returns all held terminals, attached or not, in no particular order.
func (ts *Terminals) List(ctx context.Context) ([]*holderv1.Terminal, error) {
	if ts == nil {
		return nil, nil
	}
	response, err := ts.callHolder(ctx, &holderv1.Request{Request: &holderv1.Request_List{List: true}})
	return response.GetTerminals(), err
}

// End hangs a terminal up, if it exists.
func (ts *Terminals) End(ctx context.Context, id string) error {
	_, err := ts.callHolder(ctx, &holderv1.Request{Request: &holderv1.Request_End{End: id}})
	return err
}

// HandOver offers a terminal to a technician, and returns the updated terminal. The caller must
// have checked that this is allowed.
func (ts *Terminals) HandOver(ctx context.Context, h *holderv1.HandOver) (*holderv1.Terminal, error) {
	response, err := ts.callHolder(ctx, &holderv1.Request{Request: &holderv1.Request_HandOver{HandOver: h}})
	switch {
	case err != nil && strings.Contains(err.Error(), unknownRequest):
		return nil, ErrOlderHolder
	case err != nil:
		return nil, err
	case onlyTerminal(response) == nil:
		return nil, ErrGone
	}

	trySignal(ts.recheck) // the plan may have changed since the caller checked it
	return onlyTerminal(response), nil
}
