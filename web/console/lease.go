package console

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"warren/node/caller"
	"warren/node/fault"
)

// leaseCheckInterval is how often a lease is compared with the clock. A single timer would not do,
// because timers stand still while a machine sleeps.
const leaseCheckInterval = 30 * time.Second

var errLeaseExpired = errors.New("the time in the console is over")

// lease limits a session or API call to the lifetime of the bearer token that opened it. The page
// can extend the lease with a newer bearer token of the same local user.
type lease struct {
	server  *Server
	uid     int            // the local user who is signed in
	owner   int            // the local user who runs the browser
	passkey caller.Passkey // set only for a sign-in from another machine
	expires atomic.Int64   // Unix seconds
	release func()         // frees the session's slot; nil for an API call
}

func (s *Server) newLease(claims tokenClaims, owner int, release func()) *lease {
	l := &lease{server: s, uid: claims.uid, owner: owner, passkey: claims.passkey, release: release}
	l.expires.Store(claims.expires.Unix())
	return l
}

// runUntilExpiry calls work as the lease's local user. If the lease expires or its passkey is
// signed out, it cancels work's context and returns errLeaseExpired.
func (l *lease) runUntilExpiry(ctx context.Context, work func(context.Context) error) error {
	leaseCtx, cancel := context.WithCancelCause(caller.WithPasskey(caller.As(ctx, l.uid), l.passkey))
	watcherDone := make(chan struct{})
	go func() { // ends with leaseCtx; the deferred function waits for it
		defer close(watcherDone)
		for leaseCtx.Err() == nil {
			left := time.Unix(l.expires.Load(), 0).Sub(l.server.cfg.Now())
			if left <= 0 {
				cancel(errLeaseExpired)
				return
			}

			select {
			case <-leaseCtx.Done():
			case <-l.passkey.SignedOut:
				cancel(errLeaseExpired)
			case <-time.After(min(left, leaseCheckInterval)):
			}
		}
	}()
	defer func() {
		cancel(nil)
		<-watcherDone
	}()

	err := work(leaseCtx)
	if errors.Is(context.Cause(leaseCtx), errLeaseExpired) {
		return errLeaseExpired
	}
	return err
}

// renew extends the lease to the expiry of another bearer token. It ignores a token that is invalid
// or belongs to another user.
func (l *lease) renew(bearer string) {
	claims, err := l.server.checkBearer(bearer, l.owner)
	isSameUser := err == nil && claims.uid == l.uid && claims.passkey == l.passkey
	if isSameUser && claims.expires.Unix() > l.expires.Load() {
		l.expires.Store(claims.expires.Unix())
	}
}

// remoteUser returns the OS user to request on a device: chosen, or by default the local user's own
// name.
func (l *lease) remoteUser(ctx context.Context, chosen, device, verb string) (string, error) {
	if chosen != "" {
		return chosen, nil
	}

	sessions, err := l.server.sessions()
	if err != nil {
		return "", err
	}
	return sessions.DefaultUser(caller.As(ctx, l.uid), device, verb)
}

// signInExpiredError returns the error for a page whose sign-in expired during a session. It has a
// hint (Try), a reason for programs (Because), and a code for translation (Says).
func signInExpiredError() error {
	return fault.New(fault.Denied, "your sign-in to the console has expired, and this session with it").Try("warren console, then open it again").Because("bearer").Says(fault.ConsoleOver)
}
