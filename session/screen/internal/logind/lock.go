package logind

import (
	"context"
	"slices"

	"github.com/godbus/dbus/v5"
)

// Desktop finds the session of an X server or a Wayland compositor, and implements screen.Locker.
type Desktop struct {
	// PID is the server's process.
	PID int32
	// Owns recognises the session of a server that runs outside it, as a display manager's does.
	Owns func(Session) bool
}

// IsLocked reports whether the desktop has told logind that it is locked. Not every locker does.
func (d Desktop) IsLocked(ctx context.Context) (bool, error) {
	bus, session, err := d.findSession(ctx)
	if err != nil {
		return false, err
	}
	defer bus.Close()
	return bus.lockedHint(ctx, session)
}

// Lock has logind signal the desktop's screen locker, as loginctl lock-session does.
func (d Desktop) Lock(ctx context.Context) error {
	bus, session, err := d.findSession(ctx)
	if err != nil {
		return err
	}
	defer bus.Close()
	return bus.conn.Object(service, session).CallWithContext(ctx, sessionInterface+".Lock", 0).Err
}

func (d Desktop) findSession(ctx context.Context) (_ *Bus, session dbus.ObjectPath, _ error) {
	bus, err := Connect("")
	if err != nil {
		return nil, "", err
	}

	err = bus.callManager(ctx, "GetSessionByPID", uint32(d.PID)).Store(&session)
	if err != nil {
		all := Sessions(Folders()...)
		if i := slices.IndexFunc(all, func(s Session) bool { return s.Class == "user" && d.Owns(s) }); i >= 0 {
			err = bus.callManager(ctx, "GetSession", all[i].ID).Store(&session)
		}
	}
	if err != nil {
		bus.Close()
		return nil, "", err
	}
	return bus, session, nil
}
