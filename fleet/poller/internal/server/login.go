package server

import (
	"errors"
	"fmt"
	"time"
)

// The pause after a failed login, which grows threefold with each further one.
const firstPause, lastPause = 5 * time.Minute, time.Hour

// ErrRefused is a login that the management controller has refused.
var ErrRefused = errors.New("login refused: the user name or the password is wrong, or the account is locked")

// Logins keeps polls from locking an account. The zero value is ready.
type Logins struct {
	why   error
	pause time.Duration
	next  time.Time
}

// Wait is an error while no login may be tried.
func (l *Logins) Wait() error {
	if time.Now().Before(l.next) {
		return fmt.Errorf("%w; the next attempt is at %s UTC, or when the source is changed", l.why, l.next.UTC().Format("15:04"))
	}
	return nil
}

// Failed begins a pause, and returns why.
func (l *Logins) Failed(why error) error {
	l.pause = min(max(3*l.pause, firstPause), lastPause)
	l.why, l.next = why, time.Now().Add(l.pause)
	return why
}

// Succeeded forgets the failures.
func (l *Logins) Succeeded() { *l = Logins{} }
