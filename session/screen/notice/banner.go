package notice

import (
	"errors"
	"image"
	"sync"

	"warren/session/screen"
)

// bannerHeight is in units, which are pixels at about 96 dots per inch.
const bannerHeight = 36

// Banner tells the local user which technician is viewing or controlling the screen.
type Banner struct {
	// Size is the banner's size, and Stop the bounds of its Stop button, in units.
	Size image.Point
	Stop image.Rectangle

	name, activity string
	nameWidth      int
}

func boldStyle() Style  { return Style{14, true, textColour()} }
func plainStyle() Style { return Style{14, false, textColour()} }

// NewBanner lays out the banner for a session.
func NewBanner(w screen.Watching) (*Banner, error) {
	b := &Banner{activity: " looks at this screen"}
	if w.Control {
		b.activity = " controls this computer"
	}
	b.activity += " since " + w.Since.Local().Format("15:04")
	if w.Recorded {
		b.activity += ", and it is recorded"
	}

	ruler, err := NewCanvas(1, 1, 1)
	if err != nil {
		return nil, err
	}
	nameLines, err := ruler.wrapText(boldStyle(), w.Technician, 300, 1)
	if err != nil {
		return nil, err
	}
	if len(nameLines) > 0 {
		b.name = nameLines[0]
	}

	if b.nameWidth, err = ruler.Width(boldStyle(), b.name); err != nil {
		return nil, err
	}
	activityWidth, err := ruler.Width(plainStyle(), b.activity)
	if err != nil {
		return nil, err
	}

	width := 34 + b.nameWidth + activityWidth + 16 + 64 + 8
	b.Size = image.Pt(width, bannerHeight)
	b.Stop = image.Rect(width-72, 5, width-8, bannerHeight-5)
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
	c.drawBorder(all, 2, Alarm())
	c.Fill(image.Rect(12, bannerHeight/2-5, 22, bannerHeight/2+5), Alarm())

	_, nameErr := c.Text(34, 23, boldStyle(), b.name)
	_, activityErr := c.Text(34+b.nameWidth, 23, plainStyle(), b.activity)
	return c, errors.Join(nameErr, activityErr, c.drawButton(b.Stop, "Stop", Alarm(), Paper(), false))
}

// InRow returns the top left corner of a banner that is centred in a row, counted from the top of
// a monitor. size is in pixels.
func InRow(monitor image.Rectangle, size image.Point, row int) image.Point {
	return monitor.Min.Add(image.Pt((monitor.Dx()-size.X)/2, row*(size.Y+4)))
}

// Rows assigns rows to the banners of concurrent sessions, so that none covers another.
type Rows struct {
	mu    sync.Mutex
	taken map[string][]bool // by display
}

// Take reserves the first free row of a display, counted from 0, until release is called.
func (r *Rows) Take(display string) (row int, release func()) {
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
