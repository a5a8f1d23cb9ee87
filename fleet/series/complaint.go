package series

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"warren/internal/safetext"
)

// complaintNumber is the metric number of a sample that carries a complaint, which is the output of
// a failing check. The sample's label is the check's name, a space and the output. No real metric
// has this number, so every version of Decode skips the sample, and the text never becomes a
// series.
const complaintNumber = 1000

// AppendComplaints appends complaints to a reading that Encode has returned. The map holds the
// output of each failing check, by the check's name. Each output is turned into one printable line,
// which ends in an ellipsis if it had to be shortened.
func AppendComplaints(reading []byte, complaints map[string]string) []byte {
	if len(complaints) == 0 {
		return reading
	}

	samples, _ := Decode(reading) // Decode accepts all that Encode writes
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

// Complaints returns the complaints in the encoded reading b, by the name of the check. The reading
// is untrusted input: Complaints stops at the first malformed sample, and returns the complaints
// before it.
func Complaints(b []byte) map[string]string {
	complaints := map[string]string{}
	for count := 0; len(b) > 0 && count < MaxSamples && len(complaints) < MaxPerMetric; count++ {
		header, n := binary.Uvarint(b)
		if n <= 0 {
			break
		}

		var label string
		b = b[n:]
		if header&labelled != 0 {
			var err error
			if label, b, err = cutLabel(b); err != nil {
				break
			}
		}
		if _, n = readValue(b, header&formMask); n <= 0 {
			break
		}
		b = b[n:]

		if name, line, ok := strings.Cut(label, " "); ok && header>>numberShift == complaintNumber {
			complaints[name] = safetext.Line(line)
		}
	}
	return complaints
}
