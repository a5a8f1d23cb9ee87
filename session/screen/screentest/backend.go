package screentest

import (
	"context"
	"encoding/binary"
	"fmt"
	"image"
	"sync"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/words"
)

// Backend is a fake display in memory, named ":7", for tests of remote desktop sessions. A test
// paints on it, and each open session is woken to fetch the repainted areas (the damage). The
// display's seats, its keyboard and pointer, only record input. It implements screen.Backend.
type Backend struct {
	mu          sync.Mutex
	size        image.Point
	monitors    []screen.Monitor
	displays    []screen.Named
	pixels      []byte
	ended       bool
	pointer     image.Point
	cursor      screen.Cursor
	open        map[*display]bool
	inputs      []*warrenv1.ScreenInput
	closedSeats int
	grabs       int
	grabbed     int // pixels
}

// New makes a black display with one monitor.
func New(size image.Point) *Backend {
	b := &Backend{open: map[*display]bool{}}
	b.Resize(size)
	return b
}

// Resize changes the display's size and clears it to black. If no monitors are given, one monitor
// covers the display.
func (b *Backend) Resize(size image.Point, monitors ...screen.Monitor) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.size = size
	b.pixels = make([]byte, 4*size.X*size.Y)
	b.monitors = monitors
	if len(monitors) == 0 {
		b.monitors = []screen.Monitor{{Name: "test", Bounds: image.Rectangle{Max: size}, Primary: true}}
	}

	for d := range b.open {
		d.layoutChanged = true
		d.wakeSession()
	}
}

// Paint sets each pixel of a rectangle to the value of colour, which is 0xRRGGBB.
func (b *Backend) Paint(r image.Rectangle, colour func(x, y int) uint32) {
	b.mu.Lock()
	defer b.mu.Unlock()

	r = r.Intersect(image.Rectangle{Max: b.size})
	for y := r.Min.Y; y < r.Max.Y; y++ {
		for x := r.Min.X; x < r.Max.X; x++ {
			binary.LittleEndian.PutUint32(b.pixels[4*(y*b.size.X+x):], colour(x, y)&0xffffff)
		}
	}

	for d := range b.open {
		d.damage = append(d.damage, r)
		d.wakeSession()
	}
}

// Scroll moves the content of a rectangle down, or up if by is negative. The rows that are
// uncovered keep their old pixels.
func (b *Backend) Scroll(r image.Rectangle, by int) {
	b.mu.Lock()
	oldPixels := append([]byte(nil), b.pixels...)
	width := b.size.X
	b.mu.Unlock()

	b.Paint(r, func(x, y int) uint32 {
		if from := y - by; from >= r.Min.Y && from < r.Max.Y {
			y = from
		}
		return binary.LittleEndian.Uint32(oldPixels[4*(y*width+x):])
	})
}

// Equal reports whether picture matches a region of the display.
func (b *Backend) Equal(picture *image.NRGBA, region image.Rectangle) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if picture.Rect.Size() != region.Size() || !region.In(image.Rectangle{Max: b.size}) {
		return false
	}

	for y := range region.Dy() {
		for x := range region.Dx() {
			p := b.pixels[4*((y+region.Min.Y)*b.size.X+x+region.Min.X):]
			q := picture.NRGBAAt(x, y)
			sameColour := q.R == p[2] && q.G == p[1] && q.B == p[0]
			if !sameColour || q.A != 255 {
				return false
			}
		}
	}
	return true
}

// Point moves the pointer, and gives it a shape.
func (b *Backend) Point(at image.Point, c screen.Cursor) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pointer = at
	b.cursor = c

	for d := range b.open {
		d.cursorChanged = true
		d.wakeSession()
	}
}

// End simulates the end of the display. Damage and Grab then return screen.ErrGone.
func (b *Backend) End() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ended = true
	for d := range b.open {
		d.wakeSession()
	}
}

// Has sets the list of displays that the machine reports.
func (b *Backend) Has(all ...screen.Named) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.displays = all

	for d := range b.open {
		d.displaysChanged = true
		d.wakeSession()
	}
}

// Inputs returns all input that seats have received.
func (b *Backend) Inputs() []*warrenv1.ScreenInput {
	b.mu.Lock()
	defer b.mu.Unlock()
	return append([]*warrenv1.ScreenInput(nil), b.inputs...)
}

// Closed returns how many seats have been closed.
func (b *Backend) Closed() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.closedSeats
}

// Grabs returns how often Grab has been called.
func (b *Backend) Grabs() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.grabs
}

// GrabbedPixels returns how many pixels all grabs have read.
func (b *Backend) GrabbedPixels() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.grabbed
}

// Connections returns the number of open connections to the display.
func (b *Backend) Connections() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.open)
}

// Open implements screen.Backend.
func (b *Backend) Open(_ context.Context, want screen.Want) (screen.Display, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	wantsOther := want.Display != "" && want.Display != ":7"
	if b.ended || wantsOther {
		return nil, &screen.Unavailable{Said: words.OtherDisplays.Say(want.Display, ":7"), Displays: b.displays}
	}

	d := &display{backend: b, woken: make(chan struct{}, 1), cursorChanged: true}
	b.open[d] = true
	return d, nil
}

// display is a connection; its fields are guarded by the backend's mutex.
type display struct {
	backend                                       *Backend
	woken                                         chan struct{}
	damage                                        []image.Rectangle
	cursorChanged, layoutChanged, displaysChanged bool
}

func (d *display) wakeSession() {
	select {
	case d.woken <- struct{}{}:
	default:
	}
}

func (d *display) Name() string           { return ":7" }
func (d *display) Owner() string          { return "kim" }
func (d *display) Woken() <-chan struct{} { return d.woken }

func (d *display) Layout() (screen.Layout, error) {
	d.backend.mu.Lock()
	defer d.backend.mu.Unlock()
	d.layoutChanged = false
	d.damage = nil
	return screen.Layout{Size: d.backend.size, Monitors: d.backend.monitors, Displays: d.backend.displays}, nil
}

func (d *display) Displays() ([]screen.Named, bool) {
	d.backend.mu.Lock()
	defer d.backend.mu.Unlock()
	changed := d.displaysChanged
	d.displaysChanged = false
	return d.backend.displays, changed
}

// checkState returns an error if the display has ended or its layout has changed. The caller holds
// the backend's mutex.
func (d *display) checkState() error {
	switch {
	case d.backend.ended:
		return screen.ErrGone
	case d.layoutChanged:
		return screen.ErrChanged
	default:
		return nil
	}
}

func (d *display) Damage() ([]image.Rectangle, error) {
	d.backend.mu.Lock()
	defer d.backend.mu.Unlock()
	out := d.damage
	d.damage = nil
	return out, d.checkState()
}

func (d *display) Grab(r image.Rectangle) (out []byte, err error) {
	d.backend.mu.Lock()
	defer d.backend.mu.Unlock()

	d.backend.grabs++
	d.backend.grabbed += r.Dx() * r.Dy()
	if err := d.checkState(); err != nil {
		return nil, err
	}
	if r.Empty() || !r.In(image.Rectangle{Max: d.backend.size}) || r.Dx()*r.Dy() > screen.MaxGrab {
		return nil, fmt.Errorf("grab of %v: %w", r, session.ErrInvalid)
	}

	for y := r.Min.Y; y < r.Max.Y; y++ {
		at := 4 * (y*d.backend.size.X + r.Min.X)
		out = append(out, d.backend.pixels[at:at+4*r.Dx()]...)
	}
	return out, nil
}

func (d *display) Cursor() (screen.Cursor, bool, error) {
	d.backend.mu.Lock()
	defer d.backend.mu.Unlock()
	changed := d.cursorChanged
	d.cursorChanged = false
	return d.backend.cursor, changed, nil
}

func (d *display) Pointer() (image.Point, error) {
	d.backend.mu.Lock()
	defer d.backend.mu.Unlock()
	return d.backend.pointer, nil
}

// Resize refuses a very wide size as a physical monitor would, so that tests can provoke a refusal.
func (d *display) Resize(size image.Point) error {
	if size.X > 4000 {
		return screen.Unable(words.RealMonitor.Say("DP-1"))
	}
	d.backend.Resize(size)
	return nil
}

func (d *display) Close() error {
	d.backend.mu.Lock()
	defer d.backend.mu.Unlock()
	delete(d.backend.open, d)
	return nil
}

func (d *display) Seat(context.Context, screen.SeatOptions) (screen.Seat, error) {
	return seat{d.backend}, nil
}

// seat records the input that it receives.
type seat struct{ backend *Backend }

func (seat) Clipboard() (in, out bool) { return true, false }
func (seat) Look(image.Rectangle)      {}

// Take records an input. It refuses the key combination named "impossible".
func (s seat) Take(_ context.Context, in *warrenv1.ScreenInput) error {
	s.backend.mu.Lock()
	defer s.backend.mu.Unlock()

	s.backend.inputs = append(s.backend.inputs, in)
	if in.GetSpecial() == "impossible" {
		return screen.Unable(words.NoSpecial.Say(in.GetSpecial()))
	}
	return nil
}

func (s seat) Close() error {
	s.backend.mu.Lock()
	defer s.backend.mu.Unlock()
	s.backend.closedSeats++
	return nil
}
