package series

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"warren/internal/safetext"
)

// complaintNumber marks a sample whose label is a failing check's name, a space and what
// it has printed. No metric has this number, so Decode skips it in every version, and no
// text becomes a series.
const complaintNumber = 1000

// AppendComplaints adds what failing checks say, by name, to a reading from Encode. Each
// is made one printable line, and ends in an ellipsis where it had to be shortened.
func AppendComplaints(reading []byte, complaints map[string]string) []byte {
	if len(complaints) == 0 {
		return reading
	}
	samples, _ := Decode(reading) // it accepts what Encode writes
	names := slices.Sorted(maps.Keys(complaints))
	for _, name := range names[:min(len(names), MaxPerMetric, MaxSamples-len(samples))] {
		label := name + " " + safetext.Line(strings.ToValidUTF8(complaints[name], "?"))
		if len(label) > MaxLabelLength {
			label = safetext.Cut(label, MaxLabelLength-len("...")) + "..."
		}
		reading = binary.AppendUvarint(reading, complaintNumber<<numberShift|labelled|formInteger)
		reading = append(binary.AppendUvarint(reading, uint64(len(label))), label...)
		reading = binary.AppendVarint(reading, 0)
	}
	return reading
}

// Complaints reads them from a machine that need not be honest, as far as the reading is
// well formed.
func Complaints(b []byte) map[string]string {
	complaints := map[string]string{}
	for count := 0; len(b) > 0 && count < MaxSamples && len(complaints) < MaxPerMetric; count++ {
		head, n := binary.Uvarint(b)
		if n <= 0 {
			break
		}
		var label string
		b = b[n:]
		if head&labelled != 0 {
			var err error
			if label, b, err = cutLabel(b); err != nil {
				break
			}
		}
		if _, n = readValue(b, head&formMask); n <= 0 {
			break
		}
		b = b[n:]
		if name, line, ok := strings.Cut(label, " "); ok && head>>numberShift == complaintNumber {
			complaints[name] = safetext.Line(line)
		}
	}
	return complaints
}
