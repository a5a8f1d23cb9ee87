package notice

import (
	"errors"
	"image"
	"sync"

	"warren/session/screen"
)

// bannerHeight is a banner's, in units.
const bannerHeight = 36

// Banner is what a person sees while somebody looks.
type Banner struct {
	// Size is the banner's and Stop its button, in units.
	Size image.Point
	Stop image.Rectangle

	name, does string
	nameWidth  int
}

func bold() Style  { return Style{14, true, ink()} }
func plain() Style { return Style{14, false, ink()} }

// NewBanner lays one out.
func NewBanner(w screen.Watching) (*Banner, error) {
	b := &Banner{does: " looks at this screen"}
	if w.Control {
		b.does = " controls this computer"
	}
	b.does += " since " + w.Since.Local().Format("15:04")
	if w.Recorded {
		b.does += ", and it is recorded"
	}
	ruler, err := NewCanvas(1, 1, 1)
	if err != nil {
		return nil, err
	}
	who, err := ruler.wrap(bold(), w.Technician, 300, 1)
	if err != nil {
		return nil, err
	}
	if len(who) > 0 {
		b.name = who[0]
	}
	if b.nameWidth, err = ruler.Width(bold(), b.name); err != nil {
		return nil, err
	}
	rest, err := ruler.Width(plain(), b.does)
	if err != nil {
		return nil, err
	}
	width := 34 + b.nameWidth + rest + 16 + 64 + 8
	b.Size, b.Stop = image.Pt(width, bannerHeight), image.Rect(width-72, 5, width-8, bannerHeight-5)
	return b, nil
}

// Draw paints the banner.
func (b *Banner) Draw(scale int) (*Canvas, error) {
	c, err := NewCanvas(b.Size.X, b.Size.Y, scale)
	if err != nil {
		return nil, err
	}
	all := image.Rectangle{Max: b.Size}
	c.Fill(all, Paper())
	c.frame(all, 2, Alarm())
	c.Fill(image.Rect(12, bannerHeight/2-5, 22, bannerHeight/2+5), Alarm())
	_, name := c.Text(34, 23, bold(), b.name)
	_, does := c.Text(34+b.nameWidth, 23, plain(), b.does)
	return c, errors.Join(name, does, c.button(b.Stop, "Stop", Alarm(), Paper(), false))
}

// InRow is where a banner of a size, in pixels, goes on a monitor.
func InRow(monitor image.Rectangle, size image.Point, row int) image.Point {
	return monitor.Min.Add(image.Pt((monitor.Dx()-size.X)/2, row*(size.Y+4)))
}

// Rows hands out places for notices, so that none covers another.
type Rows struct {
	mu    sync.Mutex
	taken map[string][]bool // by display
}

// Take gives the first free row of a display, counted from 0.
func (r *Rows) Take(display string) (row int, back func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.taken == nil {
		r.taken = map[string][]bool{}
	}
	all := r.taken[display]
	for row < len(all) && all[row] {
		row++
	}
	if row == len(all) {
		all = append(all, false)
	}
	all[row] = true
	r.taken[display] = all
	return row, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.taken[display][row] = false
	}
}
