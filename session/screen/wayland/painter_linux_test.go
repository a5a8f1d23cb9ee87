package wayland

import (
	"crypto/rand"
	"image"
	"image/color"
	"os"
	"sync"

	"warren/internal/testing/waittest"
	"warren/session/screen/wayland/wire"
)

// pattern is what a painter shows: a colour for each quarter, with a fine grain.
func pattern(at, size image.Point, seed byte) color.NRGBA {
	grain := byte(at.X*7+at.Y*13) % 8
	return color.NRGBA{R: byte(at.X*2/size.X)*200 + grain, G: byte(at.Y*2/size.Y)*200 + grain, B: seed + grain, A: 255}
}

// painter is a window that fills a monitor with the pattern, and notes what the pointer does in it.
type painter struct {
	d            *desktop
	conn         *wire.Conn
	shm, surface wire.Object

	mu      sync.Mutex
	size    image.Point // in the compositor's coordinates
	seed    byte
	at      image.Point
	presses []press
	held    int
	scrolls [2]int
}

type press struct {
	button uint32
	at     image.Point
}

func (d *desktop) startPainter(monitor int, seed byte) *painter {
	d.t.Helper()
	conn, err := wire.Dial(d.t.Context(), d.socket, func(wire.Global) {})
	d.must(err)
	d.t.Cleanup(conn.Close)
	p := &painter{d: d, conn: conn, shm: conn.BindFirst("wl_shm", 1), seed: seed}
	d.t.Cleanup(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if d.t.Failed() {
			d.t.Logf("the window of size %v has the pointer at %v, and the presses %v", p.size, p.at, p.presses)
		}
	})
	output := conn.Bind(conn.Globals("wl_output")[monitor], 1, nil)
	p.mu.Lock()
	var seat, base, window wire.Object
	bound := false
	seat = conn.Bind(conn.Globals("wl_seat")[0], 1, p.locked(func(e *wire.Event) {
		const hasPointer, getPointer = 1, 0
		offered := e.Uint()&hasPointer != 0
		if offered && !bound {
			conn.Create(seat, getPointer, p.locked(p.onPointer()), wire.NewID{})
		}
		bound = offered
	}))
	const (
		pong          = 3
		getXDGSurface = 2
		getToplevel   = 1
		ackConfigure  = 4
		setTitle      = 2
		setFullscreen = 11
		commit        = 6
	)
	base = conn.Bind(conn.Globals("xdg_wm_base")[0], 1, p.locked(func(e *wire.Event) { conn.Send(base, pong, e.Uint()) }))
	p.surface = conn.Create(conn.BindFirst("wl_compositor", 1), 0, nil, wire.NewID{})
	window = conn.Create(base, getXDGSurface, p.locked(func(e *wire.Event) {
		conn.Send(window, ackConfigure, e.Uint())
		p.draw()
	}), wire.NewID{}, p.surface)
	toplevel := conn.Create(window, getToplevel, p.locked(func(e *wire.Event) {
		if e.Opcode == 0 {
			p.size = image.Pt(e.Int(), e.Int())
		}
	}), wire.NewID{})
	title := rand.Text()
	conn.Send(toplevel, setTitle, title)
	conn.Send(toplevel, setFullscreen, output)
	conn.Send(p.surface, commit)
	p.mu.Unlock()
	p.until("the window has a size", func() bool { return p.size.X > 0 })
	d.painted(title)
	return p
}

func (p *painter) locked(handle wire.Handler) wire.Handler {
	return func(e *wire.Event) {
		p.mu.Lock()
		defer p.mu.Unlock()
		handle(e)
	}
}

func (p *painter) until(what string, holds func() bool) {
	p.d.t.Helper()
	waittest.Until(p.d.t, what, func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return holds()
	})
}

func (p *painter) onPointer() wire.Handler {
	const (
		enter  = 0
		motion = 2
		button = 3
		axis   = 4
	)
	return func(e *wire.Event) {
		switch e.Opcode {
		case enter:
			e.Uint() // serial
			e.Uint() // surface
			p.at = image.Pt(e.Int()>>8, e.Int()>>8)
		case motion:
			e.Uint() // time
			p.at = image.Pt(e.Int()>>8, e.Int()>>8)
		case button:
			e.Uint() // serial
			e.Uint() // time
			code := e.Uint()
			p.held = e.Int()
			if p.held == 1 {
				p.presses = append(p.presses, press{code, p.at})
			}
		case axis:
			e.Uint() // time
			which := e.Uint()
			p.scrolls[which] += e.Int()
		}
	}
}

// repaint shows the pattern of another seed.
func (p *painter) repaint(seed byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.seed = seed
	p.draw()
}

func (p *painter) draw() {
	size := image.Pt(max(p.size.X, 1), max(p.size.Y, 1))
	pixels := make([]byte, 0, 4*size.X*size.Y)
	for y := range size.Y {
		for x := range size.X {
			c := pattern(image.Pt(x, y), size, p.seed)
			pixels = append(pixels, c.B, c.G, c.R, c.A)
		}
	}
	file, err := os.CreateTemp(p.d.root, "buffer")
	if err != nil { // the test has ended
		return
	}
	defer file.Close()
	if _, err := file.Write(pixels); err != nil {
		return
	}
	const (
		xrgb8888 = 1
		attach   = 1
		damage   = 2
		commit   = 6
	)
	pool := p.conn.Create(p.shm, 0, nil, wire.NewID{}, file, len(pixels))
	buffer := p.conn.Create(pool, 0, nil, wire.NewID{}, 0, size.X, size.Y, 4*size.X, xrgb8888)
	p.conn.Send(p.surface, attach, buffer, 0, 0)
	p.conn.Send(p.surface, damage, 0, 0, size.X, size.Y)
	p.conn.Send(p.surface, commit)
}
