package predict

// slot remembers which colour has followed a context. From its high bits to its low ones, it has 4
// more bits of the context's hash, 4 bits of confidence, and the colour. 0 is an unknown context.
type slot uint32

const (
	colourMask    = 0xffffff
	maxConfidence = 15
)

// checkBits returns the bits of a hash that a slot stores. No table's index includes them.
func checkBits(hash uint32) uint32 { return hash >> 10 & 15 }

func (s slot) colour() uint32     { return uint32(s) & colourMask }
func (s slot) confidence() uint32 { return uint32(s) >> 24 & maxConfidence }

// matchHash returns s if it belongs to the context with that hash, and otherwise 0.
func (s slot) matchHash(hash uint32) slot {
	if uint32(s)>>28 != checkBits(hash) {
		return 0
	}
	return s
}

// learnColour returns the slot after colour has followed its context. A colour that has often been
// right survives a few misses.
func (s slot) learnColour(hash, colour uint32) slot {
	confidence := s.confidence()
	switch {
	case s.colour() == colour:
		confidence = min(confidence+1, maxConfidence)
	case confidence > 1:
		confidence /= 2
		colour = s.colour()
	default:
		confidence = 1
	}
	return slot(checkBits(hash)<<28 | confidence<<24 | colour)
}
