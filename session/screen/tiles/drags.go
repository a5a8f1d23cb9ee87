package tiles

import (
	"encoding/binary"
	"image"
)

// When a window is dragged on a remote desktop, the viewer already has its pixels at another
// position. Finding that offset lets a frame say "copy this rectangle" instead of sending them
// again. Throughout, pixels is the new content of the rectangle r, and e.previous is the whole old
// picture; both have 4 bytes a pixel.

const (
	// Dragged windows are detected with a grid of anchors. An anchor is a horizontal run of pixels
	// in the new picture, which is searched for in the old picture within searchRadius. A run must
	// be long enough to be unique in mostly white text, where runs of 16 pixels have dozens of
	// twins.
	anchorLength = 64 // pixels, no more than minStripWidth
	anchorGrid   = 12 // anchors along each side of the grid
	searchRadius = 64 // pixels
	// A search costs about 2 ns a pixel. After maxMisses failures in a row, as happens with video,
	// only one search in retryEvery is made.
	maxSearchArea = 1 << 20
	maxMisses     = 4
	retryEvery    = 16
	// minHits is how many matches must agree on an offset. It also caps the votes of one anchor.
	minHits        = 8
	hashMultiplier = 0x9e3779b97f4a7c15
)

// anchor is a run of pixels of the new picture.
type anchor struct {
	hash uint64
	at   image.Point
	hits int // how often it was found in the old picture
}

// dragIndex is the state of the search for dragged windows.
type dragIndex struct {
	anchors []anchor
	slots   [1 << 10]uint8      // hash table of indexes into anchors, plus 1; 0 is empty
	votes   map[image.Point]int // the number of matches at each offset
	misses  int                 // attempts since the last success
}

// findDrag looks for an area that has moved in any direction inside r or into it. It adds the move
// to the frame, and applies it to the encoder's copy of the viewer's picture. A wrong guess only
// costs bytes.
func (e *Encoder) findDrag(r image.Rectangle, pixels []byte) {
	index := &e.drags
	if r.Dx() < minStripWidth || r.Dy() < minRows || r.Dx()*r.Dy() > maxSearchArea {
		return
	}

	index.misses++ // reset below if a drag is found
	if index.misses > maxMisses && index.misses%retryEvery != 0 {
		return
	}

	if !e.chooseAnchors(r, pixels) {
		return
	}
	offset, ok := e.findOffset(r.Inset(-searchRadius).Intersect(image.Rectangle{Max: e.size}))
	if !ok {
		return
	}

	// The moved area begins as the bounds of the anchors that match at this offset.
	box := image.Rectangle{}
	for _, a := range index.anchors {
		at := image.Rect(a.at.X, a.at.Y, a.at.X+anchorLength, a.at.Y+1)
		if at.Sub(offset).In(image.Rectangle{Max: e.size}) && e.matchesOld(at, r, pixels, offset) {
			box = box.Union(at)
		}
	}
	if box.Empty() {
		return
	}

	box = e.growBox(box, r, pixels, offset)
	index.misses = 0
	m := Move{From: box.Sub(offset), To: box.Min}
	e.frame.Copies = append(e.frame.Copies, m)
	applyMove(e.previous, e.stride, m)
}

// chooseAnchors picks runs that have changed, have more than one colour and are distinct. It
// reports whether there are enough for a search.
func (e *Encoder) chooseAnchors(r image.Rectangle, pixels []byte) bool {
	index := &e.drags
	index.anchors = index.anchors[:0]
	clear(index.slots[:])

	for i := range anchorGrid * anchorGrid {
		at := image.Pt(r.Min.X+(r.Dx()-anchorLength)*(i%anchorGrid)/(anchorGrid-1), r.Min.Y+(r.Dy()-1)*(i/anchorGrid)/(anchorGrid-1))
		newAt := 4 * ((at.Y-r.Min.Y)*r.Dx() + at.X - r.Min.X)
		run := pixels[newAt : newAt+4*anchorLength]

		first := binary.LittleEndian.Uint32(run)
		oneColour := true
		var h uint64
		for x := range anchorLength {
			p := binary.LittleEndian.Uint32(run[4*x:])
			oneColour = oneColour && p == first
			h = h*hashMultiplier + uint64(p)
		}

		slot := &index.slots[(h>>40)%uint64(len(index.slots))]
		if oneColour || *slot != 0 || e.matchesOld(image.Rect(at.X, at.Y, at.X+anchorLength, at.Y+1), r, pixels, image.Point{}) {
			continue
		}
		index.anchors = append(index.anchors, anchor{hash: h, at: at})
		*slot = uint8(len(index.anchors))
	}
	return len(index.anchors) >= minHits
}

// findOffset scans an area of the old picture with a rolling hash along each row, and returns the
// offset at which the most anchors were found.
func (e *Encoder) findOffset(area image.Rectangle) (offset image.Point, ok bool) {
	index := &e.drags
	clear(index.votes)
	oldestWeight := uint64(1) // the weight of the pixel that leaves the hash
	for range anchorLength {
		oldestWeight *= hashMultiplier
	}

	best := 0
	for y := area.Min.Y; y < area.Max.Y; y++ {
		row := e.previous[y*e.stride+4*area.Min.X : y*e.stride+4*area.Max.X]
		var h uint64
		for x := range area.Dx() {
			h = h*hashMultiplier + uint64(binary.LittleEndian.Uint32(row[4*x:]))
			if x >= anchorLength {
				h -= oldestWeight * uint64(binary.LittleEndian.Uint32(row[4*(x-anchorLength):]))
			}

			slot := index.slots[(h>>40)%uint64(len(index.slots))]
			if slot == 0 || x < anchorLength-1 || index.anchors[slot-1].hash != h {
				continue
			}

			a := &index.anchors[slot-1]
			a.hits++
			if a.hits > minHits { // an anchor that matches everywhere says nothing
				continue
			}

			candidate := a.at.Sub(image.Pt(area.Min.X+x-anchorLength+1, y))
			index.votes[candidate]++
			if index.votes[candidate] > best && candidate != (image.Point{}) {
				best = index.votes[candidate]
				offset = candidate
			}
		}
	}
	return offset, best >= minHits && 3*best > len(index.anchors)
}

// matchesOld reports whether a part of r equals the old picture moved by offset. pixels holds r.
func (e *Encoder) matchesOld(part, r image.Rectangle, pixels []byte, offset image.Point) bool {
	for y := part.Min.Y; y < part.Max.Y; y++ {
		newAt := 4 * ((y-r.Min.Y)*r.Dx() + part.Min.X - r.Min.X)
		oldAt := (y-offset.Y)*e.stride + 4*(part.Min.X-offset.X)
		if string(pixels[newAt:newAt+4*part.Dx()]) != string(e.previous[oldAt:oldAt+4*part.Dx()]) {
			return false
		}
	}
	return true
}

// mostlyMatchesOld reports whether at least three in four pixels of a part of r equal the old
// picture moved by offset.
func (e *Encoder) mostlyMatchesOld(part, r image.Rectangle, pixels []byte, offset image.Point) bool {
	mismatchesLeft := part.Dx() * part.Dy() / 4
	for y := part.Min.Y; y < part.Max.Y; y++ {
		newAt := 4 * ((y-r.Min.Y)*r.Dx() + part.Min.X - r.Min.X)
		oldAt := (y-offset.Y)*e.stride + 4*(part.Min.X-offset.X)
		for x := range part.Dx() {
			if !samePixel(e.previous[oldAt:], pixels[newAt:], x) {
				mismatchesLeft--
				if mismatchesLeft < 0 {
					return false
				}
			}
		}
	}
	return true
}

// growBox extends each side of a box for as long as most of the added pixels have moved too.
func (e *Encoder) growBox(box, r image.Rectangle, pixels []byte, offset image.Point) image.Rectangle {
	within := r.Intersect(image.Rectangle{Max: e.size}.Add(offset))

	// One function each for the top, bottom, left and right. It returns the line of pixels just
	// outside that side, and the box with that line included.
	for _, side := range []func(b image.Rectangle) (edge, larger image.Rectangle){
		func(b image.Rectangle) (image.Rectangle, image.Rectangle) {
			return image.Rect(b.Min.X, b.Min.Y-1, b.Max.X, b.Min.Y), image.Rect(b.Min.X, b.Min.Y-1, b.Max.X, b.Max.Y)
		},
		func(b image.Rectangle) (image.Rectangle, image.Rectangle) {
			return image.Rect(b.Min.X, b.Max.Y, b.Max.X, b.Max.Y+1), image.Rect(b.Min.X, b.Min.Y, b.Max.X, b.Max.Y+1)
		},
		func(b image.Rectangle) (image.Rectangle, image.Rectangle) {
			return image.Rect(b.Min.X-1, b.Min.Y, b.Min.X, b.Max.Y), image.Rect(b.Min.X-1, b.Min.Y, b.Max.X, b.Max.Y)
		},
		func(b image.Rectangle) (image.Rectangle, image.Rectangle) {
			return image.Rect(b.Max.X, b.Min.Y, b.Max.X+1, b.Max.Y), image.Rect(b.Min.X, b.Min.Y, b.Max.X+1, b.Max.Y)
		},
	} {
		for {
			edge, larger := side(box)
			if !edge.In(within) || !e.mostlyMatchesOld(edge, r, pixels, offset) {
				break
			}
			box = larger
		}
	}
	return box
}
