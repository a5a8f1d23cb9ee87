package values

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/fleet/series"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
)

const document = `{"up": true, "name": "hall", "serial": "4711", "none": null, "huge": 1e999,
	"sensors": [{"id": "a", "temp": 21.5}, {"id": "b", "temp": -3}], "door": {"open": false}}`

func device(t *testing.T, body string, values ...string) kindtest.Device {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }))
	t.Cleanup(server.Close)
	d := kindtest.Device{Target: server.URL, Secret: "open-sesame"}
	if len(values) > 0 {
		d.Options = map[string]string{"value": strings.Join(values, "\n")}
	}
	return d
}

func poll(t *testing.T, d kindtest.Device) (map[string]float64, *kind.Reading, error) {
	r, err := kindtest.Poll(t, kindtest.Open(t, Kind(), d))
	values := map[string]float64{}
	for key, value := range kindtest.Values(r) {
		if name, ok := strings.CutPrefix(key, series.SensorValue+" "); ok {
			values[name] = value
		}
	}
	return values, r, err
}

func TestConformance(t *testing.T) {
	kindtest.Run(t, Kind(), device(t, `{"\u001b[2J<b>\n": 1, "`+"\xff"+`": 2}`))
}

func TestWithoutPathsAllNumbersAndBooleansAreTaken(t *testing.T) {
	for body, want := range map[string]map[string]float64{
		document:    {"up": 1, "sensors.0.temp": 21.5, "sensors.1.temp": -3, "door.open": 0},
		"\ufeff 42": {"value": 42},
		"[[7], 8]":  {"0.0": 7, "1": 8},
	} {
		got, _, err := poll(t, device(t, body))
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Error(diff, err)
		}
	}
}

func TestAMissingPathIsReportedAndIsNoZero(t *testing.T) {
	got, r, err := poll(t, device(t, document, `b=sensors.#(id=="b").temp`, "count=sensors.#", "serial=serial", "gone=sensors.2.temp", "text=name", "null=none"))
	if diff := cmp.Diff(map[string]float64{"b": -3, "count": 2, "serial": 4711}, got); diff != "" || err != nil {
		t.Error(diff, err)
	}
	if kindtest.Values(r)[series.SectionUnreadable+" values"] != 1 || r.Inventory.GetUnread()[0].GetReason() != "the document has no number at sensors.2.temp, name, none" {
		t.Error(r.Series, r.Inventory)
	}
}

func TestLimitsAreReported(t *testing.T) {
	got, r, err := poll(t, device(t, "["+strings.Repeat("1,", maxValues+4)+strings.Repeat("[", 100)+strings.Repeat("]", 101)))
	if len(got) != maxValues || r.Omitted["value"] != 5 || err != nil {
		t.Error(len(got), r.Omitted, err)
	}
	for body, want := range map[string]string{
		strings.Repeat(" ", maxBody) + "1": "larger than the 1 MiB",
		strings.Repeat("[", maxBody):       "not a JSON document",
		`{"a": 1, "b": `:                   "not a JSON document",
		"<html>":                           "not a JSON document",
	} {
		if got, _, err := poll(t, device(t, body)); len(got) > 0 || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: %v, %v", body, got, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add([]byte(document))
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, p := range []*prober{{}, {names: []string{"a"}, paths: []string{"sensors.#(id==1).temp"}}} {
			r := kind.NewReading()
			if err := p.parseDocument(text, r); err != nil && len(r.Series) > 0 || len(r.Series) > maxValues {
				t.Fatal(len(r.Series), err)
			}
			for _, s := range r.Series {
				if math.IsNaN(s.GetValue()) || math.IsInf(s.GetValue(), 0) || s.GetLabels()[1] == "" {
					t.Fatal(s)
				}
			}
		}
	})
}
