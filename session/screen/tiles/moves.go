package tiles

import (
	"bytes"
	"hash/maphash"
	"image"
)

// When a window scrolls on a remote desktop, the viewer already has most of its rows at another
// height. Finding that distance lets a frame carry a Move ("copy this rectangle") instead of the
// pixels. Throughout, pixels is the new content of the rectangle r, and e.previous is the whole old
// picture; both have 4 bytes a pixel.

const (
	// Scrolling is detected in vertical strips of a changed rectangle, so that a static area beside
	// the scrolled one does not hide it.
	maxStrips     = 8
	minStripWidth = 64
	minRows       = 16
)

// rowIndex holds the row hashes of one strip, with which scrolling is detected.
type rowIndex struct {
	seed                 maphash.Seed
	newHashes, oldHashes []uint64         // the hash of each row in the new and the old picture
	oldRowByHash         map[uint64]int32 // the old row with each hash; negative if there are several
	repeated             map[uint64]bool  // whether several new rows have the hash
	votes                map[int]int      // the number of rows that moved by each distance
}

func newRowIndex() rowIndex {
	return rowIndex{seed: maphash.MakeSeed(), oldRowByHash: map[uint64]int32{}, repeated: map[uint64]bool{}, votes: map[int]int{}}
}

// findMoves looks for rows that have scrolled up or down inside r. It adds the moves to the frame,
// and applies them to the encoder's copy of the viewer's picture. A wrong guess only costs bytes,
// since all pixels are compared afterwards.
func (e *Encoder) findMoves(r image.Rectangle, pixels []byte) {
	if r.Dx() < minStripWidth || r.Dy() < minRows {
		return
	}

	strips := min(max(r.Dx()/(2*minStripWidth), 1), maxStrips)
	var found []Move
	guess := 0 // strips of one window move alike
	for i := range strips {
		strip := image.Rect(r.Min.X+r.Dx()*i/strips, r.Min.Y, r.Min.X+r.Dx()*(i+1)/strips, r.Max.Y)
		m, ok := e.findScroll(strip, r, pixels, guess)
		if !ok {
			continue
		}
		guess = m.To.Y - m.From.Min.Y

		// Merge with the previous strip if that is adjacent and has moved by the same distance.
		if k := len(found) - 1; k >= 0 && found[k].From.Max.X == m.From.Min.X && found[k].To.Y-found[k].From.Min.Y == m.To.Y-m.From.Min.Y {
			from := found[k].From.Union(m.From)
			found[k] = Move{From: from, To: image.Pt(from.Min.X, from.Min.Y+m.To.Y-m.From.Min.Y)}
			continue
		}
		found = append(found, m)
	}

	for _, m := range found {
		// A union may reach over the edge at the other strip's offset.
		if len(e.frame.Copies) < maxMoves && m.Target().In(image.Rectangle{Max: e.size}) {
			e.frame.Copies = append(e.frame.Copies, m)
			applyMove(e.previous, e.stride, m)
		}
	}
}

// findScroll returns the move that explains most of the changed rows in a strip of r, if there is
// one. The distance guess is tried first, unless it is 0.
func (e *Encoder) findScroll(strip, r image.Rectangle, pixels []byte, guess int) (m Move, ok bool) {
	index := &e.rows
	index.newHashes = index.newHashes[:0]
	index.oldHashes = index.oldHashes[:0]
	changed := 0
	for y := strip.Min.Y; y < strip.Max.Y; y++ {
		newAt := 4 * ((y-r.Min.Y)*r.Dx() + strip.Min.X - r.Min.X)
		oldAt := y*e.stride + 4*strip.Min.X
		oldRow, newRow := e.previous[oldAt:oldAt+4*strip.Dx()], pixels[newAt:newAt+4*strip.Dx()]
		oldHash := maphash.Bytes(index.seed, oldRow)
		newHash := oldHash
		if !bytes.Equal(oldRow, newRow) {
			newHash = maphash.Bytes(index.seed, newRow)
			changed++
		}
		index.oldHashes = append(index.oldHashes, oldHash)
		index.newHashes = append(index.newHashes, newHash)
	}
	if changed < minRows/2 {
		return m, false
	}

	// Keep the guess if it explains at least half of the changed rows.
	distance := guess
	if distance == 0 || 2*index.countMovedBy(distance) < changed {
		if distance = index.voteOnDistance(); distance == 0 {
			return m, false
		}
	}

	// Find the first and the last changed row that have moved by that distance.
	first := -1
	last := 0
	for i, h := range index.newHashes {
		if index.rowMovedBy(i, distance) && h != index.oldHashes[i] {
			if first < 0 {
				first = i
			}
			last = i
		}
	}

	// Extend the move over neighbouring rows that match too, such as empty ones.
	for first > 0 && index.rowMovedBy(first-1, distance) {
		first--
	}
	for last+1 < len(index.newHashes) && index.rowMovedBy(last+1, distance) {
		last++
	}

	from := image.Rect(strip.Min.X, strip.Min.Y+first-distance, strip.Max.X, strip.Min.Y+last+1-distance)
	return Move{From: from, To: image.Pt(strip.Min.X, strip.Min.Y+first)}, true
}

// rowMovedBy reports whether new row i equals the old row that was d rows above it.
func (x *rowIndex) rowMovedBy(i, d int) bool {
	from := i - d
	return from >= 0 && from < len(x.oldHashes) && x.newHashes[i] == x.oldHashes[from]
}

// countMovedBy counts the changed rows that have moved by d.
func (x *rowIndex) countMovedBy(d int) (n int) {
	for i, h := range x.newHashes {
		if x.rowMovedBy(i, d) && h != x.oldHashes[i] {
			n++
		}
	}
	return n
}

// voteOnDistance returns the distance by which the most unique rows have moved, or 0 if too few of
// them agree.
func (x *rowIndex) voteOnDistance() int {
	clear(x.oldRowByHash)
	clear(x.repeated)
	clear(x.votes)

	for i, h := range x.oldHashes {
		if _, twice := x.oldRowByHash[h]; twice {
			x.oldRowByHash[h] = -1
		} else {
			x.oldRowByHash[h] = int32(i)
		}
	}
	for _, h := range x.newHashes {
		_, seenBefore := x.repeated[h]
		x.repeated[h] = seenBefore
	}

	// Each changed row that is unique in both pictures votes for the distance that it has moved.
	voters := 0
	best := 0
	for i, h := range x.newHashes {
		if h == x.oldHashes[i] || x.repeated[h] {
			continue
		}
		voters++
		if from, was := x.oldRowByHash[h]; was && from >= 0 {
			d := i - int(from)
			x.votes[d]++
			v := x.votes[d]
			winsTie := v == x.votes[best] && d < best
			if v > x.votes[best] || winsTie {
				best = d
			}
		}
	}

	// The winner needs at least four votes, and a quarter of the voters.
	if v := x.votes[best]; best == 0 || v < 4 || 4*v < voters {
		return 0
	}
	return best
}

// applyMove copies inside a picture; source and destination may overlap.
func applyMove(pixels []byte, stride int, m Move) {
	rowBytes := 4 * m.From.Dx()
	rows := m.From.Dy()
	from := m.From.Min.Y*stride + 4*m.From.Min.X
	to := m.To.Y*stride + 4*m.To.X
	step := stride
	if to > from { // from below, so that no row is overwritten before it is read
		from += (rows - 1) * stride
		to += (rows - 1) * stride
		step = -stride
	}

	for range rows {
		copy(pixels[to:to+rowBytes], pixels[from:from+rowBytes])
		from += step
		to += step
	}
}
