package power

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/godbus/dbus/v5"

	"warren/internal/retry"
)

const (
	busName    = "org.freedesktop.DBus"
	loginName  = "org.freedesktop.login1"
	loginPath  = "/org/freedesktop/login1"
	loginCalls = loginName + ".Manager"
	// busTimeout bounds connecting, and each call.
	busTimeout = 5 * time.Second
	// retryLongest bounds the wait for a bus that is not there.
	retryLongest = 10 * time.Minute
)

// logind is a client of org.freedesktop.login1(5).
type logind struct {
	address string
	log     *slog.Logger
}

func newSystem(cfg Config) system { return logind{cfg.Bus, cfg.Log} }

// connect returns a connection that ends with ctx.
func (l logind) connect(ctx context.Context) (*dbus.Conn, error) {
	if l.address == "" {
		return nil, errors.ErrUnsupported
	}
	bus, err := dbus.Dial(l.address, dbus.WithContext(ctx), dbus.WithSignalHandler(dbus.NewSequentialSignalHandler()))
	if err != nil {
		return nil, fmt.Errorf("connect to D-Bus: %w", err)
	}
	defer time.AfterFunc(busTimeout, func() { _ = bus.Close() }).Stop()
	if err = bus.Auth([]dbus.Auth{dbus.AuthExternal(strconv.Itoa(os.Geteuid()))}); err == nil {
		err = bus.Hello()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("log in to D-Bus: %w", err), bus.Close())
	}
	return bus, nil
}

func call(ctx context.Context, on dbus.BusObject, method string, result any, args ...any) error {
	ctx, cancel := context.WithTimeout(ctx, busTimeout)
	defer cancel()
	return on.CallWithContext(ctx, method, 0, args...).Store(result)
}

// inhibit takes a lock on sleep, which lasts until the file is closed.
func inhibit(ctx context.Context, bus *dbus.Conn, mode, why string) (*os.File, error) {
	var fd dbus.UnixFD
	if err := call(ctx, bus.Object(loginName, loginPath), loginCalls+".Inhibit", &fd, "sleep", "warren", why, mode); err != nil {
		return nil, fmt.Errorf("take a %s lock from logind: %w", mode, err)
	}
	return os.NewFile(uintptr(fd), "inhibitor lock"), nil
}

// keepAwake blocks sleep itself, since desktops suspend by their own idle timers. Root
// can still suspend: systemd 257 calls that mode block-weak, earlier versions block.
func (l logind) keepAwake(ctx context.Context) (io.Closer, error) {
	bus, err := l.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer bus.Close()
	lock, err := inhibit(ctx, bus, "block-weak", reason)
	if refusal, ok := errors.AsType[dbus.Error](err); ok && refusal.Name == busName+".Error.InvalidArgs" {
		lock, err = inhibit(ctx, bus, "block", reason)
	}
	if err != nil {
		return nil, err
	}
	return lock, nil
}

func (l logind) watch(ctx context.Context, report func(Status)) error {
	backoff := retry.Backoff{First: time.Second, Max: retryLongest}
	for l.address != "" {
		began := time.Now()
		err := l.listen(ctx, report)
		l.log.Debug("had no connection to logind", "err", err)
		if time.Since(began) > time.Minute {
			backoff.Reset()
		}
		if !retry.Pause(ctx, backoff.Next()) {
			return nil
		}
	}
	return nil
}

// listen follows logind, also through its restarts, until the connection ends.
func (l logind) listen(ctx context.Context, report func(Status)) error {
	bus, err := l.connect(ctx)
	if err != nil {
		return err
	}
	defer bus.Close()
	signals := make(chan *dbus.Signal)
	bus.Signal(signals)
	err = errors.Join(
		bus.AddMatchSignalContext(ctx, dbus.WithMatchSender(busName), dbus.WithMatchMember("NameOwnerChanged"), dbus.WithMatchArg(0, loginName)),
		bus.AddMatchSignalContext(ctx, dbus.WithMatchSender(loginName), dbus.WithMatchInterface(loginCalls), dbus.WithMatchMember("PrepareForSleep")))
	if err != nil {
		return err
	}
	var lock *os.File // nil where it was denied, which Close allows
	defer func() { _ = lock.Close() }()
	var owner string
	var server bool
	prepare := func() {
		_ = lock.Close()
		server = isServer(ctx, bus)
		if lock, err = inhibit(ctx, bus, "delay", "Telling the mesh that this machine goes to sleep"); err != nil {
			l.log.Debug("could not delay sleep", "err", err)
		}
		_ = call(ctx, bus.BusObject(), busName+".GetNameOwner", &owner, loginName) // without logind there is none
	}
	prepare()
	for s := range signals {
		// Any local user can address a signal to this connection, so the sender counts.
		switch {
		case s.Sender == busName && s.Name == busName+".NameOwnerChanged":
			prepare()
		case s.Sender != owner || s.Name != loginCalls+".PrepareForSleep" || len(s.Body) != 1:
		case s.Body[0] == true:
			report(Status{Suspending: true, Server: server})
			_ = lock.Close()
		default:
			report(Status{Server: server})
			prepare()
		}
	}
	return dbus.ErrClosed
}

// isServer goes by the chassis that hostnamectl shows, and sets (org.freedesktop.hostname1(5)).
func isServer(ctx context.Context, bus *dbus.Conn) bool {
	const name = "org.freedesktop.hostname1"
	var chassis string
	err := call(ctx, bus.Object(name, "/org/freedesktop/hostname1"), busName+".Properties.Get", &chassis, name, "Chassis")
	return err != nil || !slices.Contains([]string{"desktop", "laptop", "convertible", "tablet", "handset"}, chassis)
}
