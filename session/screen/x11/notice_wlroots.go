//go:build linux

package x11

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/jezek/xgb/xproto"

	"warren/internal/retry"
)

// remapUntilShown maps the window again if a wlroots compositor does not show it. On a busy machine
// sway 1.10 misses about one new window in ten, and no repaint brings it up. wlroots lists the
// windows that it shows in _NET_CLIENT_LIST, including unmanaged ones.
func (w *window) remapUntilShown(ctx context.Context) error {
	const (
		attempts        = 8
		pollsPerAttempt = 25
		pollInterval    = 20 * time.Millisecond
	)
	if !w.isManagedByWlroots() {
		return nil
	}

	for range attempts {
		for range pollsPerAttempt {
			if w.isInClientList() {
				return nil
			}
			w.setName() // sway 1.7 sends the new list only when it next gets an event
			if !retry.Pause(ctx, pollInterval) {
				return context.Cause(ctx)
			}
		}
		xproto.UnmapWindow(w.Conn, w.id)
		xproto.MapWindow(w.Conn, w.id)
	}
	return errors.New("the compositor does not show the window")
}

func (w *window) isManagedByWlroots() bool {
	id := w.propertyByName(w.screen.Root, "_NET_SUPPORTING_WM_CHECK")
	if len(id) != 4 {
		return false
	}
	manager := xproto.Window(binary.LittleEndian.Uint32(id))
	return string(w.propertyByName(manager, "_NET_WM_NAME")) == "wlroots wm"
}

func (w *window) isInClientList() bool {
	for ids := w.propertyByName(w.screen.Root, "_NET_CLIENT_LIST"); len(ids) >= 4; ids = ids[4:] {
		if xproto.Window(binary.LittleEndian.Uint32(ids)) == w.id {
			return true
		}
	}
	return false
}

// propertyByName returns the value of a window's property, or nil if it cannot be read.
func (l *link) propertyByName(owner xproto.Window, name string) []byte {
	const maxBytes = 16 << 10
	atom, err := xproto.InternAtom(l.Conn, false, uint16(len(name)), name).Reply()
	if err != nil {
		return nil
	}
	p, _ := l.readProperty(owner, atom.Atom, maxBytes) // it is empty after an error
	return p.value
}
