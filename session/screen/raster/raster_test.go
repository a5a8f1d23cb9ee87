package raster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"image"
	"image/color"
	"image/png"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

func blank(w, h int) Picture {
	return Picture{Pix: make([]byte, 4*w*h), Stride: 4 * w, Size: image.Pt(w, h)}
}

// lettered has a pixel for each letter; rows end at a slash.
func lettered(letters string) Picture {
	rows := strings.Split(letters, "/")
	p := blank(len(rows[0]), len(rows))
	for i, c := range []byte(strings.Join(rows, "")) {
		copy(p.Pix[4*i:], []byte{c, c, c, 0})
	}
	return p
}

func TestUpdateFindsWhatDiffers(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	have, screen := blank(333, 100), blank(333, 100)
	for range 200 {
		var painted []image.Point
		for range random.IntN(4) {
			p := image.Pt(random.IntN(333), random.IntN(100))
			screen.Pix[p.Y*screen.Stride+4*p.X+random.IntN(3)]++
			painted = append(painted, p)
		}
		changed := have.Update(screen, image.Rect(0, 0, 333, 100))
		if !bytes.Equal(have.Pix, screen.Pix) || len(changed) > len(painted) {
			t.Fatalf("%v for %v", changed, painted)
		}
		for _, p := range painted {
			if !slices.ContainsFunc(changed, p.In) {
				t.Fatalf("%v misses %v", changed, p)
			}
		}
	}
}

func TestLayTurnsAMonitor(t *testing.T) {
	for _, c := range []struct {
		turn Rotation
		want string
		to   image.Rectangle
	}{
		{1, "..../..bc/..ef/....", image.Rect(2, 1, 4, 3)},
		{Rotate90, "..../..../.eb./.fc.", image.Rect(1, 2, 3, 4)},
		{Rotate180, "..../.fe./.cb./....", image.Rect(1, 1, 3, 3)},
		{Rotate270, "..../.cf./.be./....", image.Rect(1, 1, 3, 3)},
	} {
		p := lettered("..../..../..../....")
		to := p.Lay(lettered("abc/def"), image.Rect(1, -5, 9, 9), c.turn, image.Pt(1, 1))
		if to != c.to || !bytes.Equal(p.Pix, lettered(c.want).Pix) {
			t.Errorf("rotation %d: %v, %q", c.turn, to, p.Pix)
		}
	}
}

func TestScannerWatchesWhatChanges(t *testing.T) {
	s := Scanner{Screen: image.Rect(0, 0, 1920, 1080)}
	now, film := time.Unix(1, 0), image.Rect(600, 400, 900, 600)
	look := func(after time.Duration, changed ...image.Rectangle) image.Rectangle {
		now = now.Add(after)
		area := s.Next(now)
		s.Saw(area, changed)
		return area
	}
	const ms = time.Millisecond
	if first, second := look(0, film), look(20*ms, film); first != s.Screen || second != film.Inset(-margin) {
		t.Errorf("it looks at %v, then at %v", first, second)
	}
	look(20*ms, film.Inset(-margin))
	if got := look(20 * ms); got != s.Screen {
		t.Errorf("after a change up to the edge it looks at %v", got)
	}
	a := look(watchPeriod)
	b := look(watchPeriod)
	rest := look(20 * ms)
	if a != s.Screen || b != s.Screen || !rest.Empty() {
		t.Errorf("at rest it looks at %v, %v, %v", a, b, rest)
	}
	s.Expect(now)
	if a, b := look(ms), look(fastScanInterval); a != s.Screen || b != s.Screen {
		t.Errorf("after input it looks at %v, %v", a, b)
	}
}

func TestShape(t *testing.T) {
	// Transparent twice, inverting, opaque, and white that is half transparent.
	got := Shape(lettered("\x00\x00\xff\x40\x80"), lettered("\xff\xff\x00\x40\xff"))
	want := []byte{0, 0, 0, 0, 255, 255, 255, 255, 0, 0, 0, 255, 64, 64, 64, 255, 255, 255, 255, 128}
	if !bytes.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestBitmaps(t *testing.T) {
	picture := image.NewNRGBA(image.Rect(0, 0, 3, 2))
	picture.SetNRGBA(2, 0, color.NRGBA{1, 2, 3, 255})
	var encoded bytes.Buffer
	if err := png.Encode(&encoded, picture); err != nil {
		t.Fatal(err)
	}
	dib, err := DIB(encoded.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	with := func(at int, field int32) []byte {
		out := slices.Clone(dib)
		binary.LittleEndian.PutUint32(out[at:], uint32(field))
		return out
	}
	for name, c := range map[string]struct {
		dib []byte
		at  image.Point
	}{
		"plain":    {dib, image.Pt(2, 0)},
		"top-down": {with(8, -2), image.Pt(2, 1)},
		"masks":    {slices.Insert(with(16, bitFields), headerSize, []byte(usualMasks)...), image.Pt(2, 0)},
		"24 bits":  {append(with(12, 24<<16|1)[:headerSize], "\xff\xff\xff\xff\xff\xff\xff\xff\xff...\xff\xff\xff\xff\xff\xff\x03\x02\x01..."...), image.Pt(2, 0)},
	} {
		again, err := PNG(c.dib)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, err := png.Decode(bytes.NewReader(again))
		if err != nil || got.At(c.at.X, c.at.Y) != (color.RGBA{1, 2, 3, 255}) || got.At(0, 0) != (color.RGBA{255, 255, 255, 255}) {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	for i, bad := range [][]byte{nil, dib[:len(dib)-1], with(0, -1), with(4, -3), with(8, -1<<31), with(12, 8<<16|1), with(16, 1), with(32, -1)} {
		if _, err := PNG(bad); err == nil {
			t.Errorf("bad bitmap %d is taken", i)
		}
	}
	if _, err := PNG(with(4, 1<<31-1)); !errors.Is(err, ErrTooLarge) {
		t.Error(err)
	}
}
