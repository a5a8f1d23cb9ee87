package server

import (
	"errors"
	"fmt"
	"time"
)

// The pause after a failed login starts at firstPause, and triples with each further failure.
const (
	firstPause = 5 * time.Minute
	maxPause   = time.Hour
)

// ErrRefused means that the management controller has refused a login.
var ErrRefused = errors.New("login refused: the user name or the password is wrong, or the account is locked")

// LoginBackoff spaces out failed logins, so that polls do not lock the account. The zero value is
// ready.
type LoginBackoff struct {
	lastErr     error
	pause       time.Duration
	nextAttempt time.Time
}

// CheckPause returns an error while no login may be tried. It does not block.
func (l *LoginBackoff) CheckPause() error {
	if time.Now().Before(l.nextAttempt) {
		return fmt.Errorf("%w; the next attempt is at %s UTC, or when the source is changed", l.lastErr, l.nextAttempt.UTC().Format("15:04"))
	}
	return nil
}

// RecordFailure records a failed login and begins a pause. It returns err.
func (l *LoginBackoff) RecordFailure(err error) error {
	l.pause = min(max(3*l.pause, firstPause), maxPause)
	l.lastErr = err
	l.nextAttempt = time.Now().Add(l.pause)
	return err
}

// Reset forgets the failures. Call it after a successful login.
func (l *LoginBackoff) Reset() { *l = LoginBackoff{} }
