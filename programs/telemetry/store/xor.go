package store

import (
	"encoding/binary"
	"errors"
	"math"
	"math/bits"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

var errChunk = errors.New("a chunk of samples is damaged")

// chunkDecoder decodes whole chunks. It reads the tsdb's XOR encoding (that of Gorilla, with the sizes
// of chunkenc.XORChunk) a word at a time, where chunkenc reads it bit by bit.
type chunkDecoder struct {
	// padded is a copy of the chunk with room behind it for reading one sample too many.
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
	b, end := d.padded, 8*uint(len(chunk.Bytes()))

	// The number of samples, the first sample and the time to the second take whole bytes.
	t, timeBytes := binary.Varint(b[2:])
	if timeBytes <= 0 {
		return nil, errChunk
	}
	value := binary.BigEndian.Uint64(b[2+timeBytes:])
	at := 8 * uint(2+timeBytes+8) // in bits
	var step int64
	var leading, width uint
	for i := range binary.BigEndian.Uint16(b) {
		switch i {
		case 0:
		case 1:
			first, stepBytes := binary.Uvarint(b[at/8:])
			if stepBytes <= 0 {
				return nil, errChunk
			}
			step = int64(first)
			at += 8 * uint(stepBytes)
		default:
			change, size := stepChange(b, at)
			step += change
			at += size
		}
		if i > 0 {
			t += step
			// 0 repeats the value. 10 is followed by the bits that differ, and 11 first by where they lie.
			switch word := wordAt(b, at); word >> 62 {
			case 0b11:
				leading = uint(word >> 57 & 31)
				width = uint(word>>51-1)&63 + 1 // 64 is written as 0
				at += 11
				fallthrough
			case 0b10:
				value ^= wordAt(b, at+2) >> (64 - width) << (64 - width - leading)
				at += 2 + width
			default:
				at++
			}
		}
		if at > end {
			return nil, errChunk
		}
		out = append(out, promql.FPoint{T: t, F: math.Float64frombits(value)})
	}
	return out, nil
}

// stepChange reads by how much the time between two samples has changed, and gives the size of that in bits.
func stepChange(b []byte, at uint) (change int64, size uint) {
	word := wordAt(b, at)
	ones := uint(bits.LeadingZeros64(^word))
	if ones == 0 {
		return 0, 1
	}
	if ones >= 4 {
		return int64(wordAt(b, at+4)), 4 + 64
	}
	width := 11 + 3*ones
	change = int64(word << (ones + 1) >> (64 - width))
	if change > 1<<(width-1) {
		change -= 1 << width
	}
	return change, ones + 1 + width
}

// wordAt returns the 64 bits that begin at a bit of b.
func wordAt(b []byte, at uint) uint64 {
	nine := b[at/8:][:9]
	return binary.BigEndian.Uint64(nine)<<(at%8) | uint64(nine[8])>>(8-at%8)
}
