package raster

import (
	"bytes"
	"image"
)

const (
	// band is how many rows share a rectangle of damage, span how many bytes of a row are
	// compared at once.
	band = 32
	span = 128
)

// Picture is pixels of four bytes: blue, green, red, and one that means nothing.
type Picture struct {
	Pix    []byte
	Stride int
	Size   image.Point
}

// Row is the part of row y that lies between r's sides.
func (p Picture) Row(r image.Rectangle, y int) []byte {
	return p.Pix[y*p.Stride+4*r.Min.X : y*p.Stride+4*r.Max.X]
}

// Update makes an area of p equal to that of a picture of the same size, and gives what
// differed.
func (p Picture) Update(from Picture, area image.Rectangle) (changed []image.Rectangle) {
	for top := area.Min.Y; top < area.Max.Y; top += band {
		var r image.Rectangle
		for y := top; y < min(top+band, area.Max.Y); y++ {
			old := p.Row(area, y)
			now := from.Row(area, y)
			if first, end := differing(old, now); first < end {
				copy(old[first:end], now[first:end])
				r = r.Union(image.Rect(area.Min.X+first/4, y, area.Min.X+end/4, y+1))
			}
		}
		if !r.Empty() {
			changed = append(changed, r)
		}
	}
	return changed
}

// differing gives a range outside of which a and b are equal.
func differing(a, b []byte) (first, end int) {
	if bytes.Equal(a, b) {
		return 0, 0
	}
	end = len(a)
	for end-first > span && bytes.Equal(a[first:first+span], b[first:first+span]) {
		first += span
	}
	for end-first > span && bytes.Equal(a[end-span:end], b[end-span:end]) {
		end -= span
	}
	return first, end
}

// Rotation is how a monitor's frames are to be turned, clockwise: DXGI_MODE_ROTATION.
type Rotation uint32

// Other values are upright.
const (
	Rotate90  Rotation = 2
	Rotate180 Rotation = 3
	Rotate270 Rotation = 4
)

// Turned is the size of a frame once it is turned.
func (r Rotation) Turned(size image.Point) image.Point {
	if r == Rotate90 || r == Rotate270 {
		return image.Pt(size.Y, size.X)
	}
	return size
}

// pixel is where a frame's pixel lies on a monitor of a size.
func (r Rotation) pixel(at, size image.Point) image.Point {
	switch r {
	case Rotate90:
		return image.Pt(size.X-1-at.Y, at.X)
	case Rotate180:
		return image.Pt(size.X-1-at.X, size.Y-1-at.Y)
	case Rotate270:
		return image.Pt(at.Y, size.Y-1-at.X)
	}
	return at
}

// Lay copies a part of a monitor's frame into p, where that monitor's corner is at origin,
// and gives where it went. The turned frame has to lie within p.
func (p Picture) Lay(frame Picture, part image.Rectangle, turn Rotation, origin image.Point) image.Rectangle {
	if part = part.Intersect(image.Rectangle{Max: frame.Size}); part.Empty() {
		return image.Rectangle{}
	}
	size := turn.Turned(frame.Size)
	one := image.Pt(1, 1)
	right := turn.pixel(image.Pt(1, 0), size).Sub(turn.pixel(image.Point{}, size))
	step := right.Y*p.Stride + 4*right.X
	for y := part.Min.Y; y < part.Max.Y; y++ {
		first := turn.pixel(image.Pt(part.Min.X, y), size).Add(origin)
		at, row := first.Y*p.Stride+4*first.X, frame.Row(part, y)
		if right.X == 1 {
			copy(p.Pix[at:], row)
			continue
		}
		for ; len(row) > 0; row, at = row[4:], at+step {
			*(*[4]byte)(p.Pix[at:]) = [4]byte(row)
		}
	}
	to := image.Rectangle{Min: turn.pixel(part.Min, size), Max: turn.pixel(part.Max.Sub(one), size)}.Canon()
	to.Max = to.Max.Add(one)
	return to.Add(origin)
}
