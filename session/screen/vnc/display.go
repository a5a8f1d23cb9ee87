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

// lingerTime is how long Close waits for the server to read the last input.
const lingerTime = time.Second

// display is a connection to a VNC server, with a copy of its framebuffer. A reader goroutine
// applies the server's updates to the copy, and signals Woken. The remote desktop session then asks
// for the changed areas (Damage), and their pixels (Grab). It implements screen.Display.
type display struct {
	conn  *conn
	name  string
	seat  atomic.Pointer[seat] // keyboard and pointer; nil in a view-only session
	woken chan struct{}
	stop  context.CancelFunc
	done  chan struct{} // closed when the reader goroutine has ended
	// altIsCommand is set if the server treats Alt as a Mac's Command key.
	altIsCommand bool

	// Only the reader goroutine uses these two fields.
	budget          *rate.Limiter // limits the work that the server can cause
	needsFullUpdate bool          // the next request must ask for the whole screen

	grabbed []byte // Grab's reusable buffer

	mu sync.Mutex
	// picture is in blue, green, red order, despite its type. Only the reader goroutine changes it,
	// and may read it without the lock.
	picture     *image.RGBA
	resized     bool // since Layout
	damage      []image.Rectangle
	cursor      *screen.Cursor // a new shape that Cursor has not returned yet
	updated     bool           // the first update, which may list the server's screens, has arrived
	screenID    []byte         // the ID of the server's only screen; nil if it cannot be resized
	pendingSize image.Point    // a size that was requested before the first update
	err         error
}

func newDisplay(c *conn) *display {
	return &display{
		conn: c, picture: &image.RGBA{}, woken: make(chan struct{}, 1), done: make(chan struct{}),
		budget: rate.NewLimiter(workPerSecond, costResize),
	}
}

func (d *display) startReader(ctx context.Context, name string) {
	d.name = name
	ctx, d.stop = context.WithCancel(ctx)

	// The connection outlives ctx, since the seat has keys to release.
	context.AfterFunc(ctx, func() { d.endWithError(screen.ErrGone) })
	go func() { // Close waits for it
		defer close(d.done)
		d.endWithError(d.readMessages(ctx))
	}()
}

func (d *display) endWithError(err error) {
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

// Close drains the connection before closing it. Closing with unread bytes would reset the
// connection, and the server might miss the final key releases.
func (d *display) Close() error {
	d.stop()
	defer time.AfterFunc(lingerTime, func() { _ = d.conn.raw.Close() }).Stop()
	if tcp, ok := d.conn.raw.(*net.TCPConn); ok {
		_ = tcp.CloseWrite()
	}

	<-d.done
	_, _ = io.Copy(io.Discard, d.conn.in)
	_ = d.conn.raw.Close()
	return nil
}

func (d *display) Name() string                   { return d.name }
func (*display) Owner() string                    { return "" }
func (*display) Displays() ([]screen.Named, bool) { return nil, false }
func (d *display) Woken() <-chan struct{}         { return d.woken }

// Pointer returns a point outside the screen, because RFB does not report the position. Servers
// draw the pointer into the picture when somebody else moves it.
func (*display) Pointer() (image.Point, error) { return image.Pt(-1, -1), nil }

// Layout returns the screen's size. It discards the damage, as the caller then grabs everything.
func (d *display) Layout() (screen.Layout, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.resized = false
	d.damage = nil
	return screen.Layout{Size: d.picture.Rect.Max, Displays: []screen.Named{{Name: d.name}}}, d.err
}

// checkState returns an error if the display has ended, or was resized since the last Layout. The
// caller holds d.mu.
func (d *display) checkState() error {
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
	return damage, d.checkState()
}

func (d *display) Grab(r image.Rectangle) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.checkState(); err != nil {
		return nil, err
	}

	d.grabbed = d.grabbed[:0]
	for y := r.Min.Y; y < r.Max.Y; y++ {
		d.grabbed = append(d.grabbed, d.rowPixels(r, y)...)
	}
	return d.grabbed, nil
}

func (d *display) rowPixels(r image.Rectangle, y int) []byte {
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

// Resize asks the server for another screen size. Only the first update shows whether the server
// can resize, so an earlier request is kept for the reader goroutine.
func (d *display) Resize(size image.Point) error {
	d.mu.Lock()
	updated := d.updated
	id := d.screenID
	current := d.picture.Rect.Max
	if !updated {
		d.pendingSize = size
	}
	d.mu.Unlock()

	switch {
	case !updated || size == current:
		return nil
	case id == nil:
		return screen.Unable(words.FixedSize.Say())
	case !isSupportedSize(size):
		return screen.Unable(words.RefusedSize.Say())
	}

	const screens, flags = byte(1), uint32(0)
	return d.conn.send(setDesktopSize, [1]byte{}, size, screens, [1]byte{}, id, image.Point{}, size, flags)
}
