package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"warren/internal/retry"
	"warren/node/fault"
	"warren/session"
)

// Pauses between two attempts to reconnect.
const (
	firstPause = 100 * time.Millisecond
	lastPause  = 2 * time.Second
)

// Interrupted tells whether opening a session again may help after err: it was
// lost, the device is offline, or either node has stopped. What was refused,
// revoked or ended by somebody is not to be opened again.
func Interrupted(err error) bool {
	if err == nil || errors.Is(err, context.Canceled) {
		return false
	}
	return errors.Is(err, session.ErrLost) || fault.KindOf(err) == fault.Unavailable
}

// SameDevice gives an Opener that leads to the device of s, also once that has
// another name, or another device has its name. If s does not know its device, as
// with an older node, it gives o.
func SameDevice(o Opener, s Session) Opener {
	if known, ok := s.(interface{ DeviceID() string }); ok && known.DeviceID() != "" {
		return sameDevice{o, known.DeviceID()}
	}
	return o
}

type sameDevice struct {
	opener Opener
	id     string
}

func (d sameDevice) OpenSession(ctx context.Context, r SessionRequest) (Session, error) {
	r.Device = d.id
	return d.opener.OpenSession(ctx, r)
}

// Reconnect repeats attempt while its error is Interrupted, for patience from the
// first failure, or for ever where that is 0. It gives the last error.
func Reconnect(ctx context.Context, patience time.Duration, attempt func(context.Context) error) error {
	err := attempt(ctx)
	since := time.Now()
	for pause := firstPause; Interrupted(err) && (patience == 0 || time.Since(since) < patience); pause = min(2*pause, lastPause) {
		if !retry.Pause(ctx, pause/2+rand.N(pause/2)) {
			return context.Cause(ctx)
		}
		err = attempt(ctx)
	}
	return err
}
