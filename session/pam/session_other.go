//go:build !linux

package pam

import (
	"context"
	"errors"
	"os"

	"warren/session"
	"warren/session/account"
)

// Session is a stub: PAM sessions are supported on Linux only.
type Session struct{ Environment []string }

// Open returns errors.ErrUnsupported.
func Open(context.Context, Config) (*Session, error) { return nil, errors.ErrUnsupported }

// Check admits every user.
func Check(context.Context, session.Request, bool) error { return nil }

// Start returns errors.ErrUnsupported.
func (*Session) Start(account.Command) (*os.Process, error) { return nil, errors.ErrUnsupported }

// Close does nothing.
func (*Session) Close() {}

// RunHelper reports that the command line is not the PAM helper's, which exists on Linux only.
func RunHelper([]string) (code int, isHelper bool) { return 0, false }
