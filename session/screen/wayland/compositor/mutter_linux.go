package compositor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/godbus/dbus/v5"
	"golang.org/x/sync/errgroup"

	"warren/session/screen"
	"warren/session/screen/copies"
	"warren/session/screen/keys"
	"warren/session/screen/wayland/ibus"
	"warren/session/screen/words"
)

// Mutter's names on the session bus. Each is also the interface of its object.
const (
	remoteDesktop = "org.gnome.Mutter.RemoteDesktop"
	screenCast    = "org.gnome.Mutter.ScreenCast"
	displayConfig = "org.gnome.Mutter.DisplayConfig"

	cursorInPicture  = uint32(1)
	cursorAsMetadata = uint32(2)
)

type variants = map[string]dbus.Variant

// mutter captures and controls a GNOME desktop for a remote technician, through the D-Bus services
// of its compositor, Mutter. Frames arrive over PipeWire. Closing the bus connection ends the
// remote desktop session and releases its keys. mutter implements Desktop.
type mutter struct {
	bus     *dbus.Conn
	signals chan *dbus.Signal
	options Options
	sink    Sink // receives the frames and the clipboard content

	session  dbus.BusObject
	monitors []Monitor
	virtual  bool              // the only monitor is a virtual one that this session creates
	streams  []dbus.ObjectPath // one for each monitor

	held           map[keys.Keysym]bool           // the modifiers that are down
	inputMethod    *ibus.Engine                   // nil without control, or if IBus does not run
	warnedOfLayout bool                           // the technician was told that some characters cannot be typed
	offered        atomic.Pointer[copies.Content] // the technician's clipboard content
	// clipboardSince is the bus message that enabled the clipboard. Earlier copies are not
	// reported.
	clipboardSince dbus.Sequence
}

func connectMutter(ctx context.Context, pid int32, o Options, sink Sink) (Desktop, error) {
	errUnknownCompositor := unavailableError(words.UnknownCompositor.Say(programOf(pid)))
	bus, err := dbus.Connect(sessionBus(pid, o), dbus.WithSignalHandler(dbus.NewSequentialSignalHandler()))
	if err != nil {
		return nil, errUnknownCompositor
	}
	m := &mutter{bus: bus, signals: make(chan *dbus.Signal), options: o, sink: sink, held: map[keys.Keysym]bool{}}

	// The user may have another desktop on the same bus.
	var servicePID uint32
	err = bus.BusObject().CallWithContext(ctx, "org.freedesktop.DBus.GetConnectionUnixProcessID", 0, remoteDesktop).Store(&servicePID)
	if err != nil || servicePID != uint32(pid) {
		m.Close()
		return nil, errUnknownCompositor
	}

	err = m.watchSignals(ctx)
	if err == nil {
		err = m.createSession(ctx)
	}
	if isShielded(err) {
		err = m.liftShield(ctx, pid)
	}
	if err != nil {
		m.Close()
		return nil, err
	}

	if o.Control {
		m.connectInputMethod(ctx, pid)
	}
	return m, nil
}

// serviceObject returns the main object of a bus name, whose path is that name with slashes.
func (m *mutter) serviceObject(name string) dbus.BusObject {
	return m.bus.Object(name, dbus.ObjectPath("/"+strings.ReplaceAll(name, ".", "/")))
}

func (m *mutter) callSession(ctx context.Context, method string, args ...any) *dbus.Call {
	return m.session.CallWithContext(ctx, remoteDesktop+".Session."+method, 0, args...)
}

func (m *mutter) watchSignals(ctx context.Context) error {
	for _, sender := range []string{remoteDesktop, screenCast, displayConfig} {
		if err := m.bus.AddMatchSignalContext(ctx, dbus.WithMatchSender(sender)); err != nil {
			return err
		}
	}
	if err := m.bus.AddMatchSignalContext(ctx, dbus.WithMatchMember("NameOwnerChanged"), dbus.WithMatchArg(0, remoteDesktop)); err != nil {
		return err
	}
	m.bus.Signal(m.signals)
	return nil
}

// createSession prepares a session with a stream for each monitor, but does not start it.
func (m *mutter) createSession(ctx context.Context) error {
	var path dbus.ObjectPath
	if err := m.serviceObject(remoteDesktop).CallWithContext(ctx, remoteDesktop+".CreateSession", 0).Store(&path); err != nil {
		return err
	}
	m.session = m.bus.Object(remoteDesktop, path)
	id, err := m.sessionID(ctx)
	if err != nil {
		return err
	}

	// Animations would only cost bandwidth.
	properties := variants{"remote-desktop-session-id": id, "disable-animations": dbus.MakeVariant(true)}
	if err := m.serviceObject(screenCast).CallWithContext(ctx, screenCast+".CreateSession", 0, properties).Store(&path); err != nil {
		return err
	}

	m.monitors, err = m.readMonitors(ctx)
	if err != nil {
		return err
	}
	return m.addStreams(ctx, m.bus.Object(screenCast, path))
}

func (m *mutter) sessionID(ctx context.Context) (id dbus.Variant, err error) {
	err = m.session.CallWithContext(ctx, "org.freedesktop.DBus.Properties.Get", 0, remoteDesktop+".Session", "SessionId").Store(&id)
	return id, err
}

// cursorMode says how the streams carry the pointer. Metadata is cheaper, but can freeze the
// pictures of several monitors for good. Whenever Mutter 48 redraws one monitor, it sends the
// metadata on the streams of the others. That uses up their frame rate, so it drops their pictures
// and redraws them, which does the same to the first.
func (m *mutter) cursorMode() uint32 {
	if len(m.monitors) > 1 {
		return cursorInPicture
	}
	return cursorAsMetadata
}

func (m *mutter) addStreams(ctx context.Context, cast dbus.BusObject) error {
	properties := variants{"cursor-mode": dbus.MakeVariant(m.cursorMode())}
	m.virtual = len(m.monitors) == 0
	if m.virtual {
		m.monitors = []Monitor{virtualMonitor(m.options.Size)}
		m.streams = make([]dbus.ObjectPath, 1)
		return cast.CallWithContext(ctx, screenCast+".Session.RecordVirtual", 0, properties).Store(&m.streams[0])
	}

	m.streams = make([]dbus.ObjectPath, len(m.monitors))
	for i, monitor := range m.monitors {
		if err := cast.CallWithContext(ctx, screenCast+".Session.RecordMonitor", 0, monitor.Name, properties).Store(&m.streams[i]); err != nil {
			return err
		}
	}
	return nil
}

func (*mutter) Name() string          { return "GNOME" }
func (m *mutter) Monitors() []Monitor { return m.monitors }

func (m *mutter) Close() {
	if m.inputMethod != nil {
		m.inputMethod.Close()
	}
	m.bus.Close()
}

// Limits returns the warning that only the characters of the desktop's layout can be typed,
// unless IBus types the others.
func (m *mutter) Limits() []words.Sentence {
	if !m.options.Control || m.inputMethod != nil {
		return nil
	}
	return []words.Sentence{words.LayoutOnly.Say()}
}

// Run starts the session, and captures until it ends. It returns screen.ErrStopped if the local
// user has ended it.
func (m *mutter) Run(ctx context.Context) error {
	// This connection stays idle. If it is closed when the capture ends, PipeWire has ended.
	idleConn, err := (&net.Dialer{}).DialContext(ctx, "unix", m.options.pipewireSocket())
	if err != nil {
		return fmt.Errorf("PipeWire does not run: %w", err)
	}
	defer idleConn.Close()

	if err := m.callSession(ctx, "Start").Err; err != nil {
		return err
	}
	if m.options.Control {
		if err := m.setUpInput(ctx); err != nil {
			return err
		}
	}

	err = m.handleSignals(ctx)
	if ctx.Err() == nil && m.stoppedByPerson(ctx, idleConn) {
		return screen.ErrStopped
	}
	return err
}

// stoppedByPerson reports whether the user ended the session with GNOME's own indicator. Mutter
// gives no reason, so the other causes are ruled out: a screen lock, changed monitors, and
// PipeWire's exit.
func (m *mutter) stoppedByPerson(ctx context.Context, pipewire net.Conn) bool {
	const pipewireEndsWithin = 200 * time.Millisecond
	if _, err := m.sessionID(ctx); err == nil {
		return false // the session still exists
	}
	if m.serviceObject(remoteDesktop).CallWithContext(ctx, remoteDesktop+".CreateSession", 0).Err != nil {
		return false // the screen is locked, or GNOME has ended
	}

	current, err := m.readMonitors(ctx)
	const virtualCount = 0 // a virtual monitor has gone with the session
	if err != nil || m.monitorsDiffer(current, virtualCount) {
		return false
	}

	// A read that times out shows that PipeWire still runs.
	_ = pipewire.SetReadDeadline(time.Now().Add(pipewireEndsWithin)) // if this fails, so does the read
	_, err = pipewire.Read(make([]byte, 1))
	return errors.Is(err, os.ErrDeadlineExceeded)
}

// monitorsDiffer reports whether the current monitors differ from the captured ones. If the session
// uses a virtual monitor, it reports whether there are more than virtualCount monitors.
func (m *mutter) monitorsDiffer(current []Monitor, virtualCount int) bool {
	if m.virtual {
		return len(current) > virtualCount
	}
	return !slices.Equal(current, m.monitors)
}

// handleSignals handles Mutter's signals and captures its streams, until one of them fails.
func (m *mutter) handleSignals(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		for {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case s, open := <-m.signals:
				if !open {
					return errors.New("the session bus has ended")
				}
				if err := m.onSignal(ctx, g, s); err != nil {
					return err
				}
			}
		}
	})
	return g.Wait()
}

func (m *mutter) onSignal(ctx context.Context, g *errgroup.Group, s *dbus.Signal) error {
	switch s.Name {
	case screenCast + ".Stream.PipeWireStreamAdded":
		var node uint32
		if i := slices.Index(m.streams, s.Path); i >= 0 && dbus.Store(s.Body, &node) == nil {
			g.Go(func() error { return capturePipeWire(ctx, m.options, node, i, m.monitors[i].Size, m.sink) })
		}
	case displayConfig + ".MonitorsChanged":
		current, err := m.readMonitors(ctx)
		if err != nil {
			return err
		}
		const virtualCount = 1 // the session's own virtual monitor is no change
		if m.monitorsDiffer(current, virtualCount) {
			return errMonitorsChanged
		}
	case "org.freedesktop.DBus.NameOwnerChanged":
		return errors.New("GNOME has ended")
	}

	if s.Path != m.session.Path() {
		return nil
	}
	switch strings.TrimPrefix(s.Name, remoteDesktop+".Session.") {
	case "Closed":
		return errors.New("GNOME has closed the session")
	case "SelectionOwnerChanged":
		m.onCopy(ctx, s)
	case "SelectionTransfer":
		m.onPaste(ctx, s)
	}
	return nil
}
