package tiles_test

import (
	"image"
	"image/png"
	"math"
	"os"
	"slices"
	"testing"

	"golang.org/x/image/font"
	"golang.org/x/image/font/basicfont"
	"golang.org/x/image/font/gofont/goregular"
	"golang.org/x/image/font/opentype"
	"golang.org/x/image/math/fixed"

	"warren/session/screen/tiles"
)

// scene is a kind of picture. maxShare is the most that prediction may take of zstd's bytes.
type scene struct {
	name     string
	maxShare float64
	draw     func(testing.TB, *desktop)
}

func scenes() []scene {
	return []scene{
		{"bitmap text", 0.3, func(_ testing.TB, d *desktop) { d.drawLetters(basicfont.Face7x13) }},
		{"smooth text", 0.3, drawSmoothLetters},
		{"gradient", 0.5, func(_ testing.TB, d *desktop) { d.drawWaves(1) }},
		{"photograph", 0.7, func(_ testing.TB, d *desktop) { d.drawWaves(8) }},
		{"noise", 1, func(_ testing.TB, d *desktop) { d.noise(d.all()) }},
	}
}

// drawLetters fills the desktop with lines of random letters.
func (d *desktop) drawLetters(face font.Face) {
	ink := image.NewAlpha(d.all())
	for y := 14; y < d.size.Y; y += 20 {
		drawer := font.Drawer{Dst: ink, Src: image.Opaque, Face: face, Dot: fixed.P(0, y)}
		for drawer.Dot.X.Floor() < d.size.X {
			drawer.DrawString(string(rune('0' + d.random.IntN(75))))
		}
	}
	d.paint(d.all(), func(x, y int) uint32 { return uint32(255-ink.AlphaAt(x, y).A) * 0x010101 })
}

func drawSmoothLetters(tb testing.TB, d *desktop) {
	parsed, err := opentype.Parse(goregular.TTF)
	if err != nil {
		tb.Fatal(err)
	}
	face, err := opentype.NewFace(parsed, &opentype.FaceOptions{Size: 14, DPI: 72, Hinting: font.HintingFull})
	if err != nil {
		tb.Fatal(err)
	}
	d.drawLetters(face)
}

// drawWaves fills the desktop with soft colours, whose brightness varies at random by grain levels.
func (d *desktop) drawWaves(grain int) {
	d.paint(d.all(), func(x, y int) uint32 {
		wave := func(a, b float64) uint32 { return uint32(120 + 100*math.Sin(float64(x)/a+float64(y)/b)) }
		colour := wave(90, 170)<<16 | wave(130, -70)<<8 | wave(210, 110)
		return colour + uint32(d.random.IntN(grain))*0x010101
	})
}

// drawConsole repeats a screenshot of the console over the desktop.
func drawConsole(tb testing.TB, d *desktop) {
	file, err := os.Open("../../../docs/screens/overview-light-desktop.png")
	if err != nil {
		tb.Fatal(err)
	}
	defer file.Close()
	shot, err := png.Decode(file)
	if err != nil {
		tb.Fatal(err)
	}

	d.paint(d.all(), func(x, y int) uint32 {
		r, g, b, _ := shot.At(x%shot.Bounds().Dx(), y%shot.Bounds().Dy()).RGBA()
		return r>>8<<16 | g>>8<<8 | b>>8
	})
}

func TestPredictionSavesBytesAndLosesNothing(t *testing.T) {
	for _, s := range scenes() {
		t.Run(s.name, func(t *testing.T) {
			d := newDesktop(641, 403)
			s.draw(t, d)
			plain := newViewer(t, d)
			plain.send(t, 30<<10, d.all())

			predicted := newViewer(t, d)
			predicted.codec = tiles.CodecPredicted
			predicted.send(t, 30<<10, d.all())
			predicted.equal(t)
			if float64(predicted.bytes) > s.maxShare*float64(plain.bytes) {
				t.Errorf("prediction takes %d bytes, and zstd %d", predicted.bytes, plain.bytes)
			}
		})
	}
}

func TestCodecsAlternateWithinOnePicture(t *testing.T) {
	v := newViewer(t, newDesktop(300, 200))
	v.text(v.all())
	for i := range 8 {
		v.codec = []byte{tiles.CodecPredicted, tiles.CodecZstd}[i%2]
		v.scroll(v.all(), -13)
		v.noise(image.Rect(30*i, 50, 30*i+70, 120))
		v.send(t, 3<<10, v.all())
		v.equal(t)
	}
}

// After a plain picture the encoder expects far more pixels to fit than do.
func TestPredictedFrameEndsAtItsBudget(t *testing.T) {
	v := newViewer(t, newDesktop(640, 400))
	v.codec = tiles.CodecPredicted
	for colour := range uint32(8) {
		v.paint(v.all(), func(int, int) uint32 { return colour + 1 })
		v.send(t, 8<<10, v.all())
	}

	v.noise(v.all())
	v.send(t, 8<<10, v.all()) // fails on a frame far above the budget
	v.equal(t)
}

// BenchmarkCodecs encodes a first picture of 1920 by 1080, in the frames of a link of 10 Mbit/s.
func BenchmarkCodecs(b *testing.B) {
	const budget = 37_500
	for _, s := range append(scenes(), scene{name: "console", draw: drawConsole}) {
		d := newDesktop(1920, 1080)
		s.draw(b, d)
		for codec, name := range map[byte]string{tiles.CodecZstd: "zstd", tiles.CodecPredicted: "predicted"} {
			b.Run(s.name+"/"+name, func(b *testing.B) {
				size := 0
				for b.Loop() {
					size = encodePicture(b, d, budget, codec)
				}
				b.ReportMetric(float64(size)/1000, "kB")
			})
		}
	}
}

// encodePicture returns how many bytes a new encoder makes of the whole desktop.
func encodePicture(b *testing.B, d *desktop, budget int, codec byte) (size int) {
	e, err := tiles.NewEncoder(d.size, 0)
	if err != nil {
		b.Fatal(err)
	}
	defer e.Close()

	for damage := []image.Rectangle{d.all()}; len(damage) > 0; {
		e.Begin(budget, codec)
		for len(damage) > 0 && !e.Full() {
			damage = slices.Concat(e.Add(damage[0], d.grab(damage[0])), damage[1:])
		}

		frame, dropped, err := e.Finish(0, false)
		if err != nil {
			b.Fatal(err)
		}
		size += len(frame)
		damage = slices.Concat(dropped, damage)
	}
	return size
}
