package client

import (
	"context"
	"time"

	"warren/node/fault"
)

// Locked is the error reason for a call that needs the technician's key while the key is locked.
const Locked = "locked"

// unlockAndRetry is an rpc.Interceptor. If a call fails because the key is locked, it calls
// l.Unlock and retries. A call with a short deadline only fetches optional details for a command's
// output, so it does not prompt the user.
func (l *Local) unlockAndRetry(ctx context.Context, _ string, next func(context.Context) error) error {
	err := next(ctx)
	if err == nil || l.Unlock == nil || fault.Of(err).Reason != Locked {
		return err
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < time.Minute {
		return err
	}

	if err := l.Unlock(ctx); err != nil {
		return err
	}
	return next(ctx)
}
