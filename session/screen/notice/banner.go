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

	name      string // the technician's name, drawn in bold
	activity  string // the rest of the sentence
	nameWidth int
}

func boldStyle() Style  { return Style{Size: 14, Bold: true, Color: textColour()} }
func plainStyle() Style { return Style{Size: 14, Color: textColour()} }

// NewBanner lays out the banner for a session.
func NewBanner(session screen.Watching) (*Banner, error) {
	b := &Banner{activity: " looks at this screen"}
	if session.Control {
		b.activity = " controls this computer"
	}
	b.activity += " since " + session.Since.Local().Format("15:04")
	if session.Recorded {
		b.activity += ", and it is recorded"
	}
	if err := b.layOut(session.Technician); err != nil {
		return nil, err
	}

	// The Stop button and a margin follow the text.
	b.Stop = image.Rect(b.Size.X, 5, b.Size.X+64, bannerHeight-5)
	b.Size.X = b.Stop.Max.X + 8
	return b, nil
}

// NewBlockBanner lays out the banner that names the key which ends a block of the keyboard and
// mouse. It has no button.
func NewBlockBanner(session screen.Watching) (*Banner, error) {
	b := &Banner{activity: " has blocked the keyboard and mouse. Press Esc to use them."}
	return b, b.layOut(session.Technician)
}

// layOut sets the name, and the size that a red marker, the text and a gap take.
func (b *Banner) layOut(technician string) error {
	ruler, err := NewCanvas(1, 1, 1) // used only to measure text
	if err != nil {
		return err
	}
	const maxNameWidth = 300
	const maxNameLines = 1
	nameLines, err := ruler.wrapText(boldStyle(), technician, maxNameWidth, maxNameLines)
	if err != nil {
		return err
	}
	if len(nameLines) > 0 {
		b.name = nameLines[0]
	}

	if b.nameWidth, err = ruler.Width(boldStyle(), b.name); err != nil {
		return err
	}
	activityWidth, err := ruler.Width(plainStyle(), b.activity)
	if err != nil {
		return err
	}

	b.Size = image.Pt(34+b.nameWidth+activityWidth+16, bannerHeight)
	return nil
}

// Draw paints the banner, with scale pixels per unit.
func (b *Banner) Draw(scale int) (*Canvas, error) {
	c, err := NewCanvas(b.Size.X, b.Size.Y, scale)
	if err != nil {
		return nil, err
	}

	white, red := Paper(), Alarm()
	all := image.Rectangle{Max: b.Size}
	c.Fill(all, white)
	c.drawBorder(all, 2, red)
	c.Fill(image.Rect(12, bannerHeight/2-5, 22, bannerHeight/2+5), red)

	_, nameErr := c.Text(34, 23, boldStyle(), b.name)
	_, activityErr := c.Text(34+b.nameWidth, 23, plainStyle(), b.activity)
	if b.Stop.Empty() {
		return c, errors.Join(nameErr, activityErr)
	}

	const hasFocus = false
	return c, errors.Join(nameErr, activityErr, c.drawButton(b.Stop, "Stop", red, white, hasFocus))
}

// InRow returns the top left corner of a banner that is centred in a row, counted from the top of
// a monitor. size is in pixels. On a monitor that is too narrow, the end with the button stays in view.
func InRow(monitor image.Rectangle, size image.Point, row int) image.Point {
	room := monitor.Dx() - size.X
	return monitor.Min.Add(image.Pt(min(room/2, room), row*(size.Y+4)))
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
