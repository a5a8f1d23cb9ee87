package series

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"warren/fleet"
	"warren/internal/safetext"
)

// The limits of one reading.
const (
	MaxSamples     = 1000 // known and unknown ones together
	MaxPerMetric   = 64   // series of one name
	MaxLabelLength = 200  // bytes of Sample.Thing
)

// The low bits of a sample's first number.
const (
	formInteger = 0
	formDecimal = 1
	formFloat   = 2
	formMask    = 3
	labelled    = 4
	numberShift = 3

	decimalScale = 10_000
)

var errMalformed = errors.New("the reading is malformed")

// Encode writes a reading that Decode accepts. It repairs label values that are
// too long or not text, and leaves out samples that Decode would skip. A
// Limiter chooses better which ones, and reports them.
func Encode(samples []fleet.Sample) []byte {
	out := make([]byte, 0, 8*len(samples))
	for _, s := range clean(samples) {
		head := table[byName(s.Name)].number << numberShift
		form, n := formOf(s.Value)
		if s.Thing == "" {
			out = binary.AppendUvarint(out, head|form)
		} else {
			out = binary.AppendUvarint(out, head|labelled|form)
			out = append(binary.AppendUvarint(out, uint64(len(s.Thing))), s.Thing...)
		}
		if form == formFloat {
			out = binary.LittleEndian.AppendUint64(out, math.Float64bits(s.Value))
		} else {
			out = binary.AppendVarint(out, n)
		}
	}
	return out
}

// formOf picks the first form that holds v exactly, and gives the varint for it.
func formOf(v float64) (uint64, int64) {
	if v == math.Trunc(v) && math.Abs(v) < 1<<53 {
		return formInteger, int64(v)
	}
	if n := math.Round(v * decimalScale); n/decimalScale == v && math.Abs(n) < 1<<53 {
		return formDecimal, int64(n)
	}
	return formFloat, 0
}

// Decode reads a reading from a machine that need not be honest. It refuses one
// that is malformed or past MaxSamples or MaxLabelLength. It skips a sample that
// is unknown, not finite, repeated or past MaxPerMetric, or whose label is missing
// or not called for. Label values are UTF-8 without control characters.
func Decode(b []byte) ([]fleet.Sample, error) {
	r := reading{samples: make([]fleet.Sample, 0, min(len(b)/2, 64))}
	for count := 0; len(b) > 0; count++ {
		if count == MaxSamples {
			return nil, fmt.Errorf("the reading has more than %d samples", MaxSamples)
		}
		head, n := binary.Uvarint(b)
		if n <= 0 {
			return nil, errMalformed
		}
		b = b[n:]
		var thing string
		if head&labelled != 0 {
			var err error
			if thing, b, err = cutLabel(b); err != nil {
				return nil, err
			}
		}
		value, n := readValue(b, head&formMask)
		if n <= 0 {
			return nil, errMalformed
		}
		b = b[n:]
		r.add(byNumber(head>>numberShift), thing, value)
	}
	return r.samples, nil
}

func cutLabel(b []byte) (thing string, rest []byte, err error) {
	length, n := binary.Uvarint(b)
	if length > MaxLabelLength {
		return "", nil, fmt.Errorf("a label of the reading is longer than %d bytes", MaxLabelLength)
	}
	if n <= 0 || int(length) > len(b)-n {
		return "", nil, errMalformed
	}
	thing = string(b[n:][:length])
	if !utf8.ValidString(thing) || strings.ContainsFunc(thing, unicode.IsControl) {
		return "", nil, errors.New("a label of the reading is not text")
	}
	return thing, b[n:][length:], nil
}

// readValue also tells how many bytes it took: 0 or less where there is no value.
func readValue(b []byte, form uint64) (float64, int) {
	v, n := binary.Varint(b)
	switch {
	case form == formInteger:
		return float64(v), n
	case form == formDecimal:
		return float64(v) / decimalScale, n
	case form == formFloat && len(b) >= 8:
		return math.Float64frombits(binary.LittleEndian.Uint64(b)), 8
	}
	return 0, 0
}

// reading collects the samples that a machine may report.
type reading struct {
	samples []fleet.Sample
	counts  [len(table)]int
}

// add takes a sample of table[i], if it is one of them.
func (r *reading) add(i int, thing string, value float64) {
	if i < 0 || math.IsNaN(value) || math.IsInf(value, 0) {
		return
	}
	m := &table[i]
	isInvalid := m.number == 0 || (m.Label == "") != (thing == "")
	if isInvalid || r.counts[i] == MaxPerMetric || len(r.samples) == MaxSamples {
		return
	}
	if r.counts[i] > 0 && slices.ContainsFunc(r.samples, func(s fleet.Sample) bool { return s.Name == m.Name && s.Thing == thing }) {
		return
	}
	r.counts[i]++
	r.samples = append(r.samples, fleet.Sample{Name: m.Name, Thing: thing, Value: value})
}

// clean is samples as they will come out of Decode.
func clean(samples []fleet.Sample) []fleet.Sample {
	r := reading{samples: make([]fleet.Sample, 0, len(samples))}
	for _, s := range samples {
		r.add(byName(s.Name), LabelValue(s.Thing), s.Value)
	}
	return r.samples
}

// LabelValue is thing as a label carries it. One that had to be shortened or
// repaired ends in a checksum, so that different things stay different series.
func LabelValue(thing string) string {
	text := strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return utf8.RuneError
		}
		return r
	}, thing)
	if text == thing && len(text) <= MaxLabelLength {
		return thing
	}
	sum := fmt.Sprintf("~%08x", crc32.ChecksumIEEE([]byte(thing)))
	return safetext.Cut(text, MaxLabelLength-len(sum)) + sum
}
