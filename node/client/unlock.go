package client

import (
	"context"
	"time"

	"warren/node/fault"
)

// Locked is the reason of the error that a call gets where it needs a key that is locked.
const Locked = "locked"

// unlocking is an rpc.Interceptor. It repeats a call that has met a locked key, once l.Unlock
// has unlocked it. A call with a short deadline only adds to what a command says, and asks nobody.
func (l *Local) unlocking(ctx context.Context, _ string, next func(context.Context) error) error {
	err := next(ctx)
	deadline, hurried := ctx.Deadline()
	if err == nil || l.Unlock == nil || fault.Of(err).Reason != Locked || hurried && time.Until(deadline) < time.Minute {
		return err
	}
	if err := l.Unlock(ctx); err != nil {
		return err
	}
	return next(ctx)
}
