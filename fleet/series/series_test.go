package series

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/fleet"
)

func decoded(t *testing.T, b []byte) []fleet.Sample {
	t.Helper()
	samples, err := Decode(b)
	if err != nil {
		t.Fatal(err)
	}
	return samples
}

// Lines may be added to the file, and none changed.
func TestNumbersKeepTheirMeaning(t *testing.T) {
	want, err := os.ReadFile("testdata/numbers.txt")
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for i, m := range All() {
		if indexByNumber(m.number) == i {
			fmt.Fprintln(&got, m.number, m.Name)
		}
	}
	if diff := cmp.Diff(string(want), got.String()); diff != "" {
		t.Error(diff)
	}
}

func TestFormatStays(t *testing.T) {
	const wire = "\x09\x88\x27" + "\x74\x01/\x06" + "\x2a\x55\x55\x55\x55\x55\x55\xd5\x3f"
	samples := []fleet.Sample{{Name: CPUUsed, Value: 0.25}, {Name: DiskFree, LabelValue: "/", Value: 3}, {Name: Load1, Value: 1.0 / 3}}
	if got := Encode(samples); string(got) != wire {
		t.Errorf("encoded as %q", got)
	}
	const (
		unknown    = "\x84\x7f\x01x\x02"
		nan        = "\x32\x02\x00\x00\x00\x00\x00\xf0\x7f"
		repeated   = "\x08\x02"
		zero       = "\x00\x02"
		unlabelled = "\x70\x02"
	)
	if diff := cmp.Diff(samples, decoded(t, []byte(unknown+nan+wire+repeated+zero+unlabelled))); diff != "" {
		t.Error(diff)
	}
}

func TestMachinesCannotSayThatTheyAreUp(t *testing.T) {
	if b := Encode([]fleet.Sample{{Name: Up, Value: 1}, {Name: ClockOffset}}); len(b) > 0 {
		t.Errorf("encoded as %q", b)
	}
}

func TestDecodeRefuses(t *testing.T) {
	for name, b := range map[string][]byte{
		"no value":       []byte("\x08"),
		"half a float":   []byte("\x0a\x00\x00"),
		"unknown form":   []byte("\x0b\x00"),
		"half a label":   []byte("\x74\x05/"),
		"label of 10 MB": append([]byte("\x74\x80\x80\x80\x05"), bytes.Repeat([]byte("a"), 10<<20+1)...),
		"not UTF-8":      []byte("\x74\x01\xff\x00"),
		"escape":         []byte("\x74\x01\x1b\x00"),
		"too many":       bytes.Repeat([]byte("\x08\x00"), MaxSamples+1),
	} {
		if _, err := Decode(b); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestLargestReadingIsCutToFit(t *testing.T) {
	var samples []fleet.Sample
	want := 0
	for _, m := range All() {
		samples = append(samples, fleet.Sample{Name: m.Name})
		for i := range 2 * MaxPerMetric {
			samples = append(samples, fleet.Sample{Name: m.Name, LabelValue: fmt.Sprint(strings.Repeat("ä", MaxLabelLength), i)})
		}
		if m.Label != "" {
			want += MaxPerMetric
		} else if m.number != 0 {
			want++
		}
	}
	if got := len(decoded(t, Encode(samples))); got != min(want, MaxSamples) {
		t.Errorf("%d samples, want %d", got, min(want, MaxSamples))
	}
}

func TestText(t *testing.T) {
	got := Text([]fleet.Sample{{Name: DiskSize, LabelValue: "/", Value: 5e11}, {Name: Load1, Value: 0.5}, {Name: DiskSize, LabelValue: `C:\"ä"`, Value: 1}})
	const want = `# HELP warren_disk_size_bytes Size of the file system.
# TYPE warren_disk_size_bytes gauge
warren_disk_size_bytes{mount="/"} 500000000000
warren_disk_size_bytes{mount="C:\\\"ä\""} 1
# HELP warren_load1 Load average over 1 minute.
# TYPE warren_load1 gauge
warren_load1 0.5
`
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Error(diff)
	}
}

func TestManualListsEveryMetric(t *testing.T) {
	page, err := os.ReadFile("../../docs/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range BuiltIn() {
		if !strings.Contains(string(page), "| `"+m.Name+"` |") {
			t.Errorf("%s is missing", m.Name)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("/a\n\xff"), -1e300)
	f.Fuzz(func(t *testing.T, b []byte, v float64) {
		if samples, err := Decode(b); err == nil && !slices.Equal(samples, decoded(t, Encode(samples))) {
			t.Errorf("%v changes when it is encoded again", samples)
		}
		got := decoded(t, Encode([]fleet.Sample{{Name: DiskFree, LabelValue: "/" + string(b), Value: v}}))
		if !math.IsNaN(v) && !math.IsInf(v, 0) && (len(got) != 1 || got[0].Value != v) {
			t.Errorf("%v came back as %v", v, got)
		}
	})
}
