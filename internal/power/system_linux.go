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
	busName        = "org.freedesktop.DBus"
	loginName      = "org.freedesktop.login1"
	loginPath      = "/org/freedesktop/login1"
	loginInterface = loginName + ".Manager"
	// busTimeout bounds connecting, and each call.
	busTimeout = 5 * time.Second
	// maxRetryPause is the longest pause between attempts to connect to the bus.
	maxRetryPause = 10 * time.Minute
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

	// Closing the connection is what ends a login that takes too long.
	defer time.AfterFunc(busTimeout, func() { _ = bus.Close() }).Stop()
	if err = bus.Auth([]dbus.Auth{dbus.AuthExternal(strconv.Itoa(os.Geteuid()))}); err == nil {
		err = bus.Hello()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("log in to D-Bus: %w", err), bus.Close())
	}
	return bus, nil
}

func callMethod(ctx context.Context, object dbus.BusObject, method string, result any, args ...any) error {
	ctx, cancel := context.WithTimeout(ctx, busTimeout)
	defer cancel()
	return object.CallWithContext(ctx, method, 0, args...).Store(result)
}

// inhibitSleep takes an inhibitor lock on sleep from logind. The lock lasts until the returned file
// is closed.
func inhibitSleep(ctx context.Context, bus *dbus.Conn, mode, reason string) (*os.File, error) {
	var fd dbus.UnixFD
	if err := callMethod(ctx, bus.Object(loginName, loginPath), loginInterface+".Inhibit", &fd, "sleep", "warren", reason, mode); err != nil {
		return nil, fmt.Errorf("take a %s lock from logind: %w", mode, err)
	}
	return os.NewFile(uintptr(fd), "inhibitor lock"), nil
}

// keepAwake blocks sleep rather than idleness, since desktops suspend by their own idle timers. It
// uses the mode in which root can still suspend, which systemd 257 calls block-weak and earlier
// versions call block.
func (l logind) keepAwake(ctx context.Context) (io.Closer, error) {
	bus, err := l.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer bus.Close()

	lock, err := inhibitSleep(ctx, bus, "block-weak", holdReason)
	if refusal, ok := errors.AsType[dbus.Error](err); ok && refusal.Name == busName+".Error.InvalidArgs" {
		lock, err = inhibitSleep(ctx, bus, "block", holdReason)
	}
	if err != nil {
		return nil, err
	}
	return lock, nil
}

func (l logind) watchSleep(ctx context.Context, report func(Status)) error {
	backoff := retry.Backoff{First: time.Second, Max: maxRetryPause}
	for l.address != "" {
		began := time.Now()
		err := l.followSignals(ctx, report)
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

// followSignals connects to the bus and reports logind's announcements of sleep, also across
// restarts of logind, until the connection ends.
func (l logind) followSignals(ctx context.Context, report func(Status)) error {
	bus, err := l.connect(ctx)
	if err != nil {
		return err
	}
	defer bus.Close()

	signals := make(chan *dbus.Signal)
	bus.Signal(signals)
	err = errors.Join(
		bus.AddMatchSignalContext(ctx, dbus.WithMatchSender(busName), dbus.WithMatchMember("NameOwnerChanged"), dbus.WithMatchArg(0, loginName)),
		bus.AddMatchSignalContext(ctx, dbus.WithMatchSender(loginName), dbus.WithMatchInterface(loginInterface), dbus.WithMatchMember("PrepareForSleep")))
	if err != nil {
		return err
	}

	var lock *os.File // nil if the lock was denied; Close accepts that
	defer func() { _ = lock.Close() }()
	var logindSender string
	var server bool
	// renewDelayLock takes a new lock that delays sleep. It also reads the chassis and logind's
	// unique name on the bus again.
	renewDelayLock := func() {
		_ = lock.Close()
		server = isServer(ctx, bus)
		if lock, err = inhibitSleep(ctx, bus, "delay", "Telling the mesh that this machine goes to sleep"); err != nil {
			l.log.Debug("could not delay sleep", "err", err)
		}
		// The call fails if logind is not running.
		_ = callMethod(ctx, bus.BusObject(), busName+".GetNameOwner", &logindSender, loginName)
	}

	renewDelayLock()
	for s := range signals {
		// Any local user can send a signal to this connection, so check the sender.
		switch {
		case s.Sender == busName && s.Name == busName+".NameOwnerChanged":
			// logind has started or stopped.
			renewDelayLock()
		// Ignore everything but logind's PrepareForSleep.
		case s.Sender != logindSender || s.Name != loginInterface+".PrepareForSleep" || len(s.Body) != 1:
		// The machine is about to sleep.
		case s.Body[0] == true:
			report(Status{Suspending: true, Server: server})
			_ = lock.Close()
		// The machine has woken up.
		default:
			report(Status{Server: server})
			renewDelayLock()
		}
	}
	return dbus.ErrClosed
}

// isServer reports whether the machine is not known to be a desktop PC or a portable. It goes by
// the chassis that hostnamectl shows and can set (org.freedesktop.hostname1(5)).
func isServer(ctx context.Context, bus *dbus.Conn) bool {
	const name = "org.freedesktop.hostname1"
	var chassis string
	err := callMethod(ctx, bus.Object(name, "/org/freedesktop/hostname1"), busName+".Properties.Get", &chassis, name, "Chassis")
	return err != nil || !slices.Contains([]string{"desktop", "laptop", "convertible", "tablet", "handset"}, chassis)
}
