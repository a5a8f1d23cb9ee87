package compositor

import (
	"context"
	"errors"
	"image"
	"sync/atomic"

	"warren/session/screen"
	"warren/session/screen/wayland/wire"
	"warren/session/screen/words"
)

// Names and opcodes of wl_output and xdg-output. Those that begin with "on" are events.
const (
	outputInterface = "wl_output"

	onOutputGeometry = 0
	onOutputMode     = 1
	onOutputName     = 4
	modeIsCurrent    = 1

	getXDGOutput      = 1
	onLogicalPosition = 0
	onLogicalSize     = 1
)

// client is a Wayland connection for a remote desktop session, with the compositor's outputs
// (monitors) and the clipboard. The wlroots and KWin desktops both embed it.
type client struct {
	conn    *wire.Conn
	pid     int32 // of the process that created the socket
	name    string
	sink    Sink          // receives the captured frames and the clipboard content
	changed chan struct{} // an output has come, gone or changed
	outputs []*output
	// outputsLoaded is set once the outputs are read. They never change afterwards.
	outputsLoaded atomic.Bool
	limits        []words.Sentence // messages that tell the technician what this desktop cannot do
	clipboard     dataControl
}

// output is a monitor as the compositor describes it.
type output struct {
	object      wire.Object
	name        string
	mode        image.Point // the size in pixels, before rotation
	transform   transform
	position    image.Point // in the compositor's logical coordinates
	logicalSize image.Point
}

// dial connects to the compositor's socket. It returns screen.ErrGone if no compositor listens.
func dial(ctx context.Context, o Options, sink Sink) (*client, error) {
	c := &client{sink: sink, changed: make(chan struct{}, 1)}
	var err error
	c.conn, err = wire.Dial(ctx, o.Socket, func(g wire.Global) {
		if g.Interface == outputInterface {
			trySend(c.changed, struct{}{})
		}
	})
	if err != nil {
		return nil, errors.Join(screen.ErrGone, err)
	}

	c.pid, err = c.conn.PID()
	if err != nil {
		c.conn.Close()
		return nil, errors.Join(screen.ErrGone, err)
	}
	c.name = programOf(c.pid)
	return c, nil
}

func (c *client) hasInterface(name string) bool { return len(c.conn.Globals(name)) > 0 }

// loadOutputs reads the outputs. For a session with control it also opens the clipboard.
func (c *client) loadOutputs(ctx context.Context, o Options) error {
	xdgOutputManager := c.conn.BindFirst("zxdg_output_manager_v1", 1)
	if xdgOutputManager == 0 {
		return unavailableError(words.UnknownCompositor.Say(c.name))
	}

	for _, g := range c.conn.Globals(outputInterface) {
		out := &output{name: "monitor"}
		out.object = c.conn.Bind(g, 4, c.outputHandler(out, (*output).onOutput))
		c.conn.Create(xdgOutputManager, getXDGOutput, c.outputHandler(out, (*output).onLogical), wire.NewID{}, out.object)
		c.outputs = append(c.outputs, out)
	}

	if o.Control {
		hasClipboard := c.clipboard.open(c.conn, c.sink)
		if !hasClipboard && o.CopyOut {
			c.limits = append(c.limits, words.NoClipboard.Say())
		}
	}

	if err := c.conn.Sync(ctx); err != nil {
		return err
	}
	c.outputsLoaded.Store(true)
	c.clipboard.watching.Store(o.CopyOut) // from now on, report what is copied, if the session may read it
	if len(c.outputs) == 0 {
		return unavailableError(words.NoMonitors.Say())
	}
	return nil
}

// outputHandler returns a handler that fills in an output until all are loaded. After that, it only
// signals c.changed if an event would change the output.
func (c *client) outputHandler(out *output, apply func(*output, *wire.Event)) wire.Handler {
	return func(e *wire.Event) {
		if !c.outputsLoaded.Load() {
			apply(out, e)
			return
		}

		updated := *out
		apply(&updated, e)
		if updated != *out {
			trySend(c.changed, struct{}{})
		}
	}
}

func (o *output) onOutput(e *wire.Event) {
	switch e.Opcode {
	case onOutputGeometry:
		for range 5 { // position, physical size and subpixel order
			e.Int()
		}
		e.Text() // make
		e.Text() // model
		o.transform = transform(e.Uint())
	case onOutputMode:
		if e.Uint()&modeIsCurrent != 0 {
			o.mode = image.Pt(e.Int(), e.Int())
		}
	case onOutputName:
		o.name = e.Text()
	}
}

func (o *output) onLogical(e *wire.Event) {
	switch e.Opcode {
	case onLogicalPosition:
		o.position = image.Pt(e.Int(), e.Int())
	case onLogicalSize:
		o.logicalSize = image.Pt(e.Int(), e.Int())
	}
}

func (o *output) toMonitor() Monitor {
	return Monitor{Name: o.name, Size: o.transform.uprightSize(o.mode), Place: image.Rectangle{Max: o.logicalSize}.Add(o.position)}
}

func (c *client) Name() string             { return c.name }
func (c *client) Limits() []words.Sentence { return c.limits }

func (c *client) Monitors() (all []Monitor) {
	for _, o := range c.outputs {
		all = append(all, o.toMonitor())
	}
	return all
}

// pixelCentre returns the centre of a monitor's pixel in the compositor's coordinates, as wl_fixed.
// Rounding cannot move the centre into a neighbouring pixel.
func (c *client) pixelCentre(monitor int, pixel image.Point) image.Point {
	m := c.outputs[monitor].toMonitor() // Size is in pixels, and Place in logical coordinates
	x := (2*pixel.X + 1) * m.Place.Dx() * fixedOne / (2 * m.Size.X)
	y := (2*pixel.Y + 1) * m.Place.Dy() * fixedOne / (2 * m.Size.Y)
	return m.Place.Min.Mul(fixedOne).Add(image.Pt(x, y))
}

// waitForChange returns when the monitors change, the compositor ends or ctx ends.
func (c *client) waitForChange(ctx context.Context) error {
	select {
	case <-c.changed:
		return errMonitorsChanged
	case <-c.conn.Done():
		return screen.ErrGone
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
