//go:build !unix

package account

import (
	"errors"
	"os"

	"warren/session"
)

// Find refuses: on this system no session runs as an OS user yet.
func Find(r session.Request) (Account, error) {
	return Account{}, &session.Refusal{Cause: session.CauseUnsupported, Verb: r.Verb, User: r.OSUser}
}

// Start is not supported on this system.
func (Account) Start(Command) (*os.Process, error) { return nil, errors.ErrUnsupported }
