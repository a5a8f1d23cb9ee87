package tiles

import (
	"bytes"
	"hash/maphash"
	"image"
)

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

	n := min(max(r.Dx()/(2*minStripWidth), 1), maxStrips)
	var found []Move
	guess := 0 // strips of one window move alike
	for i := range n {
		s := image.Rect(r.Min.X+r.Dx()*i/n, r.Min.Y, r.Min.X+r.Dx()*(i+1)/n, r.Max.Y)
		m, ok := e.findScroll(s, r, pixels, guess)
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
			applyMove(e.seen, e.stride, m)
		}
	}
}

// findScroll returns the move that explains most of the changed rows in strip s, if there is one.
// pixels holds r. The distance guess is tried first, unless it is 0.
func (e *Encoder) findScroll(s, r image.Rectangle, pixels []byte, guess int) (m Move, ok bool) {
	x := &e.rows
	x.newHashes = x.newHashes[:0]
	x.oldHashes = x.oldHashes[:0]
	changed := 0
	for y := s.Min.Y; y < s.Max.Y; y++ {
		newAt := 4 * ((y-r.Min.Y)*r.Dx() + s.Min.X - r.Min.X)
		oldAt := y*e.stride + 4*s.Min.X
		a, b := e.seen[oldAt:oldAt+4*s.Dx()], pixels[newAt:newAt+4*s.Dx()]
		oldHash := maphash.Bytes(x.seed, a)
		newHash := oldHash
		if !bytes.Equal(a, b) {
			newHash = maphash.Bytes(x.seed, b)
			changed++
		}
		x.oldHashes = append(x.oldHashes, oldHash)
		x.newHashes = append(x.newHashes, newHash)
	}
	if changed < minRows/2 {
		return m, false
	}

	best := guess
	if best == 0 || 2*x.countMovedBy(best) < changed {
		if best = x.voteOnDistance(); best == 0 {
			return m, false
		}
	}

	first := -1
	last := 0
	for i, h := range x.newHashes {
		if x.rowMovedBy(i, best) && h != x.oldHashes[i] {
			if first < 0 {
				first = i
			}
			last = i
		}
	}

	// Extend the move over neighbouring rows that match too, such as empty ones.
	for first > 0 && x.rowMovedBy(first-1, best) {
		first--
	}
	for last+1 < len(x.newHashes) && x.rowMovedBy(last+1, best) {
		last++
	}

	from := image.Rect(s.Min.X, s.Min.Y+first-best, s.Max.X, s.Min.Y+last+1-best)
	return Move{From: from, To: image.Pt(s.Min.X, s.Min.Y+first)}, true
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
		_, x.repeated[h] = x.repeated[h]
	}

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
