//go:build !linux

package pam

import (
	"context"
	"errors"
	"os"

	"warren/session/account"
)

// Session is never open on this system.
type Session struct{ Environment []string }

// Open returns errors.ErrUnsupported.
func Open(context.Context, Config) (*Session, error) { return nil, errors.ErrUnsupported }

// Start returns errors.ErrUnsupported.
func (*Session) Start(account.Command) (*os.Process, error) { return nil, errors.ErrUnsupported }

// Close does nothing.
func (*Session) Close() {}

// RunHelper knows no command line here.
func RunHelper([]string) (code int, ours bool) { return 0, false }
