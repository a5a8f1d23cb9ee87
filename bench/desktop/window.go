//go:build linux

package main

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"warren/session/screen/wayland/wire"
)

// The size of the window, and of each of its buffers.
const (
	windowWidth  = 1920
	windowHeight = 1080
	windowStride = 4 * windowWidth
	bufferBytes  = windowStride * windowHeight
)

// The requests and events that a window needs.
const (
	createSurface = 0
	createPool    = 0
	createBuffer  = 0
	formatXRGB    = 1
	attach        = 1
	damage        = 2
	commit        = 6
	getXDGSurface = 2
	pong          = 3
	getToplevel   = 1
	ackConfigure  = 4
	setFullscreen = 11
	getKeyboard   = 1
	hasKeyboard   = 2
	onKeymap      = 0
	onKey         = 3
)

// window is a Wayland program that fills the monitor and shows numbers.
type window struct {
	*numbers
	conn    *wire.Conn
	surface wire.Object
	// buffers are used in turn, so that the compositor is done with one when it is drawn on.
	buffers [4]wire.Object
	pixels  []byte
	ready   int    // the buffer with the next number
	lastKey uint32 // its serial number
}

func openWindow(ctx context.Context, socket string) (*window, error) {
	conn, err := wire.Dial(ctx, socket, func(wire.Global) {})
	if err != nil {
		return nil, err
	}
	w := &window{conn: conn}
	if err := w.createBuffers(); err != nil {
		conn.Close()
		return nil, err
	}
	w.numbers = newNumbers(w)
	w.surface = conn.Create(conn.BindFirst("wl_compositor", 1), createSurface, nil, wire.NewID{})

	// No handler runs before the objects that it names are known.
	var known sync.Mutex
	later := func(handle wire.Handler) wire.Handler {
		return func(e *wire.Event) {
			known.Lock()
			defer known.Unlock()
			handle(e)
		}
	}
	known.Lock()
	var base, frame, seat wire.Object
	configured := make(chan struct{})
	first := sync.OnceFunc(func() { close(configured) })
	base = conn.Bind(conn.Globals("xdg_wm_base")[0], 1, later(func(e *wire.Event) { conn.Send(base, pong, e.Uint()) }))
	frame = conn.Create(base, getXDGSurface, later(func(e *wire.Event) {
		conn.Send(frame, ackConfigure, e.Uint())
		first()
	}), wire.NewID{}, w.surface)
	toplevel := conn.Create(frame, getToplevel, nil, wire.NewID{})
	bound := false
	seat = conn.Bind(conn.Globals("wl_seat")[0], 1, later(func(e *wire.Event) {
		offered := e.Uint()&hasKeyboard != 0
		if offered && !bound {
			conn.Create(seat, getKeyboard, w.onKeyboard, wire.NewID{})
		}
		bound = offered
	}))
	known.Unlock()
	conn.Send(toplevel, setFullscreen, wire.Object(0))
	conn.Send(w.surface, commit)
	select {
	case <-configured:
		w.next()
		return w, nil
	case <-time.After(20 * time.Second):
		conn.Close()
		return nil, errors.New("the compositor does not configure the window")
	}
}

func (w *window) createBuffers() error {
	size := len(w.buffers) * bufferBytes
	fd, err := unix.MemfdCreate("numbers", unix.MFD_CLOEXEC)
	if err != nil {
		return err
	}
	file := os.NewFile(uintptr(fd), "numbers")
	defer file.Close()
	if err := file.Truncate(int64(size)); err != nil {
		return err
	}
	w.pixels, err = unix.Mmap(fd, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	pool := w.conn.Create(w.conn.BindFirst("wl_shm", 1), createPool, nil, wire.NewID{}, file, size)
	for i := range w.buffers {
		w.buffers[i] = w.conn.Create(pool, createBuffer, nil, wire.NewID{}, i*bufferBytes, windowWidth, windowHeight, windowStride, formatXRGB)
	}
	return nil
}

// onKeyboard counts a key once, even if the keyboards of earlier sessions report it too.
func (w *window) onKeyboard(e *wire.Event) {
	switch e.Opcode {
	case onKeymap:
		e.File().Close()
	case onKey:
		serial := e.Uint()
		e.Uint() // time
		e.Uint() // key
		if e.Uint() == 1 && serial != w.lastKey {
			w.lastKey = serial
			w.pressed()
		}
	}
}

func (w *window) prepare(number uint16) {
	w.ready = (w.ready + 1) % len(w.buffers)
	picture := w.pixels[w.ready*bufferBytes:]
	row := picture[:4*blocks*blockWidth]
	for i := range row {
		row[i] = 0
		if isLight(number, i/4/blockWidth) {
			row[i] = 255
		}
	}
	for y := 1; y < tall; y++ {
		copy(picture[y*windowStride:], row)
	}
}

func (w *window) show() {
	w.conn.Send(w.surface, attach, w.buffers[w.ready], 0, 0)
	w.conn.Send(w.surface, damage, 0, 0, blocks*blockWidth, tall)
	w.conn.Send(w.surface, commit)
}

// focus has nothing to do: the only window has the keyboard.
func (*window) focus() {}
