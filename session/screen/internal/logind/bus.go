package logind

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/godbus/dbus/v5"
)

const (
	service          = "org.freedesktop.login1"
	managerPath      = "/org/freedesktop/login1"
	sessionInterface = service + ".Session"
	properties       = "org.freedesktop.DBus.Properties"
)

// Bus is a connection to logind. Close it.
type Bus struct{ conn *dbus.Conn }

// Connect connects to the system bus, which is at address if that names a Unix socket.
func Connect(address string) (*Bus, error) {
	inOrder := dbus.WithSignalHandler(dbus.NewSequentialSignalHandler())
	if first, _, _ := strings.Cut(address, ";"); strings.HasPrefix(first, "unix:") {
		conn, err := dbus.Connect(first, inOrder)
		return &Bus{conn}, err
	}

	conn, err := dbus.ConnectSystemBus(inOrder)
	return &Bus{conn}, err
}

// Close ends the connection.
func (b *Bus) Close() { _ = b.conn.Close() }

func (b *Bus) callManager(ctx context.Context, method string, args ...any) *dbus.Call {
	return b.conn.Object(service, managerPath).CallWithContext(ctx, service+".Manager."+method, 0, args...)
}

func (b *Bus) lockedHint(ctx context.Context, session dbus.ObjectPath) (locked bool, err error) {
	err = b.conn.Object(service, session).CallWithContext(ctx, properties+".Get", 0, sessionInterface, "LockedHint").Store(&locked)
	return locked, err
}

// WatchLock returns a function that reports whether a desktop has been locked at any time since
// this call, or whether that is unknown. An empty sessionID stands for the caller's graphical
// session, as it does for GNOME Shell.
func (b *Bus) WatchLock(ctx context.Context, desktopPID int32, sessionID string) (mayBeLocked func() bool, _ error) {
	if err := b.checkOlderThan(ctx, desktopPID); err != nil {
		return nil, err
	}
	session, err := b.graphicalSession(ctx, sessionID)
	if err != nil {
		return nil, err
	}

	changes := make(chan *dbus.Signal, 64)
	b.conn.Signal(changes)
	if err := b.conn.AddMatchSignalContext(ctx, dbus.WithMatchObjectPath(session), dbus.WithMatchMember("PropertiesChanged")); err != nil {
		return nil, err
	}

	return func() bool {
		locked, err := b.lockedHint(ctx, session)
		for len(changes) > 0 && !locked {
			locked = announcesLock(<-changes)
		}
		return locked || err != nil
	}, nil
}

func announcesLock(s *dbus.Signal) bool {
	var name string
	var changed map[string]dbus.Variant
	var invalidated []string
	return dbus.Store(s.Body, &name, &changed, &invalidated) == nil && changed["LockedHint"].Value() == true
}

func (b *Bus) graphicalSession(ctx context.Context, id string) (path dbus.ObjectPath, err error) {
	if id != "" {
		err = b.callManager(ctx, "GetSession", id).Store(&path)
		return path, err
	}

	if err := b.callManager(ctx, "GetUser", uint32(os.Getuid())).Store(&path); err != nil {
		return "", err
	}
	var display struct {
		ID   string
		Path dbus.ObjectPath
	}
	err = b.conn.Object(service, path).CallWithContext(ctx, properties+".Get", 0, service+".User", "Display").Store(&display)
	return display.Path, err
}

// checkOlderThan returns an error unless logind has run since before a process. A logind that
// restarts forgets which sessions are locked.
func (b *Bus) checkOlderThan(ctx context.Context, pid int32) error {
	var logindPID uint32
	if err := b.conn.BusObject().CallWithContext(ctx, "org.freedesktop.DBus.GetConnectionUnixProcessID", 0, service).Store(&logindPID); err != nil {
		return err
	}

	logindStart := startTime(int32(logindPID))
	if logindStart == 0 || logindStart > startTime(pid) {
		return errors.New("logind may have restarted")
	}
	return nil
}

// startTime returns when a process started, in clock ticks since the boot, or 0 if that is unknown.
func startTime(pid int32) uint64 {
	const indexAfterName = 19 // field 22 of proc_pid_stat(5)
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	text := string(stat)
	fields := strings.Fields(text[strings.LastIndex(text, ")")+1:])
	if len(fields) <= indexAfterName {
		return 0
	}

	ticks, _ := strconv.ParseUint(fields[indexAfterName], 10, 64)
	return ticks
}
