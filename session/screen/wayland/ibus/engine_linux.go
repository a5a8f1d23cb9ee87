package ibus

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/godbus/dbus/v5"
)

const (
	service    = "org.freedesktop.IBus"
	daemonPath = "/org/freedesktop/IBus"
	enginePath = dbus.ObjectPath(daemonPath + "/Engine/1")
	// idleContext is the daemon's own input context, which has the focus while no text field does.
	idleContext = dbus.ObjectPath(daemonPath + "/InputContext_1")

	// standInTime is how long the Engine stays after a key, so that a text needs one switch.
	standInTime = 2 * time.Second
)

// Engine is a connection to a desktop's IBus. Close it.
type Engine struct {
	conn *dbus.Conn
	name string // unique, because each viewer has an Engine

	keystroke atomic.Pointer[Keystroke] // the latest one

	mu       sync.Mutex // guards the following, and is held while the engine is switched
	replaced string     // the name of the engine that this one stands in for
	giveBack *time.Timer
}

// Connect connects to the IBus of a Wayland display, such as "wayland-0". configFolder is the
// user's ~/.config.
func Connect(ctx context.Context, configFolder, display string) (*Engine, error) {
	// The names begin with a machine's ID, and a home folder may serve several machines.
	files, _ := filepath.Glob(filepath.Join(configFolder, "ibus", "bus", "*-unix-"+display))
	for _, file := range files {
		e := &Engine{}
		if e.connect(ctx, addressIn(file)) == nil {
			return e, nil
		}
	}
	return nil, errors.New("IBus does not run")
}

func addressIn(file string) string {
	text, _ := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		if address, ok := strings.CutPrefix(line, "IBUS_ADDRESS=unix:"); ok {
			return "unix:" + strings.TrimSpace(address)
		}
	}
	return ""
}

func (e *Engine) connect(ctx context.Context, address string) (err error) {
	e.conn, err = dbus.Dial(address, dbus.WithIncomingInterceptor(e.answerCall))
	if err != nil {
		return err
	}
	stopWatching := context.AfterFunc(ctx, func() { _ = e.conn.Close() })
	defer stopWatching()

	err = e.conn.Auth(nil)
	if err == nil {
		err = e.conn.Hello()
	}
	if err == nil {
		e.name = "warren" + e.conn.Names()[0]
		err = e.callDaemon(ctx, service+".RegisterComponent", describeComponent(e.name)).Err
	}
	if err != nil {
		_ = e.conn.Close()
	}
	return err
}

// Close gives the desktop its own engine back.
func (e *Engine) Close() {
	e.restoreEngine()
	_ = e.conn.Close()
}

func (e *Engine) hasTextField(ctx context.Context) bool {
	var focused dbus.ObjectPath
	return e.readProperty(ctx, "CurrentInputContext").Store(&focused) == nil && focused != idleContext
}

// standIn makes this the desktop's engine for standInTime, and reports whether it is.
func (e *Engine) standIn(ctx context.Context) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch current := e.currentEngine(ctx); {
	case current == e.name:
	case strings.HasPrefix(current, "xkb:"):
		e.replaced = current
		if e.callDaemon(ctx, service+".SetGlobalEngine", e.name).Err != nil {
			return false
		}
	default:
		return false
	}

	if e.giveBack != nil {
		e.giveBack.Stop()
	}
	e.giveBack = time.AfterFunc(standInTime, e.restoreEngine)
	return true
}

// restoreEngine ends the stand-in, unless the user has chosen another engine meanwhile.
func (e *Engine) restoreEngine() {
	e.mu.Lock()
	defer e.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()

	if e.replaced != "" && e.currentEngine(ctx) == e.name {
		e.callDaemon(ctx, service+".SetGlobalEngine", e.replaced) // if it fails, Close makes IBus do it
	}
}

// currentEngine returns the name of the desktop's engine, or "" if that is unknown.
func (e *Engine) currentEngine(ctx context.Context) string {
	const nameField = 2
	var description dbus.Variant
	if e.readProperty(ctx, "GlobalEngine").Store(&description) != nil {
		return ""
	}
	if inner, ok := description.Value().(dbus.Variant); ok {
		description = inner
	}

	fields, _ := description.Value().([]any)
	if len(fields) <= nameField {
		return ""
	}
	name, _ := fields[nameField].(string)
	return name
}

func (e *Engine) readProperty(ctx context.Context, name string) *dbus.Call {
	return e.callDaemon(ctx, "org.freedesktop.DBus.Properties.Get", service, name)
}

func (e *Engine) callDaemon(ctx context.Context, method string, args ...any) *dbus.Call {
	return e.conn.Object(service, daemonPath).CallWithContext(ctx, method, 0, args...)
}
