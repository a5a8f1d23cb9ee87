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
	maxPause   = 2 * time.Second
)

// Interrupted reports whether reopening a session may help after err: the session was lost, the
// device is offline, or either node has stopped. A session that was refused, revoked or
// deliberately ended must not be reopened.
func Interrupted(err error) bool {
	if err == nil || errors.Is(err, context.Canceled) {
		return false
	}
	return errors.Is(err, session.ErrLost) || fault.KindOf(err) == fault.Unavailable
}

// SameDevice returns an Opener that is pinned to the device of s, even if the device is renamed or
// another device takes its name. If s does not know its device's ID, as on an adopted host,
// SameDevice returns o.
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

// Reconnect retries attempt while its error is Interrupted, and returns the last error. It gives up
// when timeout has passed since the first failure. A timeout of 0 means no limit.
func Reconnect(ctx context.Context, timeout time.Duration, attempt func(context.Context) error) error {
	err := attempt(ctx)
	firstFailure := time.Now()
	hasTimeLeft := func() bool { return timeout == 0 || time.Since(firstFailure) < timeout }

	for pause := firstPause; Interrupted(err) && hasTimeLeft(); pause = min(2*pause, maxPause) {
		if !retry.Pause(ctx, pause/2+rand.N(pause/2)) {
			return context.Cause(ctx)
		}
		err = attempt(ctx)
	}
	return err
}
