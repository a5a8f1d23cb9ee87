package tiles_test

import (
	"image"
	"image/color"
	"testing"

	"warren/session/screen/tiles"
	"warren/session/screen/tiles/tilestest"
)

func TestASnapshotIsExactWhateverAServerLeavesInTheFourthByte(t *testing.T) {
	all, film := image.Rect(0, 0, 256, 600), image.Rect(10, 500, 30, 530) // the film lies in two of its frames
	var pixels []byte
	for y := range all.Dy() {
		for x := range all.Dx() {
			pixels = append(pixels, 3, 2, byte(y), byte(x))
		}
	}
	encoder, err := tiles.NewEncoder(all.Size(), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer encoder.Close()
	encoder.Begin(1<<20, tiles.CodecZstd)
	encoder.Add(all, pixels)
	if _, _, err := encoder.Finish(0, true); err != nil {
		t.Fatal(err)
	}
	encoder.Forget(film)
	decoder, err := tilestest.NewDecoder(all.Size())
	if err != nil {
		t.Fatal(err)
	}
	defer decoder.Close()
	for frame := range encoder.Snapshot(film) {
		if _, err := decoder.Paint(frame); err != nil {
			t.Fatal(err)
		}
	}
	for y := range all.Dy() {
		for x := range all.Dx() {
			want := color.NRGBA{R: byte(y), G: 2, B: 3, A: 255}
			if image.Pt(x, y).In(film) {
				want = color.NRGBA{A: 255}
			}
			if got := decoder.Picture.NRGBAAt(x, y); got != want {
				t.Fatalf("the pixel at %d, %d is %v, want %v", x, y, got, want)
			}
		}
	}
}
