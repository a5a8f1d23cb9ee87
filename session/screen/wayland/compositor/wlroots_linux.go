package compositor

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/session/screen/wayland/wire"
	"warren/session/screen/words"
)

const screencopyInterface = "zwlr_screencopy_manager_v1"

// wakeTimeout is how long a monitor is given to report that it is on.
const wakeTimeout = time.Second

// wlroots implements Desktop for compositors with the wlr protocols, such as sway, Hyprland and
// labwc.
type wlroots struct {
	*client
	pointer  wire.Object
	keyboard virtualKeyboard
	woken    []*output // the monitors that this session has switched on
}

func connectWlroots(ctx context.Context, c *client, o Options) (Desktop, error) {
	w := &wlroots{client: c}
	if err := w.setUp(ctx, o); err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

func (w *wlroots) setUp(ctx context.Context, o Options) error {
	if err := w.loadOutputs(ctx, o); err != nil {
		return err
	}
	// This comes first, because sway 1.10 can abort if a monitor wakes under a virtual pointer.
	if err := w.wakeMonitors(ctx, o); err != nil {
		return err
	}
	if !o.Control {
		return nil
	}

	w.setUpInput()
	if !o.Wake {
		return nil
	}
	// A pointer movement makes swayidle run its resume commands and restart its timers.
	return w.sendPointerEvent(ctx, pointerMotion, eventTime(), 0, 0)
}

// wakeMonitors switches on the monitors that are off, if the session may wake them and has control.
// It refuses a session that may not while all of them are off.
func (w *wlroots) wakeMonitors(ctx context.Context, o Options) error {
	const (
		getOutputPower   = 0
		setMode, destroy = 0, 1
		eventMode        = 0
		modeOff, modeOn  = 0, 1
	)
	manager := w.conn.BindFirst("zwlr_output_power_manager_v1", 1)
	if manager == 0 {
		return nil
	}

	anyOn := false
	for _, out := range w.outputs {
		notOff := make(chan struct{}, 1)
		power := w.conn.Create(manager, getOutputPower, func(e *wire.Event) {
			if e.Opcode != eventMode || e.Uint() != modeOff {
				trySend(notOff, struct{}{})
			}
		}, wire.NewID{}, out.object)
		if err := w.conn.Sync(ctx); err != nil {
			return err
		}

		if len(notOff) > 0 {
			anyOn = true
		} else if o.Wake && o.Control {
			w.conn.Send(power, setMode, modeOn)
			w.woken = append(w.woken, out)
			select { // sway acts a moment after its answer to Sync
			case <-notOff:
			case <-time.After(wakeTimeout):
			}
		}
		w.conn.Send(power, destroy) // only one program at a time may have it
	}

	if !anyOn && !o.Wake {
		return unavailableError(words.Asleep.Say())
	}
	return w.conn.Sync(ctx)
}

func (w *wlroots) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	manager := w.conn.BindFirst(screencopyInterface, 2)
	shm := w.conn.BindFirst("wl_shm", 1)

	for i, o := range w.outputs {
		c := &screencopy{conn: w.conn, manager: manager, shm: shm, output: o, index: i, sink: w.sink}
		if slices.Contains(w.woken, o) {
			c.provokeFrame = w.pointerWiggler(ctx, i)
		}
		g.Go(func() error { return c.run(ctx) })
	}
	g.Go(func() error { return w.waitForChange(ctx) })
	return g.Wait()
}

// pointerWiggler returns a function that moves the pointer on a monitor by a pixel. sway 1.10 drops
// the first frame of a woken monitor that has no gamma table, and draws no other until something
// changes on it.
func (w *wlroots) pointerWiggler(ctx context.Context, monitor int) func() {
	place := w.Monitors()[monitor].Size.Div(2)
	return func() {
		place.X ^= 1
		_ = w.Move(ctx, monitor, place) // Run reports a lost connection
	}
}

func (w *wlroots) Close() { w.conn.Close() }
