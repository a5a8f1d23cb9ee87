package redfish_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
	"warren/programs/poller/redfish"
)

// alarms returns the series that make a default rule fire, sorted and without "warren_".
func alarms(r *kind.Reading) string {
	var out []string
	values := readings(r)
	for _, key := range slices.Sorted(maps.Keys(values)) {
		metric, _, _ := strings.Cut(key, " ")
		if values[key] > 0 && slices.Contains([]string{"failing", "degraded", "problem"}, metric[strings.LastIndex(metric, "_")+1:]) {
			out = append(out, fmt.Sprintf("%s=%v", strings.TrimPrefix(key, "warren_"), values[key]))
		}
	}
	return strings.Join(out, ", ")
}

const healthyDrive = `{"Name": "Bay 1", "Status": {"Health": "OK"}}`

func TestVolumesCachesAndRedundancyAlert(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		"raid-degraded": "array_degraded Mirror=1",
		"cache-battery": "component_failing RAID card cache=1",
		"supply-pulled": "component_failing PSU 2=2, component_failing Supplies redundancy=2",
	} {
		var answers map[string]json.RawMessage
		text, err := os.ReadFile("testdata/faults/redfish-" + file + ".json")
		if err != nil || json.Unmarshal(text, &answers) != nil {
			t.Fatal(file, err)
		}
		s := newStandIn(t, nil)
		for path, answer := range answers {
			s.set(map[string]string{path: string(answer)})
		}
		if r, unread := s.poll(s.prober()); alarms(r) != want || unread != "" {
			t.Errorf("%s: got %s, unread %q", file, alarms(r), unread)
		}
	}
}

// places have a STATUS in each kind of resource that has one.
var places = map[string]map[string]string{
	"system":           {"~/Systems/1": `{"Status": STATUS}`},
	"memory":           {"~/Systems/1": `{"MemorySummary": {"Status": STATUS}}`},
	"chassis":          {"~/Chassis/1": `{"Thermal": >~/Thermal, "Status": STATUS}`},
	"HPE's battery":    {"~/Chassis/1": `{"Thermal": >~/Thermal, "Oem": {"Hpe": {"SmartStorageBattery": [{"Status": STATUS}]}}}`},
	"fan":              {"~/Thermal": `{"Fans": [{"Status": STATUS}]}`},
	"fan redundancy":   {"~/Thermal": `{"Redundancy": [{"Status": STATUS}]}`},
	"supply":           {"~/Power": `{"PowerSupplies": [{"Status": STATUS}]}`},
	"voltage":          {"~/Power": `{"Voltages": [{"Status": STATUS}]}`},
	"power redundancy": {"~/Power": `{"Redundancy": [{"Status": STATUS}]}`},
	"newer power":      {"~/Chassis/1": `{"Thermal": >~/Thermal, "PowerSubsystem": >~/Power}`, "~/Power": `{"PowerSupplyRedundancy": [{"Status": STATUS}]}`},
	"newer fans":       {"~/Chassis/1": `{"ThermalSubsystem": >~/Thermal}`, "~/Thermal": `{"FanRedundancy": [{"Status": STATUS}]}`},
	"drive":            {"~/Drive": `{"Status": STATUS}`},
	"storage":          {"~/Storage": `{"Members": [{"Id": "1", "Status": STATUS}]}`},
	"volume":           {"~/Storage": `{"Members": [{"Id": "1", "Volumes": >~/V}]}`, "~/V": `{"Members": [{"Id": "1", "Status": STATUS}]}`},
	"controller":       {"~/Storage": `{"Members": [{"Id": "1", "StorageControllers": [{"Status": STATUS}]}]}`},
	"newer cache":      {"~/Storage": `{"Members": [{"Id": "1", "Controllers": >~/C}]}`, "~/C": `{"Members": [{"Id": "1", "CacheSummary": {"Status": STATUS}}]}`},
	"HPE's volume": {
		"~/Systems/1": `{"Oem": {"Hp": {"Links": {"SmartStorage": >~/Smart}}}}`, "~/Smart": `{"Links": {"ArrayControllers": >~/Arrays}}`,
		"~/Arrays": `{"Members": [{"Id": "0", "Links": {"LogicalDrives": >~/V}}]}`, "~/V": `{"Members": [{"Id": "1", "Status": STATUS}]}`,
	},
}

func TestOnlyHealthyStatesAndHealthWordsAreQuiet(t *testing.T) {
	t.Parallel()
	s := newStandIn(t, nil)
	plain := httptest.NewServer(s) // without a handshake for each poll
	t.Cleanup(plain.Close)
	device := s.device()
	device.Target = plain.URL
	check := func(place, state, health string, quiet bool) {
		t.Helper()
		s.set(invented())
		s.set(map[string]string{"~/Drive": healthyDrive})
		status := fmt.Sprintf(`{"State": %q, "Health": %q}`, state, health)
		for path, answer := range places[place] {
			s.set(map[string]string{path: strings.Replace(answer, "STATUS", status, 1)})
		}
		r, _ := s.poll(kindtest.Open(t, redfish.Kind(), device))
		if got := alarms(r); (got == "") != quiet || strings.Contains(status, "Odd") && !strings.Contains(got, "Odd") {
			t.Errorf("%s with %s raises %q", place, status, got)
		}
	}
	for place := range places {
		for health, quiet := range map[string]bool{"OK": true, "Warning": false, "Critical": false, "Odd": false} {
			check(place, "Enabled", health, quiet)
		}
		check(place, "Odd", "OK", false)
	}
	for _, state := range strings.Fields("Enabled Disabled StandbyOffline StandbySpare InTest Starting Absent Deferring Updating Qualified") {
		check("supply", state, "OK", true)
	}
	for _, state := range strings.Fields("UnavailableOffline Quiesced Degraded") {
		check("supply", state, "OK", false)
	}
	check("supply", "Absent", "Warning", true)
	check("supply", "Absent", "Critical", false)

	s.set(map[string]string{"~/Power": `{"PowerSupplies": [{"Status": {"State": "UnavailableOffline"}}]}`})
	for power, quiet := range map[string]bool{"Off": true, "On": false} {
		s.set(map[string]string{"~/Systems/1": `{"PowerState": "` + power + `"}`})
		if r, _ := s.poll(kindtest.Open(t, redfish.Kind(), device)); (alarms(r) == "") != quiet {
			t.Errorf("a part that is offline in a server that is %s raises %q", power, alarms(r))
		}
	}
	s.set(invented())
	for power := range strings.FieldsSeq("On Off PoweringOn PoweringOff Paused Odd") {
		s.set(map[string]string{"~/Systems/1": `{"PowerState": "` + power + `"}`})
		if r, _ := s.poll(kindtest.Open(t, redfish.Kind(), device)); (alarms(r) == "") != (power != "Odd") {
			t.Errorf("the power state %s raises %q", power, alarms(r))
		}
	}
}

func TestPullingAPartEndsNoAlertWhileTheWholeIsDegraded(t *testing.T) {
	t.Parallel()
	storage := func(drives, volume string) map[string]string {
		return map[string]string{
			"~/Storage": `{"Members": [{"Id": "1", "Drives": [` + drives + `], "Volumes": >~/V}]}`,
			"~/V":       `{"Members": [{"Id": "1", "Name": "Mirror", "Status": {"Health": "` + volume + `"}}]}`,
		}
	}
	power := func(second, redundancy string) map[string]string {
		return map[string]string{"~/Power": `{"PowerSupplies": [{"Name": "PSU", "Status": {"Health": "OK"}}, {"Name": "PSU 2", "Status": ` + second + `}],
			"Redundancy": [{"Status": {"Health": "` + redundancy + `"}}]}`}
	}
	s := newStandIn(t, nil)
	p := s.prober()
	for i, step := range []struct {
		answers map[string]string
		want    string
	}{
		{storage(">~/Drive", "Warning"), "array_degraded Mirror=1, disk_failing Bay 1=1"},
		{storage("", "Warning"), "array_degraded Mirror=1, disk_failing Bay 1=1"},
		{storage("", "OK"), ""},
		{power(`{"Health": "Critical"}`, "Warning"), "component_failing PSU 2=2, component_failing Power redundancy=1"},
		{power(`{"State": "Absent"}`, "Warning"), "component_failing PSU 2=2, component_failing Power redundancy=1"},
		{power(`{"State": "Absent"}`, "OK"), ""},
	} {
		s.set(step.answers)
		if r, _ := s.poll(p); alarms(r) != step.want {
			t.Errorf("step %d: got %s, want %s", i, alarms(r), step.want)
		}
	}
}
