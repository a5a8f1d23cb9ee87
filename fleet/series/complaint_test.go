package series

import (
	"fmt"
	"strings"
	"testing"
	"unicode"

	"github.com/google/go-cmp/cmp"

	"warren/fleet"
)

func TestComplaintsTravelBesideTheSamples(t *testing.T) {
	samples := []fleet.Sample{{Name: CheckStatus, LabelValue: "db", Value: 2}, {Name: Load1, Value: 0.123456789}}
	reading := AppendComplaints(Encode(samples), map[string]string{"db": "DB not\tanswering\u202e on\a 5432 \xff\r\n", "long": strings.Repeat("ä", 500)})
	want := map[string]string{"db": "DB not answering on 5432 ?", "long": strings.Repeat("ä", 96) + "..."}
	if diff := cmp.Diff(want, Complaints(reading)); diff != "" {
		t.Error(diff)
	}
	if got, err := Decode(reading); err != nil || !cmp.Equal(got, samples) {
		t.Errorf("samples %v, %v", got, err)
	}
}

func TestComplaintsNeverOverfillAReading(t *testing.T) {
	var samples []fleet.Sample
	complaints := map[string]string{}
	for i := range 2 * MaxPerMetric {
		complaints[fmt.Sprint("check", i)] = "down"
		for _, m := range All() {
			samples = append(samples, fleet.Sample{Name: m.Name, LabelValue: fmt.Sprint(i)})
		}
	}
	reading := AppendComplaints(Encode(samples), complaints)
	if _, err := Decode(reading); err != nil || len(Complaints(reading)) > MaxPerMetric {
		t.Errorf("%d complaints, %v", len(Complaints(reading)), err)
	}
}

func FuzzComplaints(f *testing.F) {
	f.Fuzz(func(t *testing.T, data []byte) {
		reading := AppendComplaints(nil, map[string]string{"db": string(data)})
		if samples, err := Decode(reading); err != nil || len(samples) > 0 {
			t.Errorf("samples %v, %v", samples, err)
		}
		for _, b := range [][]byte{data, reading} {
			for _, line := range Complaints(b) {
				if len(line) > MaxLabelLength || strings.ContainsFunc(line, unicode.IsControl) {
					t.Errorf("line %q", line)
				}
			}
		}
	})
}
