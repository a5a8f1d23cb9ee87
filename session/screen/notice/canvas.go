package notice

import (
	"image"
	"image/color"
	"image/draw"
	"strings"

	"golang.org/x/image/font"
	"golang.org/x/image/font/gofont/gobold"
	"golang.org/x/image/font/gofont/goregular"
	"golang.org/x/image/font/opentype"
	"golang.org/x/image/math/fixed"
)

// The colours of what is drawn.
func Paper() color.RGBA  { return color.RGBA{0xff, 0xff, 0xff, 0xff} }
func ink() color.RGBA    { return color.RGBA{0x1b, 0x22, 0x2c, 0xff} }
func faint() color.RGBA  { return color.RGBA{0x5a, 0x65, 0x73, 0xff} }
func line() color.RGBA   { return color.RGBA{0x8a, 0x94, 0xa2, 0xff} }
func Accent() color.RGBA { return color.RGBA{0x0b, 0x57, 0xd0, 0xff} }
func Alarm() color.RGBA  { return color.RGBA{0xb3, 0x1d, 0x1d, 0xff} }
func Pale() color.RGBA   { return color.RGBA{0xe9, 0xed, 0xf2, 0xff} }

// Canvas is a picture that is drawn on in units of a display of about 96 dots
// an inch; scale makes it fit larger ones.
type Canvas struct {
	*image.RGBA
	scale         int
	regular, bold *opentype.Font
}

// NewCanvas makes one of w by h units.
func NewCanvas(w, h, scale int) (*Canvas, error) {
	regular, err := opentype.Parse(goregular.TTF)
	if err != nil {
		return nil, err
	}
	bold, err := opentype.Parse(gobold.TTF)
	if err != nil {
		return nil, err
	}
	return &Canvas{RGBA: image.NewRGBA(image.Rect(0, 0, w*scale, h*scale)), scale: scale, regular: regular, bold: bold}, nil
}

func (c *Canvas) units(r image.Rectangle) image.Rectangle {
	return image.Rectangle{r.Min.Mul(c.scale), r.Max.Mul(c.scale)}
}

// Fill paints a rectangle.
func (c *Canvas) Fill(r image.Rectangle, with color.RGBA) {
	draw.Draw(c.RGBA, c.units(r), image.NewUniform(with), image.Point{}, draw.Src)
}

// frame draws a border inside of r.
func (c *Canvas) frame(r image.Rectangle, width int, with color.RGBA) {
	c.Fill(image.Rect(r.Min.X, r.Min.Y, r.Max.X, r.Min.Y+width), with)
	c.Fill(image.Rect(r.Min.X, r.Max.Y-width, r.Max.X, r.Max.Y), with)
	c.Fill(image.Rect(r.Min.X, r.Min.Y, r.Min.X+width, r.Max.Y), with)
	c.Fill(image.Rect(r.Max.X-width, r.Min.Y, r.Max.X, r.Max.Y), with)
}

// Style is how a text looks; Size is in units.
type Style struct {
	Size  float64
	Bold  bool
	Color color.RGBA
}

func (c *Canvas) face(s Style) (font.Face, error) {
	f := c.regular
	if s.Bold {
		f = c.bold
	}
	return opentype.NewFace(f, &opentype.FaceOptions{Size: s.Size * float64(c.scale), DPI: 72, Hinting: font.HintingFull})
}

// Text writes one line with its baseline at y, and gives its width in units.
func (c *Canvas) Text(x, y int, s Style, words string) (int, error) {
	face, err := c.face(s)
	if err != nil {
		return 0, err
	}
	defer face.Close()
	d := font.Drawer{Dst: c.RGBA, Src: image.NewUniform(s.Color), Face: face, Dot: fixed.P(x*c.scale, y*c.scale)}
	d.DrawString(words)
	return (d.Dot.X.Ceil() - x*c.scale + c.scale - 1) / c.scale, nil
}

// Width is how wide a text is, in units.
func (c *Canvas) Width(s Style, words string) (int, error) {
	face, err := c.face(s)
	if err != nil {
		return 0, err
	}
	defer face.Close()
	return (font.MeasureString(face, words).Ceil() + c.scale - 1) / c.scale, nil
}

// wrap breaks a text into at most so many lines of a width; what is left over
// ends in dots.
func (c *Canvas) wrap(s Style, words string, width, most int) (lines []string, err error) {
	fits := func(l string) bool {
		w, failed := c.Width(s, l)
		if failed != nil {
			err = failed
		}
		return w <= width
	}
	rest := strings.Fields(words)
	for len(rest) > 0 && len(lines) < most && err == nil {
		l := ""
		n := 0
		for n < len(rest) && fits(strings.TrimSpace(l+" "+rest[n])) {
			l = strings.TrimSpace(l + " " + rest[n])
			n++
		}
		if n == 0 { // a word that is wider than the line
			l = shorten(rest[0], fits)
			n = 1
		}
		rest = rest[n:]
		if len(rest) > 0 && len(lines) == most-1 {
			l = shorten(l+" ", fits)
		}
		lines = append(lines, l)
	}
	return lines, err
}

// shorten cuts a text until it fits with dots behind it.
func shorten(s string, fits func(string) bool) string {
	r := []rune(s)
	for len(r) > 0 && !fits(string(r)+"…") {
		r = r[:len(r)-1]
	}
	return strings.TrimSpace(string(r)) + "…"
}

// button draws one, with a frame where it has the focus.
func (c *Canvas) button(r image.Rectangle, words string, with, on color.RGBA, focus bool) error {
	c.Fill(r, with)
	c.frame(r, 1, line())
	if focus {
		c.frame(r.Inset(-4), 2, Accent())
	}
	s := Style{14, true, on}
	w, err := c.Width(s, words)
	if err != nil {
		return err
	}
	_, err = c.Text(r.Min.X+(r.Dx()-w)/2, r.Min.Y+r.Dy()/2+5, s, words)
	return err
}

// Pixels are the picture as X servers and Windows take it: blue, green, red, nothing.
func (c *Canvas) Pixels() []byte {
	out := make([]byte, len(c.Pix))
	for i := 0; i < len(out); i += 4 {
		out[i] = c.Pix[i+2]
		out[i+1] = c.Pix[i+1]
		out[i+2] = c.Pix[i]
	}
	return out
}
