package pipewire

import (
	"bytes"
	"encoding/binary"
	"image"
	"slices"
	"testing"

	"warren/session/screen"
	"warren/session/screen/raster"
)

// The whole package runs against Debian's PipeWire and Mutter in the tests of package wayland.

func TestAPictureSurvivesThePointerThatOvertakesIt(t *testing.T) {
	g := graph{activation: make([]byte, activationSize), io: make([]byte, ioSize)}
	for range 4 {
		g.buffers = append(g.buffers, buffer{header: make([]byte, headerSize), chunk: make([]byte, chunkSize)})
	}
	write := func(index uint32, time uint64, pixels []byte) {
		g.buffers[index].pixels = pixels
		copy(g.buffers[index].chunk, packUint32s(0, uint32(len(pixels)), 4))
		binary.NativeEndian.PutUint64(g.buffers[index].header[headerTime:], time)
		copy(g.io, packUint32s(haveData, index))
	}
	write(3, 10, []byte("old."))
	write(0, 20, []byte("new."))
	write(1, 30, nil)
	pictures := make(chan raster.Picture, 1)
	for _, b := range g.processCycle() {
		b.deliverContent(image.Pt(1, 1), pictures, Sink{})
	}
	if len(pictures) != 1 || string((<-pictures).Pix) != "new." {
		t.Error("the newest picture was not delivered")
	}
	if again := g.processCycle(); len(again) != 0 {
		t.Errorf("%d buffers arrive twice", len(again))
	}
	binary.NativeEndian.PutUint64(g.buffers[1].header[headerSequence:], 1)
	if numbered := g.processCycle(); len(numbered) != 1 {
		t.Errorf("%d buffers arrive after one has a new number and the old time", len(numbered))
	}
}

// cursorMetadata has one pixel, which is half transparent.
func cursorMetadata(format uint32) []byte {
	const bitmapSize = 20
	return slices.Concat(packUint32s(1, 0, 7, 8, 2, 3, cursorSize), packUint32s(format, 1, 1, 4, bitmapSize), []byte{128, 64, 0, 128})
}

func TestCursorsLoseTheirPremultipliedAlpha(t *testing.T) {
	for format, want := range map[uint32][]byte{formatRGBA: {255, 127, 0, 128}, formatBGRA: {0, 127, 255, 128}} {
		c, changed := cursorOf(cursorMetadata(format))
		if !changed || c.Hot != image.Pt(2, 3) || !bytes.Equal(c.RGBA, want) {
			t.Errorf("format %d gives %+v, %t", format, c, changed)
		}
	}
}

func FuzzBuffer(f *testing.F) {
	f.Add(cursorMetadata(formatRGBA), packUint32s(0, 8, 4, 0))
	f.Fuzz(func(t *testing.T, metadata, chunk []byte) {
		pictures := make(chan raster.Picture, 1)
		buffer{cursor: metadata, chunk: chunk, pixels: make([]byte, 64)}.deliverContent(image.Pt(1, 2), pictures, Sink{
			Pointer: func(image.Point) {},
			Cursor: func(c screen.Cursor) {
				if len(c.RGBA) != 4*c.Size.X*c.Size.Y {
					t.Errorf("a cursor of size %v has %d bytes", c.Size, len(c.RGBA))
				}
			},
		})
		if len(pictures) > 0 {
			(<-pictures).Row(image.Rect(0, 0, 1, 2), 1) // panics if it lies outside
		}
	})
}

func FuzzValues(f *testing.F) {
	f.Add(uint32(7), "name", []byte{200, 0, 0, 0})
	f.Fuzz(func(t *testing.T, number uint32, name string, rest []byte) {
		name = string(bytes.TrimRight([]byte(name), "\x00"))
		v := podReader{rest: slices.Concat(encodeInt(number), encodeString(name), encodeLong(uint64(number)), rest)}
		if v.readNumber() != number || v.readString() != name || v.readNumber() != number || v.err != nil {
			t.Errorf("%d and %q do not come back: %v", number, name, v.err)
		}
		v.skip(len(rest) + 1)
		if v.err == nil {
			t.Error("more values were read than there are bytes")
		}
	})
}
