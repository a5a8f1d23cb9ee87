package compositor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/godbus/dbus/v5"
	"golang.org/x/sync/errgroup"

	"warren/internal/retry"
	"warren/session/screen/keys"
	"warren/session/screen/wayland/wire"
	"warren/session/screen/words"
)

const (
	plasmaInterface     = "org_kde_plasma_shell" // which KWin offers to every program
	screencastInterface = "zkde_screencast_unstable_v1"
	fakeInputInterface  = "org_kde_kwin_fake_input"

	// Opcodes and a cursor mode of the screencast interface. Names that begin with "on" are events.
	streamOutput      = 0
	pointerAsMetadata = 4
	streamWindow      = 1
	onStreamCreated   = 1
	onStreamFailed    = 2

	// permissionTimeout is how long KWin may take to notice a new desktop file. It checks at most
	// every 1.5 s.
	permissionTimeout    = 6 * time.Second
	permissionRetryDelay = 500 * time.Millisecond
)

// kwin captures and controls a KDE desktop for a remote technician, through the private Wayland
// interfaces of its compositor, KWin. Frames arrive over PipeWire. It implements Desktop.
type kwin struct {
	*client // the Wayland connection and the monitors
	options Options
	bus     *dbus.Conn
	input   wire.Object // the fake-input object; 0 if there is no input
	// translator finds the keys of the desktop's layout, since KWin takes only key codes. It is
	// nil until a layout has been read.
	translator   *keys.Translator
	layoutReadAt time.Time
}

func connectKWin(ctx context.Context, c *client, o Options) (Desktop, error) {
	bus, err := dbus.Connect(sessionBus(c.pid, o))
	if err != nil {
		c.conn.Close()
		return nil, fmt.Errorf("connect to the session bus: %w", err)
	}

	k := &kwin{client: c, options: o, bus: bus}
	if err := k.setUp(ctx); err != nil {
		k.Close()
		return nil, err
	}
	return k, nil
}

func (k *kwin) setUp(ctx context.Context) error {
	// Without OpenGL, a stream fails in KWin 6, and can crash KWin 5 with all the user's programs.
	var renderer string
	compositing := k.bus.Object("org.kde.KWin", "/Compositor")
	if err := compositing.CallWithContext(ctx, "org.freedesktop.DBus.Properties.Get", 0, "org.kde.kwin.Compositing", "compositingType").Store(&renderer); err != nil {
		return fmt.Errorf("ask KWin how it draws: %w", err)
	}
	if !strings.HasPrefix(renderer, "gl") {
		return unavailableError(words.KDENeedsOpenGL.Say())
	}

	if err := k.obtainPermission(ctx); err != nil {
		return err
	}

	k.name = "KDE"
	if k.options.Control {
		k.setUpInput()
	}
	return k.loadOutputs(ctx, k.options)
}

// obtainPermission reconnects until KWin offers its screencast interface. KWin decides once per
// connection, based on the desktop file that names the client's executable.
func (k *kwin) obtainPermission(ctx context.Context) error {
	if k.hasInterface(screencastInterface) {
		return nil
	}

	refusal := unavailableError(words.KDERefuses.Say())
	if writeDesktopFile(k.pid) != nil {
		return refusal
	}

	deadline := time.Now().Add(permissionTimeout)
	for !k.hasInterface(screencastInterface) {
		if time.Now().After(deadline) || !retry.Pause(ctx, permissionRetryDelay) {
			return refusal
		}
		next, err := dial(ctx, k.options, k.sink)
		if err != nil {
			return err
		}
		k.conn.Close()
		k.client = next
	}
	return nil
}

// writeDesktopFile registers this binary among the user's applications, hidden from the menu.
func writeDesktopFile(compositorPID int32) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}

	data, err := userFolder(compositorPID, "XDG_DATA_HOME", ".local/share")
	if err != nil {
		return err
	}
	folder := filepath.Join(data, "applications")
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}

	entry := fmt.Sprintf("[Desktop Entry]\nType=Application\nName=warren\nNoDisplay=true\nExec=%q\nX-KDE-Wayland-Interfaces=%s,%s\n",
		program, screencastInterface, fakeInputInterface)
	// KDE notices a changed folder, but not a file that is rewritten in place.
	path := filepath.Join(folder, "warren-screen.desktop")
	if err := os.WriteFile(path+".new", []byte(entry), 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// Run captures all monitors until they change, a stream fails or ctx ends.
func (k *kwin) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	manager := k.conn.BindFirst(screencastInterface, 1)
	for i := range k.outputs {
		g.Go(func() error { return k.captureMonitor(ctx, manager, i) })
	}
	g.Go(func() error { return k.waitForChange(ctx) })
	return g.Wait()
}

// captureMonitor requests a PipeWire stream of one monitor, and passes its frames to the sink.
func (k *kwin) captureMonitor(ctx context.Context, manager wire.Object, monitor int) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	created := make(chan uint32, 1)
	out := k.outputs[monitor]
	onStream := func(e *wire.Event) {
		switch e.Opcode {
		case onStreamCreated:
			trySend(created, e.Uint())
		case onStreamFailed:
			cancel(fmt.Errorf("KWin reports: %s", e.Text()))
		default:
			cancel(errors.New("KWin has closed the stream"))
		}
	}

	if window := k.options.Window; window != "" { // only in tests
		k.conn.Create(manager, streamWindow, onStream, wire.NewID{}, window, pointerAsMetadata)
	} else {
		k.conn.Create(manager, streamOutput, onStream, wire.NewID{}, out.object, pointerAsMetadata)
	}

	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case node := <-created:
		err := capturePipeWire(ctx, k.options, node, monitor, out.toMonitor().Size, k.sink)
		return cmp.Or(context.Cause(ctx), err)
	}
}

// Close releases the keys itself, which KWin 5 does not do for a client that has left.
func (k *kwin) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if k.translator != nil {
		_ = k.sendKeycodes(ctx, k.translator.Release()) // if the compositor is gone, nothing is left to release
	}

	k.bus.Close()
	k.conn.Close()
}
