//go:build linux

package x11

import (
	"image"
	"slices"

	"github.com/jezek/xgb/randr"
	"github.com/jezek/xgb/xproto"
)

// subscribeToMonitors requests the events that announcesMonitors recognises.
func (w *window) subscribeToMonitors() {
	xproto.ChangeWindowAttributes(w.Conn, w.screen.Root, xproto.CwEventMask, []uint32{xproto.EventMaskStructureNotify})
	if w.openExtension(extRandR) == nil {
		randr.SelectInput(w.Conn, w.screen.Root, randr.NotifyMaskScreenChange)
	}
}

func (w *window) announcesMonitors(e event) bool {
	if configured, ok := e.Event.(xproto.ConfigureNotifyEvent); ok {
		return configured.Window == w.screen.Root
	}
	return w.isExtensionEvent(e, extRandR, randr.ScreenChangeNotify)
}

// followMonitors puts the window back in its first place if the monitors have changed.
func (w *window) followMonitors() error {
	return w.runRequests(func() error {
		current, err := w.monitorBounds()
		if err != nil || slices.Equal(current, w.monitors) {
			return err
		}

		w.monitors = current
		w.moveTo(w.position(current[0], w.bounds.Size()))
		return nil
	})
}

// monitorBounds returns at least one monitor, the primary one first. It queries the server itself,
// because the Display's layout belongs to another goroutine.
func (w *window) monitorBounds() (all []image.Rectangle, _ error) {
	root, err := xproto.GetGeometry(w.Conn, xproto.Drawable(w.screen.Root)).Reply()
	if err != nil {
		return nil, err
	}
	whole := image.Rect(0, 0, int(root.Width), int(root.Height))

	var monitors []monitor
	if w.hasExtension(extRandR) {
		monitors, _ = w.getMonitors() // older versions of RandR have no monitors
	}
	for _, m := range monitors {
		switch visible := m.bounds.Intersect(whole); {
		case visible.Empty():
		case m.primary:
			all = slices.Insert(all, 0, visible)
		default:
			all = append(all, visible)
		}
	}

	if len(all) == 0 {
		return []image.Rectangle{whole}, nil
	}
	return all, nil
}

// dragTo moves the window as near to a place as it fits on the monitor under the pointer.
func (w *window) dragTo(to, pointer image.Point) {
	if i := slices.IndexFunc(w.monitors, pointer.In); i >= 0 {
		first := w.monitors[i].Min
		last := w.monitors[i].Max.Sub(w.bounds.Size())
		w.moveTo(image.Pt(min(max(to.X, first.X), last.X), min(max(to.Y, first.Y), last.Y)))
	}
}
