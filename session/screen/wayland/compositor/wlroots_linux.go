package compositor

import (
	"context"
	"image"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"warren/session/screen"
	"warren/session/screen/wayland/wire"
	"warren/session/screen/words"
)

const (
	outputInterface     = "wl_output"
	screencopyInterface = "zwlr_screencopy_manager_v1"

	onOutputGeometry = 0
	onOutputMode     = 1
	onOutputName     = 4
	modeIsCurrent    = 1

	getXDGOutput      = 1
	onLogicalPosition = 0
	onLogicalSize     = 1
)

// wlroots is a compositor that has the wlr protocols, as sway, Hyprland and labwc do.
type wlroots struct {
	conn    *wire.Conn
	name    string
	sink    Sink
	changed chan struct{} // an output has come, gone or changed
	outputs []*output
	// described is set once the outputs are read. They never change afterwards.
	described atomic.Bool
	limits    []words.Sentence

	seat, pointer wire.Object
	keyboard      virtualKeyboard
	clipboard     dataControl
}

// output is a monitor as the compositor describes it.
type output struct {
	object    wire.Object
	name      string
	mode      image.Point
	transform transform
	position  image.Point
	logical   image.Point
}

func connectWlroots(ctx context.Context, conn *wire.Conn, name string, changed chan struct{}, o Options, sink Sink) (Desktop, error) {
	w := &wlroots{conn: conn, name: name, sink: sink, changed: changed}
	layout := conn.BindFirst("zxdg_output_manager_v1", 1)
	if layout == 0 {
		conn.Close()
		return nil, unavailable(words.UnknownCompositor.Say(name))
	}
	for _, g := range conn.Globals(outputInterface) {
		out := &output{name: "monitor"}
		out.object = conn.Bind(g, 4, w.describing(out, (*output).onOutput))
		conn.Create(layout, getXDGOutput, w.describing(out, (*output).onLogical), wire.NewID{}, out.object)
		w.outputs = append(w.outputs, out)
	}
	if o.Control {
		w.takeSeat(o.CopyOut)
	}
	err := conn.Sync(ctx)
	w.described.Store(true)
	if err == nil && len(w.outputs) == 0 {
		err = unavailable(words.NoMonitors.Say())
	}
	if err != nil {
		w.Close()
		return nil, err
	}
	w.clipboard.watching.Store(o.CopyOut)
	return w, nil
}

// describing returns a handler that fills in an output, and later reports whether it has changed.
func (w *wlroots) describing(out *output, apply func(*output, *wire.Event)) wire.Handler {
	return func(e *wire.Event) {
		if !w.described.Load() {
			apply(out, e)
			return
		}
		now := *out
		apply(&now, e)
		if now != *out {
			raise(w.changed)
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
		o.logical = image.Pt(e.Int(), e.Int())
	}
}

func (o *output) monitor() Monitor {
	return Monitor{Name: o.name, Size: o.transform.size(o.mode), Place: image.Rectangle{Max: o.logical}.Add(o.position)}
}

func (w *wlroots) Name() string             { return w.name }
func (w *wlroots) Limits() []words.Sentence { return w.limits }

func (w *wlroots) Monitors() (all []Monitor) {
	for _, o := range w.outputs {
		all = append(all, o.monitor())
	}
	return all
}

func (w *wlroots) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	manager := w.conn.BindFirst(screencopyInterface, 2)
	shm := w.conn.BindFirst("wl_shm", 1)
	for i, o := range w.outputs {
		c := &screencopy{conn: w.conn, manager: manager, shm: shm, output: o, index: i, sink: w.sink}
		g.Go(func() error { return c.run(ctx) })
	}
	g.Go(func() error {
		select {
		case <-w.changed:
			return errMonitorsChanged
		case <-w.conn.Done():
			return screen.ErrGone
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	})
	return g.Wait()
}

func (w *wlroots) Close() { w.conn.Close() }
