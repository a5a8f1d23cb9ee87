package screen

import (
	"context"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/session/screen/words"
)

// passwordTimeout is how long a technician has to type a password.
const passwordTimeout = 2 * time.Minute

// askPassword asks the technician for a VNC host's password, and waits for it. wrong says that the
// previous password was refused. It implements Want.Password.
func (v *viewer) askPassword(ctx context.Context, wrong bool) (string, error) {
	select {
	case <-v.passwords: // discard a password that was sent unasked
	default:
	}

	if wrong {
		v.auditNote("the VNC password was wrong")
	}

	wanted := &warrenv1.ScreenPasswordWanted{Wrong: wrong}
	if err := v.sendEvent(ctx, &warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_PasswordWanted{PasswordWanted: wanted}}); err != nil {
		return "", err
	}

	select {
	case password := <-v.passwords:
		return password, nil
	case <-time.After(passwordTimeout):
		return "", Denied(words.VNCNoPassword.Say())
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}
