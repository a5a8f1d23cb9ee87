package shell

import (
	"context"

	"warren/session"
	"warren/session/account"
)

// serveAgent refuses to forward an SSH agent, which is not supported on Windows devices.
func (*Kind) serveAgent(context.Context, session.Stream, session.Request, account.Account) error {
	return &session.EndError{Reason: "an SSH agent cannot be forwarded to Windows", Unavailable: true}
}
