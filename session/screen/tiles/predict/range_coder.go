package predict

const (
	// The coder's interval is at most fullRange wide. It is scaled up by a byte below minRange.
	fullRange = 1 << 24
	minRange  = 1 << 16
	// codeBytes is how many bytes a decoder reads ahead.
	codeBytes = 3
	// certain is the probability 1. A probability moves by 1/2^adaptShift towards each outcome.
	certain    = 1 << 15
	adaptShift = 5
)

// probability estimates how likely a decision is to be true. It is stored as its distance from one
// half, so the zero value knows nothing.
type probability int16

// rangeCoder is a binary arithmetic coder (Martin, "Range encoding", 1979) for either direction.
// One model drives both, so they cannot drift apart.
type rangeCoder struct {
	isDecoder bool
	width     uint32
	// offset is the interval's lower end when encoding, and the code's distance from that end when
	// decoding.
	offset uint32
	bytes  []byte
	read   int // how many bytes the decoder has asked for; may exceed len(bytes)
}

// codeBit encodes bit and returns it, or ignores bit and returns the decoded one.
func (c *rangeCoder) codeBit(p *probability, bit bool) bool {
	likelihood := uint32(int32(*p) + certain/2)
	split := (c.width >> 8) * (certain - likelihood) >> 7 // false lies below, true above
	if c.isDecoder {
		bit = c.offset >= split
	}

	if bit {
		c.width -= split
		if c.isDecoder {
			c.offset -= split
		} else {
			c.offset += split
		}
		*p += probability((certain - likelihood) >> adaptShift)
	} else {
		c.width = split
		*p -= probability(likelihood >> adaptShift)
	}

	for c.width < minRange {
		c.shiftByte()
	}
	return bit
}

// shiftByte writes or reads one byte. A decoder reads zeros beyond the end.
func (c *rangeCoder) shiftByte() {
	c.width <<= 8
	if c.isDecoder {
		c.offset = c.offset << 8 % fullRange
		if c.read < len(c.bytes) {
			c.offset |= uint32(c.bytes[c.read])
		}
		c.read++
		return
	}

	hasCarry := c.offset >= fullRange
	for i := len(c.bytes) - 1; hasCarry; i-- {
		c.bytes[i]++
		hasCarry = c.bytes[i] == 0
	}
	c.bytes = append(c.bytes, byte(c.offset>>16))
	c.offset = c.offset << 8 % fullRange
}

// shiftCode writes an encoder's last codeBytes, or reads a decoder's first.
func (c *rangeCoder) shiftCode() {
	for range codeBytes {
		c.shiftByte()
	}
	c.width = fullRange
}
