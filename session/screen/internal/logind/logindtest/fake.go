package logindtest

import (
	"errors"
	"testing"

	"github.com/godbus/dbus/v5"
	"github.com/godbus/dbus/v5/prop"
)

const (
	service     = "org.freedesktop.login1"
	userPath    = dbus.ObjectPath("/org/freedesktop/login1/user/self")
	sessionPath = dbus.ObjectPath("/org/freedesktop/login1/session/_31")
	// callersSessionPath is where GNOME 48 asks for its session's ID.
	callersSessionPath = dbus.ObjectPath("/org/freedesktop/login1/session/auto")
)

// StartFake serves one session, to which every process belongs, on a private bus.
func StartFake(t *testing.T, bus *dbus.Conn) {
	t.Helper()
	type reference struct {
		ID   string
		Path dbus.ObjectPath
	}
	_, userErr := prop.Export(bus, userPath, prop.Map{service + ".User": {"Display": {Value: reference{"1", sessionPath}}}})
	_, callersErr := prop.Export(bus, callersSessionPath, prop.Map{service + ".Session": {"Id": {Value: "1"}}})
	session, sessionErr := prop.Export(bus, sessionPath, prop.Map{service + ".Session": {
		"Id": {Value: "1"}, "Active": {Value: true}, "LockedHint": {Value: false, Emit: prop.EmitTrue},
	}})

	managerErr := bus.ExportMethodTable(map[string]any{
		"GetUser":         func(uint32) (dbus.ObjectPath, *dbus.Error) { return userPath, nil },
		"GetSession":      func(string) (dbus.ObjectPath, *dbus.Error) { return sessionPath, nil },
		"GetSessionByPID": func(uint32) (dbus.ObjectPath, *dbus.Error) { return sessionPath, nil },
	}, "/org/freedesktop/login1", service+".Manager")
	methodsErr := bus.ExportMethodTable(map[string]any{
		"Lock": func() *dbus.Error {
			_ = bus.Emit(sessionPath, service+".Session.Lock")
			return nil
		},
		"SetLockedHint": func(locked bool) *dbus.Error {
			session.SetMust(service+".Session", "LockedHint", locked)
			return nil
		},
	}, sessionPath, service+".Session")

	_, nameErr := bus.RequestName(service, 0)
	if err := errors.Join(userErr, callersErr, sessionErr, managerErr, methodsErr, nameErr); err != nil {
		t.Fatal(err)
	}
}
