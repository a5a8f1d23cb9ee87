package vnc

import (
	"context"
	"image"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"warren/session/screen"
	"warren/session/screen/words"
)

// lingerTime is how long Close lets a server take the last input.
const lingerTime = time.Second

// display is a connection to a server, and a copy of its framebuffer.
type display struct {
	c     *conn
	name  string
	seat  atomic.Pointer[seat]
	woken chan struct{}
	stop  context.CancelFunc
	done  chan struct{}
	// altIsCommand tells that the server takes Alt for a Mac's Command key.
	altIsCommand bool

	// The reader's alone.
	budget *rate.Limiter
	blank  bool // the whole picture has yet to be asked for

	grabbed []byte

	mu sync.Mutex
	// picture has blue first. Only the reader changes it, and reads it without the lock.
	picture   *image.RGBA
	resized   bool // since Layout
	damage    []image.Rectangle
	cursor    *screen.Cursor // nil once it is told
	updated   bool           // the server has had its chance to list its screens
	onlyID    []byte         // the id of its one screen, if it can resize
	firstSize image.Point    // asked for before that was known
	err       error
}

func newDisplay(c *conn) *display {
	return &display{
		c: c, picture: &image.RGBA{}, woken: make(chan struct{}, 1), done: make(chan struct{}),
		budget: rate.NewLimiter(workPerSecond, costResize),
	}
}

func (d *display) start(ctx context.Context, name string) {
	d.name = name
	ctx, d.stop = context.WithCancel(ctx)
	// The connection outlives ctx, since the seat has keys to release.
	context.AfterFunc(ctx, func() { d.end(screen.ErrGone) })
	go func() { // Close waits for it
		defer close(d.done)
		d.end(d.read(ctx))
	}()
}

func (d *display) end(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.err == nil {
		d.err = err
	}
	d.wake()
}

func (d *display) wake() {
	select {
	case d.woken <- struct{}{}:
	default:
	}
}

// Close reads to the end first: closing with unread bytes resets the connection, and the
// server may then miss that the keys came up.
func (d *display) Close() error {
	d.stop()
	defer time.AfterFunc(lingerTime, func() { _ = d.c.raw.Close() }).Stop()
	if tcp, ok := d.c.raw.(*net.TCPConn); ok {
		_ = tcp.CloseWrite()
	}
	<-d.done
	_, _ = io.Copy(io.Discard, d.c.in)
	_ = d.c.raw.Close()
	return nil
}

func (d *display) Name() string                   { return d.name }
func (*display) Owner() string                    { return "" }
func (*display) Displays() ([]screen.Named, bool) { return nil, false }
func (d *display) Woken() <-chan struct{}         { return d.woken }

// Pointer is nowhere: RFB does not tell. Servers paint a pointer that others move.
func (*display) Pointer() (image.Point, error) { return image.Pt(-1, -1), nil }

func (d *display) Layout() (screen.Layout, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.resized = false
	d.damage = nil
	return screen.Layout{Size: d.picture.Rect.Max, Displays: []screen.Named{{Name: d.name}}}, d.err
}

// stale is why the last Layout no longer holds, d.mu held.
func (d *display) stale() error {
	if d.err == nil && d.resized {
		return screen.ErrChanged
	}
	return d.err
}

func (d *display) Damage() ([]image.Rectangle, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	damage := d.damage
	d.damage = nil
	return damage, d.stale()
}

func (d *display) Grab(r image.Rectangle) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.stale(); err != nil {
		return nil, err
	}
	d.grabbed = d.grabbed[:0]
	for y := r.Min.Y; y < r.Max.Y; y++ {
		d.grabbed = append(d.grabbed, d.row(r, y)...)
	}
	return d.grabbed, nil
}

func (d *display) row(r image.Rectangle, y int) []byte {
	return d.picture.Pix[d.picture.PixOffset(r.Min.X, y):d.picture.PixOffset(r.Max.X, y)]
}

func (d *display) Cursor() (c screen.Cursor, changed bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cursor != nil {
		c = *d.cursor
		changed = true
		d.cursor = nil
	}
	return c, changed, d.err
}

func (d *display) Resize(size image.Point) error {
	d.mu.Lock()
	updated := d.updated
	id := d.onlyID
	now := d.picture.Rect.Max
	if !updated {
		d.firstSize = size
	}
	d.mu.Unlock()
	switch {
	case !updated || size == now:
		return nil
	case id == nil:
		return screen.Unable(words.FixedSize.Say())
	case !fits(size):
		return screen.Unable(words.RefusedSize.Say())
	}
	const screens, flags = byte(1), uint32(0)
	return d.c.send(setDesktopSize, [1]byte{}, size, screens, [1]byte{}, id, image.Point{}, size, flags)
}
