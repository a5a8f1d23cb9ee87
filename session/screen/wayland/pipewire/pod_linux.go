package pipewire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
)

// The types of PipeWire's values, which it calls PODs (spa/utils/type.h).
const (
	podBool      = 2
	podID        = 3
	podInt       = 4
	podLong      = 5
	podString    = 8
	podRectangle = 10
	podStruct    = 14
	podObject    = 15
	podChoice    = 19

	choiceRange = 1 // the default, the minimum and the maximum
	choiceEnum  = 3 // the default, and then all alternatives
	choiceFlags = 4

	podHeaderSize = 8
)

var errShort = errors.New("a PipeWire message is shorter than its values")

func packUint32s(values ...uint32) (b []byte) {
	for _, v := range values {
		b = binary.NativeEndian.AppendUint32(b, v)
	}
	return b
}

func alignTo8(n int) int { return (n + 7) &^ 7 }

// encodePOD encodes a value as its size, its type and its padded body.
func encodePOD(kind uint32, parts ...[]byte) []byte {
	body := slices.Concat(parts...)
	padding := make([]byte, alignTo8(len(body))-len(body))
	return slices.Concat(packUint32s(uint32(len(body)), kind), body, padding)
}

func encodeID(v uint32) []byte     { return encodePOD(podID, packUint32s(v)) }
func encodeInt(v uint32) []byte    { return encodePOD(podInt, packUint32s(v)) }
func encodeLong(v uint64) []byte   { return encodePOD(podLong, binary.NativeEndian.AppendUint64(nil, v)) }
func encodeString(s string) []byte { return encodePOD(podString, []byte(s), []byte{0}) }

func encodeObject(kind, param uint32, properties ...[]byte) []byte {
	return encodePOD(podObject, packUint32s(kind, param), slices.Concat(properties...))
}

func encodeProperty(key uint32, value []byte) []byte { return append(packUint32s(key, 0), value...) }

// encodeChoice encodes alternatives of a type that has 32 bits.
func encodeChoice(choiceType, kind uint32, values ...uint32) []byte {
	const (
		noFlags   = 0
		valueSize = 4
	)
	return encodePOD(podChoice, packUint32s(choiceType, noFlags, valueSize, kind), packUint32s(values...))
}

// encodeDictionary encodes the number of pairs, and then each key and its value.
func encodeDictionary(pairs ...string) []byte {
	b := encodeInt(uint32(len(pairs) / 2))
	for _, s := range pairs {
		b = append(b, encodeString(s)...)
	}
	return b
}

// podReader reads a sequence of PODs. A missing value reads as zero, and sets err.
type podReader struct {
	rest []byte
	err  error
}

// next returns a value's type and body.
func (r *podReader) next() (kind uint32, body []byte) {
	size := int(uint32At(r.rest, 0))
	if size < 0 || size > len(r.rest)-podHeaderSize {
		r.rest = nil
		r.err = errShort
		return 0, nil
	}

	kind = uint32At(r.rest, 4)
	body = r.rest[podHeaderSize:][:size]
	r.rest = r.rest[min(len(r.rest), podHeaderSize+alignTo8(size)):]
	return kind, body
}

// readNumber reads an Int, an Id, or an Fd, which is an index into the message's files.
func (r *podReader) readNumber() uint32 {
	_, body := r.next()
	if len(body) == 8 {
		return uint32(binary.NativeEndian.Uint64(body))
	}
	return uint32At(body, 0)
}

func (r *podReader) readString() string {
	_, body := r.next()
	return string(bytes.TrimRight(body, "\x00"))
}

func (r *podReader) skip(n int) {
	for range n {
		r.next()
	}
}

// uint32At reads 32 bits at an offset, or zero if b is too short.
func uint32At(b []byte, at int) uint32 {
	if at < 0 || at > len(b)-4 {
		return 0
	}
	return binary.NativeEndian.Uint32(b[at:])
}
