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
	// Watching is the detail that lists show of a session that watches a terminal.
	Watching = "watching"
	// holderTime bounds the holder's answers, its start included.
	holderTime = 15 * time.Second
)

// ErrOlderHolder means that the terminals are held by a version that hands none over.
var ErrOlderHolder = errors.New("the terminal is held by an older version of warren")

// Terminals is the node's view of the terminals in its holder. A nil one lists none.
type Terminals struct {
	dialer *holder.Dialer
	log    *slog.Logger
	plan   atomic.Pointer[session.Plan]
	check  chan struct{}
}

// NewTerminals starts nothing; Run it.
func NewTerminals(d *holder.Dialer, log *slog.Logger) *Terminals {
	return &Terminals{dialer: d, log: log.With("part", "terminals"), check: make(chan struct{}, 1)}
}

// Apply sets whose terminals may stay.
func (ts *Terminals) Apply(p session.Plan) {
	ts.plan.Store(&p)
	wake(ts.check)
}

// wake signals on a channel with room for one.
func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run hangs up the terminals that the plan does not grant, until ctx ends. The
// others outlive it.
func (ts *Terminals) Run(ctx context.Context) error {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ts.check:
		case <-again:
		}
		again = nil
		if err := ts.enforce(ctx); err != nil && ctx.Err() == nil {
			ts.log.Warn("held terminals were not checked against the policy", "err", err)
			again = time.After(holderTime)
		}
	}
}

func (ts *Terminals) enforce(ctx context.Context) error {
	all, err := ts.List(ctx)
	plan := ts.plan.Load()
	if err != nil || plan == nil {
		return err
	}
	for _, t := range all {
		key := t.GetOwner().GetKey()
		technician, _ := plan.Technician(key)
		_, refusal := plan.Authorise(key, "", Verb, t.GetTerminal().GetOsUser())
		if refusal != nil || !bytes.Equal(technician.Node[:], t.GetOwner().GetNode()) {
			ts.log.Info("terminal no longer granted", "session", t.GetTerminal().GetId())
			err = errors.Join(err, ts.End(ctx, t.GetTerminal().GetId()))
		}
	}
	return err
}

// List gives all held terminals, attached or not, in no order.
func (ts *Terminals) List(ctx context.Context) ([]*holderv1.Terminal, error) {
	if ts == nil {
		return nil, nil
	}
	answer, err := ts.ask(ctx, &holderv1.Request{Request: &holderv1.Request_List{List: true}})
	return answer.GetTerminals(), err
}

// End hangs a terminal up, if it is there.
func (ts *Terminals) End(ctx context.Context, id string) error {
	_, err := ts.ask(ctx, &holderv1.Request{Request: &holderv1.Request_End{End: id}})
	return err
}

// HandOver offers a terminal to a technician, and gives the terminal as it is then. The caller has
// checked that this is allowed.
func (ts *Terminals) HandOver(ctx context.Context, h *holderv1.HandOver) (*holderv1.Terminal, error) {
	answer, err := ts.ask(ctx, &holderv1.Request{Request: &holderv1.Request_HandOver{HandOver: h}})
	switch {
	case err != nil && strings.Contains(err.Error(), unknownRequest):
		return nil, ErrOlderHolder
	case err != nil:
		return nil, err
	case onlyTerminal(answer) == nil:
		return nil, ErrGone
	}
	wake(ts.check) // the plan may have changed since the caller asked it
	return onlyTerminal(answer), nil
}
