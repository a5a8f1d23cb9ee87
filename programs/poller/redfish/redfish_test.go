package redfish_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
	"warren/programs/poller/redfish"
)

func TestConformance(t *testing.T) { kindtest.Run(t, redfish.Kind(), newStandIn(t, nil).device()) }

func TestRecordings(t *testing.T) {
	t.Parallel()
	if os.Getenv("WARREN_DEVICE_DATA") == "" {
		t.Skip("WARREN_DEVICE_DATA names no folder of recordings")
	}
	for file, want := range map[string]string{
		"dell":           "Dell Inc., PowerEdge R750, CNIVC0014M0388, 1.8.2, on, 614 W; 5 temperatures, 6 fans, 2 supplies, 3 disks; failing []; unread ",
		"dmtf-rackmount": "Contoso, 3500, 437XR1138R2, P79 v1.45 (12/06/2017), on, 344 W; 2 temperatures, 2 fans, 1 supplies, 0 disks; failing [Power Supply Bay 1]; unread ",
		"supermicro":     "Supermicro, SYS-821GE-TNHR, S889914X3710910, 1.4, on, 2161 W; 36 temperatures, 6 fans, 8 supplies, 0 disks; failing []; unread disks",
	} {
		var answers map[string]json.RawMessage
		text, err := os.ReadFile(filepath.Join(os.Getenv("WARREN_DEVICE_DATA"), "redfish", file+".json"))
		if err == nil {
			err = json.Unmarshal(text, &answers)
		}
		if err != nil {
			t.Fatal(err)
		}
		s := newStandIn(t, nil)
		s.with(func() {
			clear(s.answers)
			for path, answer := range answers {
				s.answers[path] = string(answer)
			}
		})
		r, unread := s.poll(s.prober())
		counts, failing := map[string]int{}, []string{}
		for _, one := range r.Series {
			counts[one.GetName()]++
			if strings.HasSuffix(one.GetName(), "_failing") && one.GetValue() > 0 {
				failing = append(failing, fmt.Sprint(one.GetLabels()[1], " ", one.GetValue()))
			}
		}
		for _, c := range r.Inventory.GetEquipment().GetComponents() {
			counts[c.GetKind()]++
		}
		h := r.Inventory.GetHardware()
		if got := fmt.Sprintf("%s, %s, %s, %s, %s, %v W; %d temperatures, %d fans, %d supplies, %d disks; failing %v; unread %s",
			h.GetVendor(), h.GetModel(), h.GetSerial(), h.GetFirmware(), r.Inventory.GetEquipment().GetPower(), kindtest.Values(r)["warren_power_watts"],
			counts["warren_sensor_celsius"], counts["warren_fan_rpm"], counts["power supply"], counts["warren_disk_failing"], failing, unread); got != want {
			t.Errorf("%s:\n got %s\nwant %s", file, got, want)
		}
		if done, err := s.prober().(kind.Actor).Act(t.Context(), "reset"); err != nil || !strings.Contains(done, "ForceRestart") {
			t.Errorf("%s: %s, %v", file, done, err)
		}
	}
}

func readings(r *kind.Reading) map[string]float64 {
	values := kindtest.Values(r)
	maps.DeleteFunc(values, func(key string, _ float64) bool { return strings.HasPrefix(key, "warren_messages") })
	return values
}

func TestSubsystemsAndSensors(t *testing.T) {
	t.Parallel()
	s := newStandIn(t, map[string]string{
		"~/Chassis/1": `{"Thermal": >~/Gone, "ThermalSubsystem": >~/Thermal, "PowerSubsystem": >~/Power, "Sensors": >~/Sensors, "EnvironmentMetrics": >~/Metrics}`,
		"~/Thermal":   `{"Fans": >~/Fans}`, "~/Power": `{"PowerSupplies": >~/Supplies}`, "~/Metrics": `{"PowerWatts": {"Reading": 310.5}}`,
		"~/Fans":     `{"Members": [>~/Fan]}`,
		"~/Fan":      `{"Name": "Fan", "SpeedPercent": {"Reading": 45, "SpeedRPM": 2200}, "Status": {"Health": "Warning"}}`,
		"~/Supplies": `{"Members": [{"Id": "1", "Name": "PSU", "Status": {"Health": "Critical"}}, {"Id": "2", "Status": {"State": "Absent", "Health": "Warning"}}]}`,
		"~/Sensors":  `{"Members": [{"Id": "v", "ReadingType": "Voltage", "Reading": 12}], "Members@odata.nextLink": "~/More"}`,
		"~/More":     `{"Members": [{"Id": "t", "Name": "Inlet", "ReadingType": "Temperature", "Reading": 21, "Status": {"Health": "OK"}}]}`,
	})
	r, _ := s.poll(s.prober())
	if diff := cmp.Diff(map[string]float64{
		"warren_power_on": 1, "warren_power_watts": 310.5, "warren_component_failing System": 0, "warren_component_failing PSU": 2, "warren_disk_failing Bay 1": 1,
		"warren_fan_rpm Fan": 2200, "warren_component_failing Fan": 1, "warren_sensor_celsius Inlet": 21, "warren_component_failing Inlet": 0,
	}, readings(r)); diff != "" {
		t.Error(diff)
	}
}

func TestNullsAndWrongTypesAreMissingValues(t *testing.T) {
	t.Parallel()
	s := newStandIn(t, map[string]string{
		"~/Systems/1": `{"Model": {"a": 1}, "PowerState": "Off", "Status": "fine", "Links": [], "Storage": 7, "LogServices": null, "MemorySummary": {"TotalSystemMemoryGiB": -1e999}}`,
		"~/Power":     `{"PowerControl": [{"PowerConsumedWatts": "NaN"}], "PowerSupplies": [null, 3, {"Name": "PSU", "Status": {"Health": "OK"}}, {"Name": "PSU", "Status": {"Health": "Critical"}}]}`,
		"~/Thermal": `{"Fans": [{"FanName": "Share", "CurrentReading": 40, "Units": "Percent", "Status": {"Health": null}}], "Temperatures": [
			{"Name": "Text", "ReadingCelsius": "31"}, {"Name": "Null", "ReadingCelsius": null}, {"Name": "Off", "ReadingCelsius": 0, "Status": {"State": "Disabled"}}]}`,
	})
	p := s.prober()
	r, _ := s.poll(p)
	if diff := cmp.Diff(map[string]float64{
		"warren_power_on": 0, "warren_sensor_celsius Text": 31, "warren_component_failing PSU": 0, "warren_component_failing PSU #2": 2,
	}, readings(r)); diff != "" {
		t.Error(diff)
	}
	s.set(map[string]string{"~/Power": `{"PowerSupplies": [{"Name": "PSU"}, {"Name": "PSU"}]}`})
	if _, unread := s.poll(p); unread != "health" {
		t.Errorf("a failed supply has become unknown, and the unread sections are %q", unread)
	}
}

func TestABadPartLosesOnlyItself(t *testing.T) {
	t.Parallel()
	other := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("another port was asked") }))
	t.Cleanup(other.Close)
	for name, answer := range map[string]http.HandlerFunc{
		"missing":   http.NotFound,
		"malformed": func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"Temperatures": [`) },
		"deep":      func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, strings.Repeat("[", 1<<20)) },
		"circle":    func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, r.URL.Path, http.StatusFound) },
		"elsewhere": func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, other.URL, http.StatusFound) },
		"endless": func(w http.ResponseWriter, r *http.Request) {
			for r.Context().Err() == nil {
				fmt.Fprint(w, strings.Repeat(" ", 1<<16))
			}
		},
		"link": nil,
	} {
		s := newStandIn(t, nil)
		if answer == nil {
			s.set(map[string]string{"~/Chassis/1": `{"Thermal": >` + other.URL + `/Thermal, "Power": >~/Power}`})
		}
		s.with(func() {
			s.before = func(w http.ResponseWriter, r *http.Request) bool {
				if strings.HasSuffix(r.URL.Path, "Thermal") {
					answer(w, r)
				}
				return strings.HasSuffix(r.URL.Path, "Thermal")
			}
		})
		if r, unread := s.poll(s.prober()); unread != "sensors" || readings(r)["warren_power_watts"] != 200 || readings(r)["warren_disk_failing Bay 1"] != 1 {
			t.Errorf("%s: unread %q, %v", name, unread, readings(r))
		}
	}
}

func TestACollectionWithoutEndIsCut(t *testing.T) {
	t.Parallel()
	s := newStandIn(t, map[string]string{
		"~/Storage": `{"Members": [{"Id": "1"}], "Members@odata.nextLink": "~/Storage"}`, "~/Entries": `{"Members": [{"Id": "1"}], "Members@odata.nextLink": "~/Entries"}`,
	})
	if _, unread := s.poll(s.prober()); unread != "disks event_log" {
		t.Errorf("unread: %q", unread)
	}
}

func TestOnlyNewEntriesOfTheLogAreReported(t *testing.T) {
	t.Parallel()
	for _, newestFirst := range []bool{false, true} {
		s := newStandIn(t, nil)
		p := s.prober()
		expect := func(entries int, year, want string) {
			t.Helper()
			var all []string
			for i := range entries {
				all = append(all, fmt.Sprintf(`{"Id": "%d", "Created": "%s-01-01T00:00:00Z", "Severity": "Critical", "Message": "Fault\n%[1]d"}`, i+1, year))
			}
			if newestFirst {
				slices.Reverse(all)
			}
			half := len(all) / 2
			s.set(map[string]string{
				"~/Entries":         `{"Members": [` + strings.Join(all[:half], ",") + `], "Members@odata.nextLink": "~/Entries?$skip=1"}`,
				"~/Entries?$skip=1": `{"Members": [` + strings.Join(all[half:], ",") + `]}`,
			})
			r, _ := s.poll(p)
			got := fmt.Sprintf("%d new, %v counted, %d omitted", len(r.Events), kindtest.Values(r)["warren_messages critical"], r.Omitted["event"])
			if len(r.Events) > 0 {
				got += ", from " + r.Events[0].GetSeverity() + " " + r.Events[0].GetSummary()
			}
			if !strings.HasPrefix(got, want) {
				t.Errorf("newest first %t: %s, want %s", newestFirst, got, want)
			}
		}
		expect(20, "2030", "5 new, 0 counted, 0 omitted, from critical Fault 16 (logged 2030-01-01T00:00:00Z)")
		expect(20, "2030", "0 new, 0 counted")
		expect(22, "2030", "2 new, 2 counted, 0 omitted, from critical Fault 21")
		expect(4, "2031", "4 new, 6 counted") // it was cleared
		expect(124, "2031", "100 new, 106 counted, 20 omitted")
	}
}

func TestActions(t *testing.T) {
	t.Parallel()
	listing := func(types string) map[string]string {
		return map[string]string{"~/ResetInfo": `{"Parameters": [{"Name": "ResetType", "AllowableValues": [` + types + `]}]}`}
	}
	for name, c := range map[string]struct {
		answers             map[string]string
		takes               []string
		actions, sent, said string
	}{
		"all":             {nil, nil, "reset shutdown off on", "ForceRestart GracefulShutdown ForceOff On", "Sent the Redfish reset type On. The server is being switched on."},
		"off":             {nil, nil, "off reset", "ForceOff", "switched off, so nothing was sent"},
		"listed apart":    {listing(`"GracefulRestart", "PowerCycle"`), nil, "reset", "PowerCycle", "PowerCycle"},
		"not listed":      {nil, []string{"PowerCycle"}, "reset", "PowerCycle", "PowerCycle"},
		"only graceful":   {listing(`"On", "ForceOff", "GracefulRestart"`), nil, "reset", "ForceOff On", "ForceOff, and then"},
		"only a button":   {listing(`"ForceOff", "PushPowerButton"`), nil, "shutdown off shutdown", "PushPowerButton ForceOff", "off already"},
		"never cut":       {nil, []string{"ForceOff"}, "shutdown", "", "does not take the reset type GracefulShutdown or PushPowerButton: Not in the list."},
		"on, and refused": {nil, []string{"ForceOff"}, "on", "", "on already"},
		"two systems":     {map[string]string{"~/Systems": `{"Members": [>~/Systems/1, >~/Systems/1]}`}, nil, "reset", "", "has 2 systems, so nothing was sent"},
	} {
		s, said := newStandIn(t, c.answers), ""
		s.with(func() { s.takes, s.noBasic = c.takes, true })
		for action := range strings.FieldsSeq(c.actions) {
			said = fmt.Sprint(s.prober().(kind.Actor).Act(t.Context(), action))
		}
		s.with(func() {
			if strings.Join(s.resets, " ") != c.sent || !strings.Contains(said, c.said) || len(s.open) > 0 {
				t.Errorf("%s: sent %v, said %q, %d sessions are open", name, s.resets, said, len(s.open))
			}
		})
	}
}

func TestACommandWithoutAnswerIsNotRepeated(t *testing.T) {
	t.Parallel()
	s := newStandIn(t, nil)
	s.with(func() {
		s.before = func(_ http.ResponseWriter, r *http.Request) bool {
			if r.Method == http.MethodPost {
				s.with(func() { s.resets = append(s.resets, "lost") })
				panic(http.ErrAbortHandler)
			}
			return false
		}
	})
	_, err := s.prober().(kind.Actor).Act(t.Context(), "reset")
	s.with(func() {
		if len(s.resets) != 1 || !strings.Contains(fmt.Sprint(err), "may or may not") {
			t.Error(s.resets, err)
		}
	})
}

// FuzzAnswers gives one answer for all that the system links to.
func FuzzAnswers(f *testing.F) {
	f.Fuzz(func(t *testing.T, answer string) {
		s := newStandIn(t, nil)
		s.with(func() {
			for _, path := range []string{"Thermal", "Power", "Storage", "Entries"} {
				s.answers["/redfish/v1/"+path] = answer
			}
		})
		r, _ := s.poll(s.prober())
		if _, err := proto.Marshal(&agentlessv1.Poll{Series: r.Series, Inventory: r.Inventory, Events: r.Events, Findings: r.Findings}); err != nil {
			t.Error(err)
		}
	})
}
