package win32

import (
	"image"
	"image/color"
	"strconv"
	"strings"
	"testing"
	"time"

	"warren/session"
	"warren/session/screen/notice"
)

// BenchmarkPictures has a window scroll text 60 times a second, and counts the different
// pictures that a viewer gets of it, through helper, encoder and decoder. An operation is a
// second.
func BenchmarkPictures(b *testing.B) {
	for name, r := range map[string]image.Rectangle{"window": image.Rect(320, 180, 1600, 900), "screen": image.Rect(0, 0, 1920, 1080)} {
		b.Run(name, func(b *testing.B) {
			const step, steps = 20, 250
			page := scrolled(b, r.Dx(), r.Dy()+step*steps, step)
			p := startProgram(b, "STATIC", 0, r)
			v := newMachine().control(b, session.Rights{})
			var last color.NRGBA
			var seen, frames, painted int
			v.until(b, "a counter", func() bool {
				v.painted = func(picture *image.NRGBA) {
					frames++
					top, bottom := picture.NRGBAAt(r.Min.X, r.Min.Y), picture.NRGBAAt(r.Min.X, r.Max.Y-step)
					if whole := (int(top.B)+r.Dy()/step-1)%steps == int(bottom.B); whole && top != last {
						last = top
						seen++
					}
				}
				return true
			})
			pixel, err := newBitmap(image.Pt(1, 1))
			if err != nil {
				b.Fatal(err)
			}
			defer pixel.close()
			scroll := func() {
				p.do(func() {
					beat := time.NewTicker(time.Second / 60)
					defer beat.Stop()
					for end := time.Now().Add(time.Second); time.Now().Before(end); <-beat.C {
						painted++
						p.paint(page[4*r.Dx()*step*(painted%steps):])
						pumpMessages(0)
						// Wine's X server reads the window's memory later, and would show it half painted.
						pixel.copyScreen(image.Rect(0, 0, 1, 1), r.Min)
					}
				})
			}
			scroll()
			v.until(b, "a start", func() bool { seen, frames = 0, 0; return true })
			before := painted
			for b.Loop() {
				scroll()
			}
			v.mu.Lock()
			defer v.mu.Unlock()
			b.ReportMetric(float64(seen)/b.Elapsed().Seconds(), "pictures/s")
			b.ReportMetric(float64(painted-before)/b.Elapsed().Seconds(), "painted/s")
			b.ReportMetric(float64(frames)/b.Elapsed().Seconds(), "frames/s")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// scrolled is a page of text, whose lines have their numbers as a colour at the left edge.
func scrolled(b *testing.B, width, height, line int) []byte {
	c, err := notice.NewCanvas(width, height, 1)
	if err != nil {
		b.Fatal(err)
	}
	c.Fill(c.Rect, notice.Paper())
	const prose = "the quick brown fox jumps over the lazy dog while five boxing wizards watch "
	for i := range height / line {
		n := i % 250
		c.Fill(image.Rect(0, i*line, 4, (i+1)*line), color.RGBA{B: byte(n), A: 255})
		words := strconv.Itoa(n) + " " + strings.Repeat(prose, 5)[n*7%len(prose):]
		if _, err := c.Text(8, i*line+15, notice.Style{Size: 14, Color: color.RGBA{A: 255}}, words); err != nil {
			b.Fatal(err)
		}
	}
	return c.Pixels()
}

// BenchmarkBlit reads all of the screen by GDI.
func BenchmarkBlit(b *testing.B) {
	all := virtualScreen()
	into, err := newBitmap(all.Size())
	if err != nil {
		b.Fatal(err)
	}
	defer into.close()
	for b.Loop() {
		into.copyScreen(all.Sub(all.Min), all.Min)
	}
}
