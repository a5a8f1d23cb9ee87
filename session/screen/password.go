package screen

import (
	"context"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/session/screen/words"
)

// passwordTime is how long a technician has to type a password.
const passwordTime = 2 * time.Minute

// password implements Want.Password.
func (v *viewer) password(ctx context.Context, wrong bool) (string, error) {
	select {
	case <-v.passwords: // nobody had asked for it
	default:
	}
	if wrong {
		v.audit("the VNC password was wrong")
	}
	wanted := &warrenv1.ScreenPasswordWanted{Wrong: wrong}
	if err := v.event(ctx, &warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_PasswordWanted{PasswordWanted: wanted}}); err != nil {
		return "", err
	}
	select {
	case password := <-v.passwords:
		return password, nil
	case <-time.After(passwordTime):
		return "", Denied(words.VNCNoPassword.Say())
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}
