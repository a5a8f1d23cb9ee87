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

	choiceRange = 1 // the default, the least and the most
	choiceEnum  = 3 // the default, and then all
	choiceFlags = 4

	podHeaderSize = 8
)

var errShort = errors.New("a PipeWire message is shorter than its values")

func uint32s(values ...uint32) (b []byte) {
	for _, v := range values {
		b = binary.NativeEndian.AppendUint32(b, v)
	}
	return b
}

func aligned(n int) int { return (n + 7) &^ 7 }

// pod encodes a value as its size, its type and its padded body.
func pod(kind uint32, parts ...[]byte) []byte {
	body := slices.Concat(parts...)
	padding := make([]byte, aligned(len(body))-len(body))
	return slices.Concat(uint32s(uint32(len(body)), kind), body, padding)
}

func id(v uint32) []byte      { return pod(podID, uint32s(v)) }
func integer(v uint32) []byte { return pod(podInt, uint32s(v)) }
func long(v uint64) []byte    { return pod(podLong, binary.NativeEndian.AppendUint64(nil, v)) }
func text(s string) []byte    { return pod(podString, []byte(s), []byte{0}) }

func object(kind, param uint32, properties ...[]byte) []byte {
	return pod(podObject, uint32s(kind, param), slices.Concat(properties...))
}

func property(key uint32, value []byte) []byte { return append(uint32s(key, 0), value...) }

// choice encodes alternatives of a type that has 32 bits.
func choice(how, kind uint32, values ...uint32) []byte {
	const (
		noFlags   = 0
		valueSize = 4
	)
	return pod(podChoice, uint32s(how, noFlags, valueSize, kind), uint32s(values...))
}

// dictionary encodes the number of pairs, and then each key and its value.
func dictionary(pairs ...string) []byte {
	b := integer(uint32(len(pairs) / 2))
	for _, s := range pairs {
		b = append(b, text(s)...)
	}
	return b
}

// values reads a row of PODs. A value that is missing reads as zero, and sets err.
type values struct {
	rest []byte
	err  error
}

// next returns a value's type and body.
func (v *values) next() (kind uint32, body []byte) {
	size := int(word(v.rest, 0))
	if size < 0 || size > len(v.rest)-podHeaderSize {
		v.rest = nil
		v.err = errShort
		return 0, nil
	}
	kind = word(v.rest, 4)
	body = v.rest[podHeaderSize:][:size]
	v.rest = v.rest[min(len(v.rest), podHeaderSize+aligned(size)):]
	return kind, body
}

// number reads an Int, an Id, or the index that an Fd is.
func (v *values) number() uint32 {
	_, body := v.next()
	if len(body) == 8 {
		return uint32(binary.NativeEndian.Uint64(body))
	}
	return word(body, 0)
}

func (v *values) text() string {
	_, body := v.next()
	return string(bytes.TrimRight(body, "\x00"))
}

func (v *values) skip(n int) {
	for range n {
		v.next()
	}
}

// word reads 32 bits at an offset, or zero if b is too short.
func word(b []byte, at int) uint32 {
	if at < 0 || at > len(b)-4 {
		return 0
	}
	return binary.NativeEndian.Uint32(b[at:])
}
