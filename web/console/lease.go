package console

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"warren/node/caller"
	"warren/node/fault"
)

// leaseLook is how often a lease is compared with the clock: timers stand still
// while a machine sleeps.
const leaseLook = 30 * time.Second

var errOver = errors.New("the time in the console is over")

// lease is how long what a bearer opened may go on. Another bearer of the same
// local user, from a new one-time token, prolongs it.
type lease struct {
	server  *Server
	uid     int
	owner   int
	passkey caller.Passkey
	expires atomic.Int64 // Unix seconds
	end     func()       // for who was admitted
}

func (s *Server) lease(p pass, owner int, end func()) *lease {
	l := &lease{server: s, uid: p.uid, owner: owner, passkey: p.passkey, end: end}
	l.expires.Store(p.expires.Unix())
	return l
}

// during calls what the lease is for, as its local user, and errOver ends it
// with the lease.
func (l *lease) during(ctx context.Context, what func(context.Context) error) error {
	bounded, cancel := context.WithCancelCause(caller.WithPasskey(caller.As(ctx, l.uid), l.passkey))
	watched := make(chan struct{})
	go func() { // ends with bounded, which is waited for
		defer close(watched)
		for bounded.Err() == nil {
			left := time.Unix(l.expires.Load(), 0).Sub(l.server.cfg.Now())
			if left <= 0 {
				cancel(errOver)
				return
			}
			select {
			case <-bounded.Done():
			case <-l.passkey.Removed:
				cancel(errOver)
			case <-time.After(min(left, leaseLook)):
			}
		}
	}()
	defer func() {
		cancel(nil)
		<-watched
	}()
	err := what(bounded)
	if errors.Is(context.Cause(bounded), errOver) {
		return errOver
	}
	return err
}

// renew prolongs the lease to the end of another bearer. One that does not
// hold, or is another user's, changes nothing.
func (l *lease) renew(bearer string) {
	p, err := l.server.checkBearer(bearer, l.owner)
	if err == nil && p.uid == l.uid && p.passkey == l.passkey && p.expires.Unix() > l.expires.Load() {
		l.expires.Store(p.expires.Unix())
	}
}

// user is the user to ask a device for: the chosen one, or the local user's own name.
func (l *lease) user(ctx context.Context, chosen, device, verb string) (string, error) {
	if chosen != "" {
		return chosen, nil
	}
	sessions, err := l.server.sessions()
	if err != nil {
		return "", err
	}
	return sessions.DefaultUser(caller.As(ctx, l.uid), device, verb)
}

// over is what a page is told whose time has ended under it.
func over() error {
	return fault.New(fault.Denied, "your sign-in to the console has expired, and this session with it").Try("warren console, then open it again").Because("bearer").Says(fault.ConsoleOver)
}
