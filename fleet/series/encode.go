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
	MaxSamples     = 1000 // including samples of unknown metrics
	MaxPerMetric   = 64   // series of one metric
	MaxLabelLength = 200  // bytes of Sample.LabelValue
)

// The layout of a sample's header, which is metricNumber<<numberShift | labelled | form. The form
// says how the sample's value is encoded.
const (
	formInteger = 0
	formDecimal = 1
	formFloat   = 2
	formMask    = 3
	labelled    = 4
	numberShift = 3

	// A value in formDecimal is stored in ten-thousandths.
	decimalScale = 10_000
)

var errMalformed = errors.New("the reading is malformed")

// Encode returns samples as a reading in the compact format, which Decode accepts. It repairs label
// values that are too long or are not text, and leaves out the samples that Decode would skip.
// Callers with too many series should use a Limiter first, which keeps the worst series and reports
// how many it left out.
func Encode(samples []fleet.Sample) []byte {
	out := make([]byte, 0, 8*len(samples))
	for _, s := range sanitiseSamples(samples) {
		header := machineMetrics[indexByName(s.Name)].number << numberShift
		form, n := chooseForm(s.Value)
		if s.LabelValue == "" {
			out = binary.AppendUvarint(out, header|form)
		} else {
			out = binary.AppendUvarint(out, header|labelled|form)
			out = append(binary.AppendUvarint(out, uint64(len(s.LabelValue))), s.LabelValue...)
		}

		if form == formFloat {
			out = binary.LittleEndian.AppendUint64(out, math.Float64bits(s.Value))
		} else {
			out = binary.AppendVarint(out, n)
		}
	}
	return out
}

// chooseForm returns the first form that holds v exactly, and the integer that stands for v in that
// form. The integer is unused for formFloat.
func chooseForm(v float64) (uint64, int64) {
	if v == math.Trunc(v) && math.Abs(v) < 1<<53 {
		return formInteger, int64(v)
	}
	if n := math.Round(v * decimalScale); n/decimalScale == v && math.Abs(n) < 1<<53 {
		return formDecimal, int64(n)
	}
	return formFloat, 0
}

// Decode returns the samples of an encoded reading, which is untrusted input. The label values that
// it returns are UTF-8 without control characters.
//
// Decode returns an error if the reading is malformed, or exceeds MaxSamples or MaxLabelLength. It
// skips a sample that is of an unknown metric, is not finite, is a duplicate or exceeds
// MaxPerMetric. It also skips a sample that lacks its metric's label, or has a label although its
// metric has none.
func Decode(b []byte) ([]fleet.Sample, error) {
	r := reading{samples: make([]fleet.Sample, 0, min(len(b)/2, 64))}
	for count := 0; len(b) > 0; count++ {
		if count == MaxSamples {
			return nil, fmt.Errorf("the reading has more than %d samples", MaxSamples)
		}

		header, n := binary.Uvarint(b)
		if n <= 0 {
			return nil, errMalformed
		}
		b = b[n:]

		var label string
		if header&labelled != 0 {
			var err error
			if label, b, err = cutLabel(b); err != nil {
				return nil, err
			}
		}

		value, n := readValue(b, header&formMask)
		if n <= 0 {
			return nil, errMalformed
		}
		b = b[n:]
		r.addIfValid(indexByNumber(header>>numberShift), label, value)
	}
	return r.samples, nil
}

// cutLabel returns the length-prefixed label value at the start of b, and the bytes after it.
func cutLabel(b []byte) (label string, rest []byte, err error) {
	length, n := binary.Uvarint(b)
	if length > MaxLabelLength {
		return "", nil, fmt.Errorf("a label of the reading is longer than %d bytes", MaxLabelLength)
	}
	if n <= 0 || int(length) > len(b)-n {
		return "", nil, errMalformed
	}

	label = string(b[n:][:length])
	if !utf8.ValidString(label) || strings.ContainsFunc(label, unicode.IsControl) {
		return "", nil, errors.New("a label of the reading is not text")
	}
	return label, b[n:][length:], nil
}

// readValue returns the value at the start of b, and its length in bytes. The length is 0 or less
// if b does not start with a valid value.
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

// reading collects the valid samples of one reading, up to its limits.
type reading struct {
	samples []fleet.Sample
	// counts holds the number of samples of each metric, by its index in machineMetrics.
	counts [len(machineMetrics)]int
}

// addIfValid adds a sample of machineMetrics[i], unless the sample is invalid, is a duplicate or
// exceeds a limit. A negative i stands for an unknown metric.
func (r *reading) addIfValid(i int, label string, value float64) {
	if i < 0 || math.IsNaN(value) || math.IsInf(value, 0) {
		return
	}

	m := &machineMetrics[i]
	// No machine may report a metric with the number 0. A sample must have a label value exactly if
	// its metric has a label.
	isInvalid := m.number == 0 || (m.Label == "") != (label == "")
	if isInvalid || r.counts[i] == MaxPerMetric || len(r.samples) == MaxSamples {
		return
	}
	if r.counts[i] > 0 && slices.ContainsFunc(r.samples, func(s fleet.Sample) bool { return s.Name == m.Name && s.LabelValue == label }) {
		return
	}

	r.counts[i]++
	r.samples = append(r.samples, fleet.Sample{Name: m.Name, LabelValue: label, Value: value})
}

// sanitiseSamples returns samples as Decode would return them: with repaired label values, and
// without the samples that it skips.
func sanitiseSamples(samples []fleet.Sample) []fleet.Sample {
	r := reading{samples: make([]fleet.Sample, 0, len(samples))}
	for _, s := range samples {
		r.addIfValid(indexByName(s.Name), LabelValue(s.LabelValue), s.Value)
	}
	return r.samples
}

// LabelValue returns raw as a valid label value. A value that had to be shortened or repaired ends
// in a checksum of raw, so that different inputs still give different series.
func LabelValue(raw string) string {
	text := strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return utf8.RuneError
		}
		return r
	}, raw)
	if text == raw && len(text) <= MaxLabelLength {
		return raw
	}

	checksum := fmt.Sprintf("~%08x", crc32.ChecksumIEEE([]byte(raw)))
	return safetext.Cut(text, MaxLabelLength-len(checksum)) + checksum
}
