package store

import (
	"encoding/binary"
	"errors"
	"math"
	"math/bits"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

var errDamagedChunk = errors.New("a chunk of samples is damaged")

// chunkDecoder decodes whole chunks in the tsdb's XOR encoding, which is Gorilla's encoding with
// the field sizes of chunkenc.XORChunk. It reads 64 bits at a time, whereas chunkenc reads bit by
// bit.
type chunkDecoder struct {
	// padded is a copy of the chunk followed by zeros, so that reading one sample past the end is
	// safe.
	padded []byte
}

// decode appends the samples of a chunk to out.
func (d *chunkDecoder) decode(out []promql.FPoint, chunk chunkenc.Chunk) ([]promql.FPoint, error) {
	if chunk.Encoding() != chunkenc.EncXOR {
		it := chunk.Iterator(nil)
		for it.Next() == chunkenc.ValFloat {
			t, v := it.At()
			out = append(out, promql.FPoint{T: t, F: v})
		}
		return out, it.Err()
	}

	var padding [40]byte
	d.padded = append(append(d.padded[:0], chunk.Bytes()...), padding[:]...)
	b, endBit := d.padded, 8*uint(len(chunk.Bytes()))

	// The header is aligned to bytes. It has the number of samples (two bytes), the first time (a
	// varint) and the first value (eight bytes). The time delta to the second sample follows as a
	// varint.
	t, timeBytes := binary.Varint(b[2:])
	if timeBytes <= 0 {
		return nil, errDamagedChunk
	}
	value := binary.BigEndian.Uint64(b[2+timeBytes:])
	bitPos := 8 * uint(2+timeBytes+8)

	var timeDelta int64
	var leadingZeros, width uint
	for i := range binary.BigEndian.Uint16(b) {
		switch i {
		// The first sample is in the header.
		case 0:
		case 1:
			firstDelta, deltaBytes := binary.Uvarint(b[bitPos/8:])
			if deltaBytes <= 0 {
				return nil, errDamagedChunk
			}
			timeDelta = int64(firstDelta)
			bitPos += 8 * uint(deltaBytes)
		default:
			change, size := readDeltaOfDelta(b, bitPos)
			timeDelta += change
			bitPos += size
		}

		if i > 0 {
			t += timeDelta
			// The value is encoded as an XOR with the previous value. Prefix 0 means that it is
			// unchanged. Prefix 10 is followed by the bits that differ. Prefix 11 first gives a new
			// position for those bits: 5 bits for leadingZeros and 6 bits for width.
			switch word := wordAt(b, bitPos); word >> 62 {
			case 0b11:
				leadingZeros = uint(word >> 57 & 31)
				width = uint(word>>51-1)&63 + 1 // 64 is written as 0
				bitPos += 11
				fallthrough
			case 0b10:
				value ^= wordAt(b, bitPos+2) >> (64 - width) << (64 - width - leadingZeros)
				bitPos += 2 + width
			default:
				bitPos++
			}
		}

		if bitPos > endBit {
			return nil, errDamagedChunk
		}
		out = append(out, promql.FPoint{T: t, F: math.Float64frombits(value)})
	}
	return out, nil
}

// readDeltaOfDelta reads by how much the time between two samples has changed. It also returns the
// size of the encoded field in bits.
//
// The field begins with a prefix. 0 means no change. 10, 110, 1110 and 1111 are followed by a
// signed number of 14, 17, 20 and 64 bits.
func readDeltaOfDelta(b []byte, bitPos uint) (change int64, size uint) {
	word := wordAt(b, bitPos)
	ones := uint(bits.LeadingZeros64(^word))
	if ones == 0 {
		return 0, 1
	}
	if ones >= 4 {
		return int64(wordAt(b, bitPos+4)), 4 + 64
	}

	width := 11 + 3*ones
	change = int64(word << (ones + 1) >> (64 - width))
	if change > 1<<(width-1) {
		change -= 1 << width
	}
	return change, ones + 1 + width
}

// wordAt returns the 64 bits of b that begin at bitPos.
func wordAt(b []byte, bitPos uint) uint64 {
	nineBytes := b[bitPos/8:][:9]
	return binary.BigEndian.Uint64(nineBytes)<<(bitPos%8) | uint64(nineBytes[8])>>(8-bitPos%8)
}
