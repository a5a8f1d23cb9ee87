package predict_test

import (
	"bytes"
	"encoding/binary"
	"flag"
	"image"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"warren/session/screen/tiles/predict"
)

var update = flag.Bool("update", false, "write testdata/frames.bin")

// sampleTiles returns the tiles of each sample frame.
func sampleTiles() []image.Rectangle {
	return []image.Rectangle{image.Rect(0, 0, 64, 40), image.Rect(0, 0, 1, 9), image.Rect(0, 0, 23, 17)}
}

// samplePixels returns the pixels of sample frame n: a pattern, repeated rows, a gradient and noise.
// The console's test computes the same.
func samplePixels(n int) (pixels []byte) {
	state := uint32(n)
	for _, t := range sampleTiles() {
		for y := range t.Dy() {
			for x := range t.Dx() {
				state = state*1664525 + 1013904223
				colour := state >> 8
				switch {
				case y%20 < 12 && state>>26 != 0:
					colour = uint32(x%7*(y%5)%3) * 0x7f5030
				case y%20 == 12, y%20 == 13, y%20 == 14:
					colour = 0xffffff
				case y%20 < 19:
					colour = uint32(x*0x030201+y*0x000305) + state>>30
				}
				pixels = binary.LittleEndian.AppendUint32(pixels, colour|0xff000000)
			}
		}
	}
	return pixels
}

func encodeFrame(e *predict.Encoder, pixels []byte, tiles []image.Rectangle) []byte {
	e.Begin(nil)
	for _, t := range tiles {
		size := 4 * t.Dx() * t.Dy()
		e.AddTile(pixels[:size], t.Dx())
		pixels = pixels[size:]
	}
	return e.Finish()
}

// The file has two frames, each after its length in two bytes.
func TestFormatIsUnchanged(t *testing.T) {
	var encoder predict.Encoder
	var got []byte
	for n := range 2 {
		frame := encodeFrame(&encoder, samplePixels(n), sampleTiles())
		got = binary.LittleEndian.AppendUint16(got, uint16(len(frame)))
		got = append(got, frame...)
	}

	const path = "testdata/frames.bin"
	if *update {
		if err := os.WriteFile(path, got, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Error("the encoding has changed, which released pages cannot decode; a new format needs a new codec")
	}
}

func TestLaterFramesProfitFromEarlierOnes(t *testing.T) {
	var encoder predict.Encoder
	first := encodeFrame(&encoder, samplePixels(0), sampleTiles())
	again := encodeFrame(&encoder, samplePixels(0), sampleTiles())
	if len(again) > len(first)/2 {
		t.Errorf("the same pixels take %d bytes after %d", len(again), len(first))
	}
}

func TestDecoderRejectsMalformedFrames(t *testing.T) {
	frame := encodeFrame(new(predict.Encoder), samplePixels(0), sampleTiles())
	wide := []image.Rectangle{image.Rect(0, 0, predict.MaxWidth+1, 1)}
	for name, c := range map[string]struct {
		frame []byte
		tiles []image.Rectangle
	}{
		"empty":     {nil, sampleTiles()},
		"cut":       {frame[:len(frame)-1], sampleTiles()},
		"too long":  {append(slices.Clone(frame), 0), sampleTiles()},
		"wide tile": {frame, wide},
	} {
		if _, err := new(predict.Decoder).Decode(nil, c.frame, c.tiles); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// FuzzRoundTrip takes its input as the colours from which two frames are drawn.
func FuzzRoundTrip(f *testing.F) {
	f.Add([]byte{0, 0, 0}, uint8(0))
	f.Add([]byte{0, 0, 0, 255, 255, 255}, uint8(63))
	f.Add(samplePixels(0), uint8(30))
	f.Fuzz(func(t *testing.T, colours []byte, width uint8) {
		if len(colours) < 3 {
			return
		}
		tiles := []image.Rectangle{image.Rect(0, 0, 1+int(width)%predict.MaxWidth, 64)}
		random := rand.New(rand.NewPCG(uint64(width), 0))
		var encoder predict.Encoder
		var decoder predict.Decoder

		for range 2 {
			var want []byte
			for range tiles[0].Dx() * tiles[0].Dy() {
				c := colours[random.IntN(len(colours)-2):]
				want = append(want, c[0], c[1], c[2], 255)
			}

			got, err := decoder.Decode(nil, encodeFrame(&encoder, want, tiles), tiles)
			if err != nil || !bytes.Equal(got, want) {
				t.Fatalf("the pixels differ; error: %v", err)
			}
		}
	})
}

func FuzzDecode(f *testing.F) {
	f.Add(encodeFrame(new(predict.Encoder), samplePixels(0), sampleTiles()))
	f.Add(bytes.Repeat([]byte{0xff}, 100))
	f.Add(make([]byte, 100))
	size := len(samplePixels(0))
	f.Fuzz(func(t *testing.T, frame []byte) {
		pixels, err := new(predict.Decoder).Decode(nil, frame, sampleTiles())
		if err == nil && len(pixels) != size {
			t.Errorf("%d bytes of pixels, want %d", len(pixels), size)
		}
	})
}
