package raster

import (
	"bytes"
	"image"
)

const (
	// bandRows is how many rows share one changed rectangle. chunkBytes is how many bytes of a row
	// are compared at once.
	bandRows   = 32
	chunkBytes = 128
)

// Picture is a screen image with four bytes per pixel: blue, green, red, and one unused.
type Picture struct {
	Pix    []byte
	Stride int
	Size   image.Point
}

// Row returns the part of row y between r's left and right edges.
func (p Picture) Row(r image.Rectangle, y int) []byte {
	return p.Pix[y*p.Stride+4*r.Min.X : y*p.Stride+4*r.Max.X]
}

// Update copies an area from a picture of the same size into p, and returns the rectangles that
// changed.
func (p Picture) Update(from Picture, area image.Rectangle) (changed []image.Rectangle) {
	for top := area.Min.Y; top < area.Max.Y; top += bandRows {
		var r image.Rectangle
		for y := top; y < min(top+bandRows, area.Max.Y); y++ {
			oldRow := p.Row(area, y)
			newRow := from.Row(area, y)
			if first, end := differingRange(oldRow, newRow); first < end {
				copy(oldRow[first:end], newRow[first:end])
				r = r.Union(image.Rect(area.Min.X+first/4, y, area.Min.X+end/4, y+1))
			}
		}
		if !r.Empty() {
			changed = append(changed, r)
		}
	}
	return changed
}

// differingRange returns a range outside of which a and b are equal.
func differingRange(a, b []byte) (first, end int) {
	if bytes.Equal(a, b) {
		return 0, 0
	}

	end = len(a)
	for end-first > chunkBytes && bytes.Equal(a[first:first+chunkBytes], b[first:first+chunkBytes]) {
		first += chunkBytes
	}
	for end-first > chunkBytes && bytes.Equal(a[end-chunkBytes:end], b[end-chunkBytes:end]) {
		end -= chunkBytes
	}
	return first, end
}

// Rotation is the clockwise rotation to apply to a monitor's frames, as in DXGI_MODE_ROTATION.
type Rotation uint32

// All other values mean no rotation.
const (
	Rotate90  Rotation = 2
	Rotate180 Rotation = 3
	Rotate270 Rotation = 4
)

// Turned returns the size of a frame after the rotation.
func (r Rotation) Turned(size image.Point) image.Point {
	if r == Rotate90 || r == Rotate270 {
		return image.Pt(size.Y, size.X)
	}
	return size
}

// rotatePoint returns the position of a frame's pixel on a monitor of the given size.
func (r Rotation) rotatePoint(at, size image.Point) image.Point {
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

// Lay rotates a part of a monitor's frame and copies it into p, in which the monitor's corner is at
// origin. It returns the rectangle of p that was written. The rotated frame must lie within p.
func (p Picture) Lay(frame Picture, part image.Rectangle, rotation Rotation, origin image.Point) image.Rectangle {
	if part = part.Intersect(image.Rectangle{Max: frame.Size}); part.Empty() {
		return image.Rectangle{}
	}

	size := rotation.Turned(frame.Size)
	one := image.Pt(1, 1)
	// One pixel to the right in the frame is step bytes further in p.
	right := rotation.rotatePoint(image.Pt(1, 0), size).Sub(rotation.rotatePoint(image.Point{}, size))
	step := right.Y*p.Stride + 4*right.X

	for y := part.Min.Y; y < part.Max.Y; y++ {
		first := rotation.rotatePoint(image.Pt(part.Min.X, y), size).Add(origin)
		at := first.Y*p.Stride + 4*first.X
		row := frame.Row(part, y)
		if right.X == 1 { // not rotated
			copy(p.Pix[at:], row)
			continue
		}
		for ; len(row) > 0; row, at = row[4:], at+step {
			*(*[4]byte)(p.Pix[at:]) = [4]byte(row)
		}
	}

	// Rotate the part's first and last pixels. Max is exclusive, hence the offsets of one.
	to := image.Rectangle{Min: rotation.rotatePoint(part.Min, size), Max: rotation.rotatePoint(part.Max.Sub(one), size)}.Canon()
	to.Max = to.Max.Add(one)
	return to.Add(origin)
}
