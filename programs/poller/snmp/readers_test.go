package snmp

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/gosnmp/gosnmp"
	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/source"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
)

// The devices of this file are written by hand from the MIBs, and served by the fake agent.

func supply(index, name string, use, capacity, level int) string {
	return fmt.Sprintf("m.43.11.1.1.5.%[1]s|2|%[3]d\nm.43.11.1.1.6.%[1]s|4|%[2]s\nm.43.11.1.1.8.%[1]s|2|%[4]d\nm.43.11.1.1.9.%[1]s|2|%[5]d", index, name, use, capacity, level)
}

func volume(index int, kind, name string, unit, size, used int) string {
	return fmt.Sprintf("m.25.2.3.1.2.%[1]d|6|1.3.6.1.2.1.25.2.1.%[2]s\nm.25.2.3.1.3.%[1]d|4|%[3]s\nm.25.2.3.1.4.%[1]d|2|%[4]d\nm.25.2.3.1.5.%[1]d|2|%[5]d\nm.25.2.3.1.6.%[1]d|2|%[6]d",
		index, kind, name, unit, size, used)
}

func sensor(index int, name string, kind, scale, precision, value, status int) string {
	return fmt.Sprintf("m.47.1.1.1.1.7.%[1]d|4|%[2]s\nm.99.1.1.1.1.%[1]d|2|%[3]d\nm.99.1.1.1.2.%[1]d|2|%[4]d\nm.99.1.1.1.3.%[1]d|2|%[5]d\nm.99.1.1.1.4.%[1]d|2|%[6]d\nm.99.1.1.1.5.%[1]d|2|%[7]d",
		index, name, kind, scale, precision, value, status)
}

func neighbour(localPort int, name, capabilities string) string {
	return fmt.Sprintf(`lldp.4.1.1.4.77.%[1]d.1|2|4
		lldp.4.1.1.5.77.%[1]d.1|4x|0400000000%02[1]x
		lldp.4.1.1.6.77.%[1]d.1|2|5
		lldp.4.1.1.7.77.%[1]d.1|4|eth0
		lldp.4.1.1.9.77.%[1]d.1|4|%[2]s
		lldp.4.1.1.12.77.%[1]d.1|4x|%[3]s`, localPort, name, capabilities)
}

var devices = map[string]struct {
	recording []string
	// is has the class, vendor, model, serial number and firmware.
	is     string
	values map[string]float64
}{
	"levels that are no percentage": {
		[]string{
			supply("3.1", "Other", 3, 100, -1), supply("3.2", "Unknown", 3, 100, -2), supply("3.3", "Some", 3, -2, -3), supply("3.4", "Beyond", 3, 100, 254),
			supply("3.5", "Empty", 3, -2, 0), supply("3.6", "Waste", 4, 1000, 50), supply("3.7", "Sizeless", 3, 0, 0), supply("3.8", "Percent\x00", 3, -2, 40),
			supply("3.9", "Warned", 9, -2, -3), "m.43.18.1.1.4.3.70|2|11\nm.43.18.1.1.5.3.70|2|9\nm.43.18.1.1.7.3.70|2|1111",
			"m.43.11.1.1.7.3.8|2|19\nm.43.10.2.1.4.3.1|4|120\nm.43.10.2.1.4.3.2|65|20\nm.25.3.5.1.2.3|4x|0c08\nm.43.5.1.1.17.3|4|S1  ",
			"m.25.3.2.1.2.1|6|1.3.6.1.2.1.25.3.1.3\nm.25.3.2.1.3.1|4|CPU\nm.25.3.2.1.2.3|6|1.3.6.1.2.1.25.3.1.5\nm.25.3.2.1.3.3|4|Laser 1",
			volume(1, "2", "RAM", 1024, 100, 100),
		},
		"printer||Laser 1|S1|",
		map[string]float64{
			"supply_remaining_ratio Other": none, "supply_remaining_ratio Unknown": none, "supply_remaining_ratio Some": none,
			"supply_remaining_ratio Beyond": none, "supply_remaining_ratio Empty": none, "supply_remaining_ratio Sizeless": none,
			"supply_remaining_ratio Waste": 0.05, "supply_remaining_ratio Percent": 0.4,
			"supply_low Unknown": none, "supply_low Some": 0, "supply_low Empty": 1, "supply_low Waste": 1, "supply_low Warned": 1, "pages_printed": 120,
			"printer_fault door open": 1, "printer_fault paper jam": 1, "printer_fault output full": 1, "printer_fault no paper": none, "memory_used_ratio": none,
		},
	},
	"the only toner is low": {
		[]string{supply("1.1", "Black", 3, -2, -3), supply("1.2", "Drum", 9, 10, 9), "m.25.3.5.1.2.1|4| "},
		"printer||||",
		map[string]float64{"supply_low Black": 1, "supply_low Drum": 0},
	},
	"one of two toners is low": {
		[]string{supply("1.1", "Black", 3, -2, -3), supply("1.2", "Cyan", 3, -2, -3), "m.25.3.5.1.2.1|4| "},
		"printer||||",
		map[string]float64{"supply_low Toner": 1, "supply_low Black": 0},
	},
	"a UPS on its battery": {
		[]string{`m.33.1.1.1.0|4|Acme
			m.33.1.1.2.0|4|U1
			m.33.1.2.1.0|2|3
			m.33.1.2.3.0|2|-1
			m.33.1.2.4.0|4| 35
			m.33.1.4.1.0|2|5
			m.33.1.4.4.1.4.1|2|100
			m.33.1.4.4.1.4.2|2|-1
			m.33.1.4.4.1.5.1|2|65535
			m.33.1.6.2.1.2.8|6|1.3.6.1.2.1.33.1.6.3.1
			m.33.1.6.2.1.2.9|6|1.3.6.1.2.1.33.1.6.3.16`},
		"ups|Acme|U1||",
		map[string]float64{
			"on_battery": 1, "battery_low": 1, "battery_bad": 1, "battery_ratio": 0.35, "battery_remaining_seconds": none,
			"power_watts": 100, "output_load_ratio 1": none, "component_failing Fan": 2,
		},
	},
	"Windows, with a printer's driver": {
		[]string{
			"m.1.2.0|6|1.3.6.1.4.1.311.1.1.3.1.2\nm.25.1.1.0|67|5000\nm.25.3.5.1.2.1|4x|00\nm.25.3.3.1.2.5|2|10\nm.25.3.3.1.2.6|2|30", ports(9),
			volume(1, "4", `C:\ Label:System  Serial Number 1a`, 4096, -1<<31, 1<<30), volume(2, "7", `D:\`, 2048, 10, 10),
			volume(3, "3", "Virtual Memory", 65536, 200, 10), volume(4, "2", "Physical Memory", 65536, 100, 25),
		},
		"server||||",
		map[string]float64{
			"disk_used_ratio C:": 0.5, "disk_size_bytes C:": 1 << 43, "disk_used_ratio D:": none, "memory_used_ratio": 0.25,
			"cpu_used_ratio": 0.2, "cpu_cores": 2, "uptime_seconds": 5,
		},
	},
	"a NAS with many mounts": {
		[]string{
			volume(1, "2", "Physical memory", 1024, 1000, 990), volume(11, "1", "Available memory", 1024, 600, 0),
			volume(31, "4", "/volume1", 4096, 1e9, 1e8), volume(32, "4", "/volume1/share", 4096, 1e9, 1e8), volume(33, "4", "/run/lock", 4096, 1e9, 0),
			volume(34, "4", "/firmware", 4096, 100, 100), volume(35, "4", "/huge", 4096, 100, 700), "m.25.3.8.1.7.1|2|34\nm.25.3.8.1.5.1|2|2",
			"e.6574.2.1.1.2.0|4|Disk 1\ne.6574.2.1.1.5.0|2|5\ne.6574.3.1.1.2.0|4|Volume 1\ne.6574.3.1.1.3.0|2|11\ne.6574.1.3.0|2|2\ne.6574.1.5.1.0|4|DS1",
			"e.2021.13.16.2.1.2.1|4|Core 0\ne.2021.13.16.2.1.3.1|66|41500\ne.2021.13.16.2.1.2.2|4|Core 0\ne.2021.13.16.2.1.3.2|66|4294839296",
		},
		"storage|Synology|DS1||",
		map[string]float64{
			"memory_used_ratio": 0.4, "disk_used_ratio /volume1": 0.1, "disk_used_ratio /volume1/share": none, "disk_used_ratio /run/lock": none,
			"disk_used_ratio /firmware": none, "disk_used_ratio /huge": none, "mount_unreadable /huge": 1,
			"disk_failing Disk 1": 1, "array_degraded Volume 1": 1, "component_failing Power supply": 2,
			"sensor_celsius Core 0": 41.5, "sensor_celsius Core 0 (2)": none, "temperature_celsius": 41.5,
		},
	},
	"a stack with sensors and PoE": {
		[]string{
			port(101, "Gi1/0/1", 0), port(201, "Gi2/0/1", 0),
			"m.47.1.1.1.1.5.1|2|11\nm.47.1.1.1.1.5.10|2|3\nm.47.1.1.1.1.5.20|2|3\nm.47.1.1.1.1.5.21|2|9\nm.47.1.1.1.1.13.10|4|Provisioned",
			"m.47.1.1.1.1.11.20|4|SN2\nm.47.1.1.1.1.12.20|4|Acme\nm.47.1.1.1.1.13.20|4|X48\x00\x00\nm.47.1.1.1.1.10.21|4|1.2",
			sensor(30, "Inlet", 8, 9, 1, 235, 1), sensor(31, "Inlet", 8, 8, 0, 30000, 1), sensor(32, "Empty", 8, 9, 0, 0, 2),
			sensor(33, "Fan", 10, 9, 0, 4000, 1), sensor(34, "PSU", 4, 8, 0, 12100, 1), sensor(35, "Overflow", 6, 9, 0, 1e9, 1),
			"m.105.1.1.1.6.1.1|2|2\nm.105.1.1.1.6.2.1|2|3\nm.105.1.3.1.1.2.1|66|370\nm.105.1.3.1.1.2.2|66|370\nm.105.1.3.1.1.3.2|2|3",
			"m.105.1.3.1.1.4.1|66|0\nm.105.1.3.1.1.4.2|66|12500\ne.9.9.13.1.5.1.3.7|2|5\ne.9.9.13.1.5.1.3.8|2|6",
		},
		"switch|Acme|X48|SN2|1.2",
		map[string]float64{
			"sensor_celsius Inlet": 23.5, "sensor_celsius Inlet (2)": 30, "sensor_celsius Empty": none, "fan_rpm Fan": 4000, "sensor_value PSU (V)": 12.1,
			"sensor_value Overflow (W)": none, "poe_delivering Gi1/0/1": 0, "poe_delivering Gi2/0/1": 1, "poe_budget_watts": 740, "poe_watts": 12.5,
			"component_failing PoE 2": 2, "component_failing Power supply 7": none, "component_failing Power supply 8": 2,
		},
	},
	"Linux as a switch": {
		[]string{"m.25.1.1.0|67|500\nlldp.3.6.0|4x|20", ports(2), neighbour(1, "core", "20"), neighbour(2, "desk", "01")},
		"switch||||",
		map[string]float64{"interface_uplink p1": 1, "interface_uplink p2": none},
	},
	"a hypervisor": {
		[]string{"m.25.1.1.0|67|500\nlldp.3.6.0|4x|20", ports(2), neighbour(1, "core", "20"), neighbour(2, "core", "20")},
		"server||||", nil,
	},
	"entities without classes": {
		[]string{"m.47.1.1.1.1.11.1|4|\nm.47.1.1.1.1.11.1001|4|SN1\nm.47.1.1.1.1.13.1001|4|X8\nm.47.1.1.1.1.9.1001|4|2.0\nm.47.1.1.1.1.12.1001|4|N/A"},
		"other||X8|SN1|2.0", nil,
	},
	"Eaton's own MIBs": {
		[]string{"e.534.1.1.2.0|4|9PX\ne.534.1.2.1.0|2|65535\ne.534.1.2.4.0|2|90\ne.705.1.5.11.0|2|1\ne.705.1.5.9.0|2|2\ne.705.1.7.3.0|2|2\nm.33.1.2.3.0|2|2000"},
		"ups|Eaton|9PX||",
		map[string]float64{"battery_ratio": 0.9, "battery_bad": 1, "on_battery": 0, "battery_remaining_seconds": 120000},
	},
	"CyberPower's own MIB": {
		[]string{"e.3808.1.1.1.2.1.1.0|2|3\ne.3808.1.1.1.2.2.4.0|67|6000\ne.3808.1.1.1.4.1.1.0|2|3"},
		"ups|CyberPower|||",
		map[string]float64{"battery_low": 1, "battery_bad": 0, "on_battery": 1, "battery_remaining_seconds": 60},
	},
	"no ifXTable": {
		[]string{"m.2.2.1.2.7|4|lan\nm.2.2.1.8.7|4|1\nm.2.2.1.5.7|2|100000000\nm.2.2.1.8.8|2|7"},
		"other||||",
		map[string]float64{"interface_up lan": 1, "interface_speed_bytes_per_second lan": 125e5, "interface_up 8": 0},
	},
	"only ifXTable": {
		[]string{"m.31.1.1.1.1.7|4|lan\nm.31.1.1.1.15.7|66|25000\nm.31.1.1.1.6.7|70|5"},
		"other||||",
		map[string]float64{"interface_up lan": none, "interface_speed_bytes_per_second lan": 25e9 / 8, "interface_received_bytes_per_second lan": 0},
	},
	"nothing at all": {nil, "other||||", map[string]float64{"uptime_seconds": none}},
}

func TestStandardTablesAreReadTolerantly(t *testing.T) {
	for name, d := range devices {
		for _, version := range []map[string]string{nil, options("v1", "true")} {
			t.Run(fmt.Sprint(name, version), func(t *testing.T) {
				b := newBench(t, kindtest.Device{Options: version}, d.recording...)
				first, r := b.poll(t), b.poll(t)
				h := r.Inventory.GetHardware()
				if is := strings.Join([]string{r.Inventory.GetClass(), h.GetVendor(), h.GetModel(), h.GetSerial(), h.GetFirmware()}, "|"); is != d.is {
					t.Errorf("it is %s, want %s", is, d.is)
				}
				expect(t, r, d.values)
				if !proto.Equal(first.Inventory, r.Inventory) {
					t.Errorf("the inventory has changed from %v to %v", first.Inventory, r.Inventory)
				}
			})
		}
	}
}

func TestADeviceReportsAllItsAddresses(t *testing.T) {
	r := newBench(t, kindtest.Device{}, ports(3), `m.4.20.1.2.10.1.0.2|2|1
		m.4.20.1.3.10.1.0.2|64|255.255.255.0
		m.4.20.1.2.10.2.0.2|2|2
		m.4.20.1.2.127.0.0.1|2|3
		m.4.34.1.3.1.4.10.1.0.2|2|1
		m.4.34.1.3.1.4.10.1.0.255|2|1
		m.4.34.1.4.1.4.10.1.0.255|2|3
		m.4.34.1.3.2.16.32.1.13.184.0.0.0.0.0.0.0.0.0.0.0.2|2|1
		m.4.34.1.5.2.16.32.1.13.184.0.0.0.0.0.0.0.0.0.0.0.2|6|1.3.6.1.2.1.4.32.1.5.1.2.16.32.1.13.184.0.0.0.0.0.0.0.0.0.0.0.0.64`).poll(t)
	var got []string
	for _, i := range r.Inventory.GetInterfaces() {
		got = append(got, fmt.Sprintln(i.GetName(), i.GetMac(), i.GetAddresses()))
	}
	if diff := cmp.Diff([]string{"p1 02:00:00:00:00:01 [10.1.0.2/24 2001:db8::2/64]\n", "p2 02:00:00:00:00:02 [10.2.0.2/32]\n"}, got); diff != "" {
		t.Error(diff)
	}
}

func TestUplinksAreFoundAndRememberedWhileDown(t *testing.T) {
	// LLDP numbers port 1 by its name, 2 by the bridge's number, and 3 by its ifIndex.
	device := ports(6) + `
		lldp.3.7.1.3.51|4|p1
		m.17.1.4.1.2.52|2|2
		m.31.1.1.1.18.4|4|UPLINK hall
		m.31.1.1.1.18.6|4|backuplink`
	b := newBench(t, kindtest.Device{Options: options("uplink", "P5")})
	r := b.poll(t, device, neighbour(51, "core", "28"), neighbour(52, "phone", "24"), neighbour(3, "ap", "10"), "lldp.4.2.1.3.77.51.1.1.4.10.1.0.1|2|2")
	want := []string{"p1 04:00:00:00:00:33 core eth0 10.1.0.1", "p2 04:00:00:00:00:34 phone eth0 ", "p3 04:00:00:00:00:03 ap eth0 "}
	if diff := cmp.Diff(want, neighbours(r.Inventory)); diff != "" {
		t.Error(diff)
	}
	expect(t, r, map[string]float64{
		"interface_uplink p1": 1, "interface_uplink p2": none, "interface_uplink p3": 1, "interface_uplink p4": 1, "interface_uplink p5": 1, "interface_uplink p6": none,
	})
	// Port 1 loses its link, 3 gets a computer that is silent, and 4 is disabled.
	b.Load(device, "m.2.2.1.8.1|2|2\nm.2.2.1.8.4|2|2\nm.2.2.1.7.4|2|2")
	for range 20 {
		r = b.poll(t)
	}
	expect(t, r, map[string]float64{"interface_uplink p1": 1, "interface_up p1": 0, "interface_uplink p3": none, "interface_uplink p4": 0})
	if diff := cmp.Diff(want[:1], neighbours(r.Inventory)); diff != "" {
		t.Error(diff)
	}
	expectUnread(t, newBench(t, kindtest.Device{Options: options("uplink", "p7")}, ports(1)), time.Minute, "uplinks", "no such port")
}

func TestLearntAddressesAreKeptForADay(t *testing.T) {
	device := ports(3) + "\nm.17.1.4.1.2.11|2|1\nm.17.1.4.1.2.12|2|2\nm.17.1.4.1.2.13|2|3\nm.31.1.1.1.18.3|4|uplink"
	b := newBench(t, kindtest.Device{})
	after := func(wait time.Duration, want string, learnt ...string) {
		t.Helper()
		clock := b.Prober.(*ticking)
		clock.now = clock.now.Add(wait)
		var got []string
		for _, port := range b.poll(t, append(learnt, device)...).Inventory.GetEquipment().GetPorts() {
			got = append(got, strings.Join(port.GetLearnt(), " "))
		}
		if got := strings.Join(got, "|"); got != want {
			t.Errorf("learnt %s, want %s", got, want)
		}
	}
	const own, other = "m.17.7.1.2.2.1.2.1.2.0.0.0.0.1|2|11", "m.17.7.1.2.2.1.2.1.4.0.0.0.0.3|2|13"
	after(0, "04:00:00:00:00:01|04:00:00:00:00:02|", "m.17.7.1.2.2.1.2.1.4.0.0.0.0.1|2|11", "m.17.7.1.2.2.1.2.20.4.0.0.0.0.2|2|12", own, other)
	after(2*time.Hour, "|04:00:00:00:00:01 04:00:00:00:00:02|", "m.17.4.3.1.2.4.0.0.0.0.1|2|12")
	after(23*time.Hour, "|04:00:00:00:00:01|")
}

func TestUsersProfilesAreChosenAndReplaceBuiltInOnes(t *testing.T) {
	b := newBench(t, kindtest.Device{Profiles: []*agentlessv1.Profile{
		{Name: "cooler", Text: []byte(`
class: sensor
inventory: {vendor: Acme, serial: .1.3.6.1.4.1.99999.1.0}
metrics:
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.99999.2.1.3, name: 1.3.6.1.4.1.99999.2.1.2, scale: 0.1}
  - {name: door, oid: iso.3.6.1.4.1.99999.3.1.2.7, map: {Open: 1, shut: 0}}
  - {metric: acme_runs, oid: 1.3.6.1.4.1.99999.4.0}
components:
  - {kind: fan, oid: 1.3.6.1.4.1.99999.5.1.2, map: {1: ok, 2: failed, 3: absent}}`)},
		{Name: "other-maker", Text: []byte("object-id: 1.3.6.1.4.1.9999\nclass: ups")},
		{Name: "interfaces", Text: []byte("when: 1.3.6.1.4.1.1\nreader: interfaces")},
	}}, upFor(9), ports(1), "m.1.2.0|6|1.3.6.1.4.1.99999")
	if r := b.poll(t); len(r.Inventory.GetEquipment().GetProfiles()) > 0 {
		t.Errorf("chosen: %v", r.Inventory.GetEquipment().GetProfiles())
	}
	r := b.poll(t, upFor(1), ports(1), `m.1.2.0|6|1.3.6.1.4.1.99999
		e.99999.1.0|4|C1
		e.99999.2.1.2.1|4|Inlet
		e.99999.2.1.3.1|2|-45
		e.99999.2.1.3.2|2|210
		e.99999.3.1.2.7|4|OPEN
		e.99999.4.0|65|12
		e.99999.5.1.2.1|2|2
		e.99999.5.1.2.2|2|3`)
	expect(t, r, map[string]float64{
		"sensor_celsius Inlet": -4.5, "sensor_celsius 2": 21, "sensor_value door": 1, "component_failing Fan 1": 2, "component_failing Fan 2": none, "interface_up p1": none,
	})
	if i := r.Inventory; i.GetClass() != "sensor" || i.GetHardware().GetSerial() != "C1" || kindtest.Values(r)["acme_runs"] != 12 {
		t.Errorf("inventory %v, series %v", i, r.Series)
	}
	later := kindtest.Device{Profiles: []*agentlessv1.Profile{{Name: "newer", Text: []byte("unheard-of: 1")}}}
	expect(t, expectUnread(t, newBench(t, later, ports(1)), time.Minute, "newer", "line 1"), map[string]float64{"interface_up p1": 1})
}

func TestBuiltInProfilesPassTheCheck(t *testing.T) {
	for _, p := range BuiltInProfiles() {
		if summary, err := CheckProfile(p.GetText()); err != nil || summary == "" || summary != p.GetSummary() {
			t.Errorf("%s: %q, %v", p.GetName(), summary, err)
		}
	}
}

// FuzzReading serves a recording, and has each edit replace the type and value of some of the
// replies' values, or cut their OIDs short.
func FuzzReading(f *testing.F) {
	for _, d := range devices {
		f.Add(strings.Join(d.recording, "\n"), []byte{})
	}
	f.Add(ports(2)+"\n"+neighbour(1, "core", "28")+"\nm.17.4.3.1.2.4.0.0.0.0.1|2|2\nm.4.20.1.2.10.1.0.2|2|1", []byte{7, 0, 9, 1, 5, 2})
	f.Fuzz(func(t *testing.T, recording string, edits []byte) {
		b, n := newBench(t, kindtest.Device{}, recording), 0
		b.Break(func(_, reply *gosnmp.SnmpPacket) bool {
			for i := range reply.Variables {
				n++
				for edit := range slices.Chunk(edits[:min(len(edits), 16)&^1], 2) {
					switch v := &reply.Variables[i]; {
					case n%(int(edit[0])+2) != 0:
					case edit[1]%4 == 0:
						v.Type, v.Value = gosnmp.OctetString, edits
					case edit[1]%4 == 1:
						v.Type, v.Value = gosnmp.Integer, int(int8(edit[1]))<<(edit[0]%24)
					case edit[1]%4 == 2:
						v.Type, v.Value = gosnmp.Counter64, uint64(edit[1])<<56
					case strings.Count(v.Name, ".") > 4:
						v.Name = v.Name[:strings.LastIndex(v.Name, ".")]
					}
				}
			}
			return true
		})
		for range 2 {
			r, _ := pollWithin(t, b, 2*time.Second)
			if _, err := source.Encode(&agentlessv1.Report{Polls: []*agentlessv1.Poll{{Series: r.Series, Inventory: r.Inventory, Findings: r.Findings}}}); err != nil {
				t.Fatal(err)
			}
			for name, value := range kindtest.Values(r) {
				if value-value != 0 || strings.Contains(name, "\x1b") {
					t.Errorf("%q is %v", name, value)
				}
			}
			for _, finding := range r.Findings {
				if finding != kind.Text(finding) {
					t.Errorf("finding %q", finding)
				}
			}
			expect(t, r, nil)
		}
	})
}
