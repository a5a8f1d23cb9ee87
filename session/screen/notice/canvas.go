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

// The palette. Paper is the white background, Accent is blue, Alarm is red and Pale is light grey.
func Paper() color.RGBA        { return color.RGBA{0xff, 0xff, 0xff, 0xff} }
func textColour() color.RGBA   { return color.RGBA{0x1b, 0x22, 0x2c, 0xff} }
func faintColour() color.RGBA  { return color.RGBA{0x5a, 0x65, 0x73, 0xff} }
func borderColour() color.RGBA { return color.RGBA{0x8a, 0x94, 0xa2, 0xff} }
func Accent() color.RGBA       { return color.RGBA{0x0b, 0x57, 0xd0, 0xff} }
func Alarm() color.RGBA        { return color.RGBA{0xb3, 0x1d, 0x1d, 0xff} }
func Pale() color.RGBA         { return color.RGBA{0xe9, 0xed, 0xf2, 0xff} }

// Canvas is an image on which the consent dialog and the session banner are drawn. Coordinates are
// in units, which are pixels at about 96 dots per inch; scale is the number of pixels per unit.
type Canvas struct {
	*image.RGBA
	scale         int
	regular, bold *opentype.Font
}

// NewCanvas returns a canvas of w by h units.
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

func (c *Canvas) toPixels(r image.Rectangle) image.Rectangle {
	return image.Rectangle{r.Min.Mul(c.scale), r.Max.Mul(c.scale)}
}

// Fill paints a rectangle.
func (c *Canvas) Fill(r image.Rectangle, colour color.RGBA) {
	draw.Draw(c.RGBA, c.toPixels(r), image.NewUniform(colour), image.Point{}, draw.Src)
}

// drawBorder draws a border inside of r.
func (c *Canvas) drawBorder(r image.Rectangle, width int, colour color.RGBA) {
	c.Fill(image.Rect(r.Min.X, r.Min.Y, r.Max.X, r.Min.Y+width), colour)
	c.Fill(image.Rect(r.Min.X, r.Max.Y-width, r.Max.X, r.Max.Y), colour)
	c.Fill(image.Rect(r.Min.X, r.Min.Y, r.Min.X+width, r.Max.Y), colour)
	c.Fill(image.Rect(r.Max.X-width, r.Min.Y, r.Max.X, r.Max.Y), colour)
}

// Style is how a text looks; Size is in units.
type Style struct {
	Size  float64
	Bold  bool
	Color color.RGBA
}

func (c *Canvas) newFace(s Style) (font.Face, error) {
	f := c.regular
	if s.Bold {
		f = c.bold
	}
	return opentype.NewFace(f, &opentype.FaceOptions{Size: s.Size * float64(c.scale), DPI: 72, Hinting: font.HintingFull})
}

// Text draws one line with its baseline at y, and returns its width in units.
func (c *Canvas) Text(x, y int, s Style, text string) (int, error) {
	face, err := c.newFace(s)
	if err != nil {
		return 0, err
	}
	defer face.Close()

	d := font.Drawer{Dst: c.RGBA, Src: image.NewUniform(s.Color), Face: face, Dot: fixed.P(x*c.scale, y*c.scale)}
	d.DrawString(text)
	return (d.Dot.X.Ceil() - x*c.scale + c.scale - 1) / c.scale, nil
}

// Width returns the width of a text, in units.
func (c *Canvas) Width(s Style, text string) (int, error) {
	face, err := c.newFace(s)
	if err != nil {
		return 0, err
	}
	defer face.Close()
	return (font.MeasureString(face, text).Ceil() + c.scale - 1) / c.scale, nil
}

// wrapText breaks a text into at most maxLines lines of the given width. Text that does not fit is
// replaced by an ellipsis.
func (c *Canvas) wrapText(s Style, text string, width, maxLines int) (lines []string, err error) {
	fits := func(line string) bool {
		w, widthErr := c.Width(s, line)
		if widthErr != nil {
			err = widthErr
		}
		return w <= width
	}

	rest := strings.Fields(text)
	for len(rest) > 0 && len(lines) < maxLines && err == nil {
		line := ""
		n := 0
		for n < len(rest) && fits(strings.TrimSpace(line+" "+rest[n])) {
			line = strings.TrimSpace(line + " " + rest[n])
			n++
		}
		if n == 0 { // a word that is wider than the line
			line = addEllipsis(rest[0], fits)
			n = 1
		}

		rest = rest[n:]
		if len(rest) > 0 && len(lines) == maxLines-1 {
			line = addEllipsis(line+" ", fits)
		}
		lines = append(lines, line)
	}
	return lines, err
}

// addEllipsis shortens a text until it fits with an ellipsis appended, and appends it.
func addEllipsis(s string, fits func(string) bool) string {
	r := []rune(s)
	for len(r) > 0 && !fits(string(r)+"…") {
		r = r[:len(r)-1]
	}
	return strings.TrimSpace(string(r)) + "…"
}

// drawButton draws a labelled button, with an outer frame if it has the focus.
func (c *Canvas) drawButton(r image.Rectangle, text string, colour, labelColour color.RGBA, focus bool) error {
	c.Fill(r, colour)
	c.drawBorder(r, 1, borderColour())
	if focus {
		c.drawBorder(r.Inset(-4), 2, Accent())
	}

	s := Style{Size: 14, Bold: true, Color: labelColour}
	w, err := c.Width(s, text)
	if err != nil {
		return err
	}
	_, err = c.Text(r.Min.X+(r.Dx()-w)/2, r.Min.Y+r.Dy()/2+5, s, text)
	return err
}

// Pixels returns the image in the byte order of X servers and Windows: blue, green, red, unused.
func (c *Canvas) Pixels() []byte {
	out := make([]byte, len(c.Pix))
	for i := 0; i < len(out); i += 4 {
		out[i] = c.Pix[i+2]
		out[i+1] = c.Pix[i+1]
		out[i+2] = c.Pix[i]
	}
	return out
}
