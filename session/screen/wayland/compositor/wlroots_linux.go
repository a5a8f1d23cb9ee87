package compositor

import (
	"context"

	"golang.org/x/sync/errgroup"

	"warren/session/screen/wayland/wire"
)

const screencopyInterface = "zwlr_screencopy_manager_v1"

// wlroots implements Desktop for compositors with the wlr protocols, such as sway, Hyprland and
// labwc.
type wlroots struct {
	*client
	pointer  wire.Object
	keyboard virtualKeyboard
}

func connectWlroots(ctx context.Context, c *client, o Options) (Desktop, error) {
	w := &wlroots{client: c}
	if o.Control {
		w.setUpInput()
	}

	if err := c.loadOutputs(ctx, o); err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

func (w *wlroots) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	manager := w.conn.BindFirst(screencopyInterface, 2)
	shm := w.conn.BindFirst("wl_shm", 1)

	for i, o := range w.outputs {
		c := &screencopy{conn: w.conn, manager: manager, shm: shm, output: o, index: i, sink: w.sink}
		g.Go(func() error { return c.run(ctx) })
	}
	g.Go(func() error { return w.waitForChange(ctx) })
	return g.Wait()
}

func (w *wlroots) Close() { w.conn.Close() }
