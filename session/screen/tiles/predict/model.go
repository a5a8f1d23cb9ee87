package predict

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

const (
	// The sizes of the tables of contexts, as powers of two.
	wideBits   = 18
	narrowBits = 14

	// These odd multipliers spread a value over the high bits of the product.
	hashA = 0x9e3779b1
	hashB = 0x85ebca6b
	hashC = 0xc2b2ae35

	// A rolling hash forgets a value once it is shifted out, so the shifts shape the wide context:
	// about five rows of four columns above the pixel, and two pixels to its left.
	columnShift = 6
	upperShift  = 8
	leftShift   = 16
)

// model predicts pixels, and codes how they differ from the prediction. Its methods serve both
// directions: they take the true value, which a decoder ignores, and return the coded one.
type model struct {
	coder  rangeCoder
	wide   [1 << wideBits]slot
	narrow [1 << narrowBits]slot

	rowRepeats [2]probability                    // by whether the previous row did
	wideHits   [maxConfidence + 1][8]probability // by confidence and situation
	narrowHits [maxConfidence + 1][2]probability // by confidence, and whether a wide guess has failed
	channels   [3]differenceModel                // green, red, blue
}

// differenceModel codes one channel's difference from its estimate, as a length and further bits.
type differenceModel struct {
	isLonger [9][8]probability   // by the expected length, and the length so far
	nextBit  [9][128]probability // by the length, and the bits so far
}

// neighbours are the colours to the left of a pixel, above it, and between these two.
type neighbours struct{ west, north, northWest uint32 }

// codeTile encodes pixels, or decodes into them. The row above a tile counts as black.
func (m *model) codeTile(pixels []byte, width int) {
	var (
		rows    [2][MaxWidth]uint32
		columns [MaxWidth + 1]uint32 // the rolling hash of each column
	)
	row := rows[0][:width]
	above := rows[1][:width]
	repeats := false

	for line := range slices.Chunk(pixels, 4*width) {
		for x := range row {
			row[x] = binary.LittleEndian.Uint32(line[4*x:]) & colourMask
		}

		repeats = m.coder.codeBit(&m.rowRepeats[toInt(repeats)], slices.Equal(row, above))
		if repeats {
			copy(row, above)
		} else {
			m.codeRow(row, above, columns[:width+1])
			copy(above, row)
		}

		for x, colour := range row {
			columns[x] = columns[x]<<columnShift + colour*hashA>>16
		}
		if m.coder.isDecoder {
			for x, colour := range row {
				binary.LittleEndian.PutUint32(line[4*x:], colour|^uint32(colourMask))
			}
		}
	}
}

// codeRow codes each pixel of a row, first by its wide context.
func (m *model) codeRow(row, above, columns []uint32) {
	upper := columns[0] * hashB >> 16
	left := uint32(0)
	near := neighbours{west: above[0], northWest: above[0]}
	misses := 0 // a bit for each earlier pixel that the wide context did not predict

	for x, colour := range row {
		near.north = above[x]
		upper = upper<<upperShift + columns[x+1]*hashB>>16
		hash := upper*hashC + left*hashB
		entry := &m.wide[hash>>(32-wideBits)]
		known := entry.matchHash(hash)
		guess := known.colour()

		isHit := false
		if known != 0 {
			situation := toInt(guess == near.west) | toInt(guess == near.north)<<1 | toInt(misses&3 != 0)<<2
			isHit = m.coder.codeBit(&m.wideHits[known.confidence()][situation], colour == guess)
		}
		if isHit {
			colour = guess
		} else {
			colour = m.codeByNarrowContext(colour, near, known)
		}

		*entry = known.learnColour(hash, colour)
		row[x] = colour
		misses = misses<<1 | toInt(!isHit)
		left = left<<leftShift + colour*hashA>>16
		near.west = colour
		near.northWest = near.north
	}
}

// codeByNarrowContext codes a colour that the wide context has not predicted. failed is its wrong
// guess, or 0 if it had none.
func (m *model) codeByNarrowContext(colour uint32, near neighbours, failed slot) uint32 {
	hash := ((near.west*hashA+near.north)*hashB + near.northWest) * hashC
	if failed != 0 {
		hash = (hash + failed.colour() + 1) * hashA
	}
	entry := &m.narrow[hash>>(32-narrowBits)]
	known := entry.matchHash(hash)

	isHit := false
	if known != 0 {
		isHit = m.coder.codeBit(&m.narrowHits[known.confidence()][toInt(failed != 0)], colour == known.colour())
	}
	if isHit {
		colour = known.colour()
	} else {
		colour = m.codeByDifferences(colour, near)
	}

	*entry = known.learnColour(hash, colour)
	return colour
}

// codeByDifferences codes each channel's difference from an estimate. Green comes first, and its
// difference corrects the estimates of red and blue.
func (m *model) codeByDifferences(colour uint32, near neighbours) (coded uint32) {
	var greenDifference uint8
	var length int // of the previous difference, in bits

	for channel, shift := range [...]uint{8, 0, 16} {
		west := int(uint8(near.west >> shift))
		north := int(uint8(near.north >> shift))
		northWest := int(uint8(near.northWest >> shift))
		median := min(max(west+north-northWest, min(west, north)), max(west, north))
		estimate := uint8(median) + greenDifference

		isGreen := channel == 0
		if isGreen {
			contrast := max(west, north, northWest) - min(west, north, northWest)
			length = bits.Len(uint(contrast))
		}

		var difference uint8
		difference, length = m.channels[channel].codeDifference(&m.coder, uint8(colour>>shift)-estimate, length)
		coded |= uint32(estimate+difference) << shift
		if isGreen {
			greenDifference = difference
		}
	}
	return coded
}

// codeDifference codes a difference modulo 256 in zigzag order (0, -1, 1, -2 and so on): its length
// in unary, and then the bits after its leading one.
func (d *differenceModel) codeDifference(coder *rangeCoder, difference uint8, expectedLength int) (coded uint8, length int) {
	zigzag := difference<<1 ^ -(difference >> 7)
	for length < 8 && coder.codeBit(&d.isLonger[expectedLength][length], zigzag>>length != 0) {
		length++
	}

	value := min(length, 1)
	for i := length - 2; i >= 0; i-- {
		bit := coder.codeBit(&d.nextBit[length][value], zigzag>>i&1 != 0)
		value = value<<1 | toInt(bit)
	}
	return uint8(value>>1 ^ -(value & 1)), length
}

func toInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
