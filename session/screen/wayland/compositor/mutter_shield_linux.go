package compositor

import (
	"context"
	"strings"
	"time"

	"github.com/godbus/dbus/v5"

	"warren/internal/retry"
	"warren/session/screen/internal/logind"
	"warren/session/screen/words"
)

// GNOME covers a blanked screen and a locked one with the same shield, and lets nobody capture
// either. The call that lifts the shield also unlocks. Only logind's LockedHint, which GNOME Shell
// sets, tells the two apart, so the screen counts as locked whenever that hint is in doubt.

const (
	screenSaver = "org.gnome.ScreenSaver"
	// hintDelay is the time that a hint gets on its way from GNOME Shell through logind.
	hintDelay        = 400 * time.Millisecond
	hintPollInterval = 20 * time.Millisecond
)

func isShielded(err error) bool {
	return err != nil && strings.Contains(err.Error(), "Session creation inhibited")
}

// liftShield wakes a screen that is only blanked, if the options allow it, and creates the session.
func (m *mutter) liftShield(ctx context.Context, shellPID int32) error {
	errLocked := unavailableError(words.Locked.Say())
	logins, err := logind.Connect(variableOf(shellPID, "DBUS_SYSTEM_BUS_ADDRESS"))
	if err != nil {
		return errLocked
	}
	defer logins.Close()

	mayBeLocked, err := logins.WatchLock(ctx, shellPID, variableOf(shellPID, "XDG_SESSION_ID"))
	if err != nil {
		return errLocked
	}
	retry.Pause(ctx, hintDelay)
	if mayBeLocked() {
		return errLocked
	}
	if !m.options.Wake {
		return unavailableError(words.Asleep.Say())
	}

	shield := m.bus.Object("org.gnome.Shell", "/org/gnome/ScreenSaver")
	shield.CallWithContext(ctx, screenSaver+".SetActive", 0, false) // a call that fails may still take effect

	// If the screen was locked in the instant before that call, lock it again.
	for range hintDelay / hintPollInterval {
		retry.Pause(ctx, hintPollInterval)
		if mayBeLocked() {
			shield.Call(screenSaver+".Lock", dbus.FlagNoReplyExpected)
			return errLocked
		}
	}

	if err := m.createSession(ctx); !isShielded(err) {
		return err
	}
	return errLocked
}
