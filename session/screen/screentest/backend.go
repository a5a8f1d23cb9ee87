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

// Backend is a display in memory. It implements screen.Backend.
type Backend struct {
	mu       sync.Mutex
	size     image.Point
	monitors []screen.Monitor
	displays []screen.Named
	pixels   []byte
	ended    bool
	pointer  image.Point
	cursor   screen.Cursor
	open     map[*display]bool
	inputs   []*warrenv1.ScreenInput
	closed   int // seats
	grabs    int
}

// New makes a black display with one monitor.
func New(size image.Point) *Backend {
	d := &Backend{open: map[*display]bool{}}
	d.Resize(size)
	return d
}

// Resize makes the display black and of another size; without monitors it has
// one.
func (b *Backend) Resize(size image.Point, monitors ...screen.Monitor) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size = size
	b.pixels = make([]byte, 4*size.X*size.Y)
	b.monitors = monitors
	if len(monitors) == 0 {
		b.monitors = []screen.Monitor{{Name: "test", Bounds: image.Rectangle{Max: size}, Primary: true}}
	}
	for o := range b.open {
		o.changed = true
		o.wake()
	}
}

// Paint sets the pixels of a rectangle, red, green and blue from the top down.
func (b *Backend) Paint(r image.Rectangle, colour func(x, y int) uint32) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r = r.Intersect(image.Rectangle{Max: b.size})
	for y := r.Min.Y; y < r.Max.Y; y++ {
		for x := r.Min.X; x < r.Max.X; x++ {
			binary.LittleEndian.PutUint32(b.pixels[4*(y*b.size.X+x):], colour(x, y)&0xffffff)
		}
	}
	for o := range b.open {
		o.damage = append(o.damage, r)
		o.wake()
	}
}

// Scroll moves what a rectangle shows down, or up where by is negative; what
// comes in is what was there.
func (b *Backend) Scroll(r image.Rectangle, by int) {
	b.mu.Lock()
	was := append([]byte(nil), b.pixels...)
	width := b.size.X
	b.mu.Unlock()
	b.Paint(r, func(x, y int) uint32 {
		if from := y - by; from >= r.Min.Y && from < r.Max.Y {
			y = from
		}
		return binary.LittleEndian.Uint32(was[4*(y*width+x):])
	})
}

// Equal tells whether a picture is what the display shows in a region.
func (b *Backend) Equal(picture *image.NRGBA, region image.Rectangle) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if picture.Rect.Size() != region.Size() || !region.In(image.Rectangle{Max: b.size}) {
		return false
	}
	for y := range region.Dy() {
		for x := range region.Dx() {
			p := b.pixels[4*((y+region.Min.Y)*b.size.X+x+region.Min.X):]
			if q := picture.NRGBAAt(x, y); q.R != p[2] || q.G != p[1] || q.B != p[0] || q.A != 255 {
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
	for o := range b.open {
		o.moved = true
		o.wake()
	}
}

// End is the display's.
func (b *Backend) End() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ended = true
	for o := range b.open {
		o.wake()
	}
}

// Has tells what displays the machine has.
func (b *Backend) Has(all ...screen.Named) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.displays = all
	for o := range b.open {
		o.others = true
		o.wake()
	}
}

// Inputs are what seats were given.
func (b *Backend) Inputs() []*warrenv1.ScreenInput {
	b.mu.Lock()
	defer b.mu.Unlock()
	return append([]*warrenv1.ScreenInput(nil), b.inputs...)
}

// Closed is how many seats were left.
func (b *Backend) Closed() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.closed
}

// Grabs is how often pixels were taken.
func (b *Backend) Grabs() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.grabs
}

// Connections are those open now.
func (b *Backend) Connections() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.open)
}

// Open implements screen.Backend.
func (b *Backend) Open(_ context.Context, want screen.Want) (screen.Display, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ended || want.Display != "" && want.Display != ":7" {
		return nil, &screen.Unavailable{Said: words.OtherDisplays.Say(want.Display, ":7"), Displays: b.displays}
	}
	o := &display{backend: b, woken: make(chan struct{}, 1), moved: true}
	b.open[o] = true
	return o, nil
}

// display is a connection; its fields are guarded by the backend's mutex.
type display struct {
	backend                *Backend
	woken                  chan struct{}
	damage                 []image.Rectangle
	moved, changed, others bool
}

func (o *display) wake() {
	select {
	case o.woken <- struct{}{}:
	default:
	}
}

func (o *display) Name() string           { return ":7" }
func (o *display) Owner() string          { return "kim" }
func (o *display) Woken() <-chan struct{} { return o.woken }

func (o *display) Layout() (screen.Layout, error) {
	o.backend.mu.Lock()
	defer o.backend.mu.Unlock()
	o.changed = false
	o.damage = nil
	return screen.Layout{Size: o.backend.size, Monitors: o.backend.monitors, Displays: o.backend.displays}, nil
}

func (o *display) Displays() ([]screen.Named, bool) {
	o.backend.mu.Lock()
	defer o.backend.mu.Unlock()
	changed := o.others
	o.others = false
	return o.backend.displays, changed
}

// gone gives what ends a call, the backend's mutex held.
func (o *display) gone() error {
	switch {
	case o.backend.ended:
		return screen.ErrGone
	case o.changed:
		return screen.ErrChanged
	default:
		return nil
	}
}

func (o *display) Damage() ([]image.Rectangle, error) {
	o.backend.mu.Lock()
	defer o.backend.mu.Unlock()
	out := o.damage
	o.damage = nil
	return out, o.gone()
}

func (o *display) Grab(r image.Rectangle) (out []byte, err error) {
	o.backend.mu.Lock()
	defer o.backend.mu.Unlock()
	o.backend.grabs++
	if err := o.gone(); err != nil {
		return nil, err
	}
	if r.Empty() || !r.In(image.Rectangle{Max: o.backend.size}) || r.Dx()*r.Dy() > screen.MaxGrab {
		return nil, fmt.Errorf("grab of %v: %w", r, session.ErrInvalid)
	}
	for y := r.Min.Y; y < r.Max.Y; y++ {
		at := 4 * (y*o.backend.size.X + r.Min.X)
		out = append(out, o.backend.pixels[at:at+4*r.Dx()]...)
	}
	return out, nil
}

func (o *display) Cursor() (screen.Cursor, bool, error) {
	o.backend.mu.Lock()
	defer o.backend.mu.Unlock()
	moved := o.moved
	o.moved = false
	return o.backend.cursor, moved, nil
}

func (o *display) Pointer() (image.Point, error) {
	o.backend.mu.Lock()
	defer o.backend.mu.Unlock()
	return o.backend.pointer, nil
}

func (o *display) Resize(size image.Point) error {
	if size.X > 4000 {
		return screen.Unable(words.RealMonitor.Say("DP-1"))
	}
	o.backend.Resize(size)
	return nil
}

func (o *display) Close() error {
	o.backend.mu.Lock()
	defer o.backend.mu.Unlock()
	delete(o.backend.open, o)
	return nil
}

func (o *display) Seat(context.Context, screen.SeatOptions) (screen.Seat, error) {
	return seat{o.backend}, nil
}

// seat notes what it is given.
type seat struct{ backend *Backend }

func (seat) Clipboard() (in, out bool) { return true, false }
func (seat) Look(image.Rectangle)      {}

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
	s.backend.closed++
	return nil
}
