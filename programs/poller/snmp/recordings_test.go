package snmp

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
	"warren/programs/poller/snmp/client"
	"warren/programs/poller/snmp/snmptest"
)

// recorded are the right values, as the notes beside the recordings give them.
type recorded struct {
	class, model, serial, firmware string
	values                         map[string]float64
	// counts are of the series of a metric.
	counts map[string]int
	// sockets is how many ports are physical, and how many of those are up.
	sockets [2]int
	more    func(*testing.T, *fleetv1.Inventory)
}

var recordings = map[string]recorded{
	"brother-hl-l2340dw-vendor": {
		class: "printer", model: "HL-L2340DW series", serial: "serial_number", firmware: "1.17",
		values: map[string]float64{"pages_printed": 1279, "supply_remaining_ratio Black Toner": 0.75, "supply_remaining_ratio Drum Unit": 0.92},
	},
	"nas-qnap": {
		class:  "storage",
		values: map[string]float64{"disk_failing Disk 7": 0, "disk_failing Disk 12": 0, "sensor_celsius Disk 7": 24, "fan_rpm Fan 1": 6286},
		counts: map[string]int{"disk_failing": 6, "sensor_celsius": 6},
	},
	"nas-synology-failing": {
		class:  "storage",
		values: map[string]float64{"disk_failing Disk 1": 0, "disk_failing Disk 2": 1, "component_failing System": 0, "array_degraded Volume 1": 0},
	},
	"nas-wd": {
		class: "storage", firmware: "5.26.300",
		values: map[string]float64{
			"sensor_celsius System": 34, "sensor_celsius Disk 1": 37, "sensor_celsius Disk 2": 36, "sensor_celsius Disk 3": 36, "sensor_celsius Disk 4": 40,
			"disk_size_bytes /mnt/HD/HD_a2": 1936006591 * 4096, "disk_used_ratio /mnt/HD/HD_a2": 0.722,
			"memory_used_ratio": (1155808.0 - 112672 - 467584) / 2084096, "cpu_used_ratio": 0.04, "load5": 0.14,
		},
		counts: map[string]int{"disk_failing": 0},
		more: func(t *testing.T, i *fleetv1.Inventory) {
			if len(i.GetDisks()) != 4 || i.GetDisks()[0].GetSerial() != "WD-WCC4E6KA8V1T" || !strings.Contains(i.GetEquipment().String(), "raid10") {
				t.Errorf("disks %v, equipment %v", i.GetDisks(), i.GetEquipment().GetComponents())
			}
			if slices.ContainsFunc(i.GetFilesystems(), func(f *fleetv1.Filesystem) bool { return f.GetMount() == "/dev" || f.GetMount() == "/tmp" }) {
				t.Errorf("file systems in memory: %v", i.GetFilesystems())
			}
		},
	},
	"printer-brother-hl-l8260cdw": {
		class: "printer", model: "Brother HL-L8260CDW series", serial: "U64641E7J134163",
		values: map[string]float64{"pages_printed": 42976, "supply_remaining_ratio Belt Unit": 0.565, "supply_remaining_ratio Drum Unit": 0.753, "supply_low Black Toner Cartridge": 0},
		counts: map[string]int{"supply_remaining_ratio": 2, "supply_low": 7, "printer_fault": 0},
	},
	"printer-epson-cw-c6500": {
		class: "printer", model: "EPSON CW-C6500Au", serial: "X7F4008528",
		values: map[string]float64{
			"pages_printed": 7389, "printer_fault low toner": 1, "supply_remaining_ratio Maintenance Box SJMB6000/6500": 0.5,
			"supply_remaining_ratio Black Ink Cartridge SJIC35P-BK": 0.86, "supply_low Black Ink Cartridge SJIC35P-BK": 0,
			"supply_remaining_ratio Cyan Ink Cartridge SJIC35P-C": 0.01, "supply_low Cyan Ink Cartridge SJIC35P-C": 1,
		},
		counts: map[string]int{"supply_remaining_ratio": 5, "supply_low": 5, "printer_fault": 1},
	},
	"printer-kyocera-p2040dw": {
		class: "printer", model: "ECOSYS P2040dw", serial: "VD21457943",
		values: map[string]float64{"pages_printed": 7432, "supply_remaining_ratio TK-1162": 0.98},
		counts: map[string]int{"supply_remaining_ratio": 1, "printer_fault": 0},
	},
	"switch-brocade-icx6430": {
		class: "switch", model: "ICX6430-24", serial: "BZN3215N09A", firmware: "08.0.30tT311", sockets: [2]int{29, 1},
		values: map[string]float64{"interface_up ethernet1/1/1": 1, "component_failing Power supply 1": 0},
	},
	"switch-cisco-c3750": {
		class: "switch", model: "WS-C3750G-12S-S", serial: "FDO1622Y10H", firmware: "12.2(50)SE5", sockets: [2]int{12, 6},
		values: map[string]float64{"component_failing Fan 1004": 0, "interface_speed_bytes_per_second Gi1/0/1": 125e6},
		counts: map[string]int{"interface_up": 19},
	},
	"switch-hp-procurve": {
		class: "switch", model: "ProCurve 516733-B21 6120XG Blade Switch", serial: "3C421900TX", firmware: "Z.14.31", sockets: [2]int{25, 15},
		values: map[string]float64{"interface_uplink 17": 1, "interface_speed_bytes_per_second 1": 1250e6},
		counts: map[string]int{"interface_up": 42, "interface_uplink": 1},
		more: func(t *testing.T, i *fleetv1.Inventory) {
			want := []string{
				"15 e8:39:35:1a:3c:65  e8:39:35:1a:3c:65 ", "16 e8:39:35:1a:ca:91  e8:39:35:1a:ca:91 ",
				"17 8c:60:4f:19:16:3a NWPU-CA-5548-01 Eth1/19 10.40.1.19", "17 NWPU-CA-5548-01(SSI183706KP)  Ethernet1/19 222.24.192.252",
				"8 e8:39:35:1a:ca:99  e8:39:35:1a:ca:99 ",
			}
			if diff := cmp.Diff(want, neighbours(i)); diff != "" || i.GetEquipment().GetChassisId() != "ac:16:2d:92:7d:21" {
				t.Errorf("chassis %s, neighbours: %s", i.GetEquipment().GetChassisId(), diff)
			}
		},
	},
	"ups-apc-battery-low": {
		class:  "ups",
		values: map[string]float64{"on_battery": 0, "battery_low": 1, "battery_ratio": 0.75, "battery_remaining_seconds": 39925, "battery_bad": 1},
	},
	"ups-apc-galaxy": {
		class: "ups", model: "Galaxy VS 40kW", serial: "Anonymized 221", firmware: "Anonymized 175",
		values: map[string]float64{"on_battery": 0, "battery_low": 0, "battery_ratio": 1, "battery_remaining_seconds": 6108, "battery_bad": 0, "power_watts": 6632},
	},
	"ups-eaton-93e": {
		class: "ups", model: "EATON 93E 80", firmware: "INV: 2.08.0011",
		values: map[string]float64{
			"on_battery": 0, "battery_low": 0, "battery_bad": 0, "battery_ratio": 1, "battery_remaining_seconds": 1092 * 60, "power_watts": 11400,
			"output_load_ratio 1": 0.21, "output_load_ratio 2": 0.16, "output_load_ratio 3": 0.12,
		},
	},
}

func TestRecordingsGiveTheirRightValues(t *testing.T) {
	if os.Getenv("WARREN_DEVICE_DATA") == "" {
		t.Skip("WARREN_DEVICE_DATA names no folder of recordings")
	}
	t.Parallel()
	texts := map[string]string{}
	for name := range recordings {
		texts[name] = readRecording(t, filepath.Join(os.Getenv("WARREN_DEVICE_DATA"), "snmp", name))
	}
	address := snmptest.Snmpsim(t, texts)
	for name, want := range recordings {
		t.Run(name, func(t *testing.T) {
			device := kindtest.Device{Target: address, Secret: name}
			r := mustPoll(t, kindtest.Open(t, Kind(), device))
			t.Log(strings.Join(r.Findings, "\n"))
			hardware := r.Inventory.GetHardware()
			got := []string{r.Inventory.GetClass(), hardware.GetModel(), hardware.GetSerial(), hardware.GetFirmware()}
			if diff := cmp.Diff([]string{want.class, want.model, want.serial, want.firmware}, got); diff != "" {
				t.Error(diff)
			}
			expect(t, r, want.values)
			for metric, n := range want.counts {
				if got := count(r, metric); got != n {
					t.Errorf("%d series of %s, want %d", got, metric, n)
				}
			}
			var sockets [2]int
			for _, port := range r.Inventory.GetEquipment().GetPorts() {
				if port.GetPhysical() && want.class == "switch" {
					sockets[0]++
					if port.GetState() == "up" {
						sockets[1]++
					}
				}
			}
			if sockets != want.sockets {
				t.Errorf("sockets and those up: %v, want %v", sockets, want.sockets)
			}
			if want.more != nil {
				want.more(t, r.Inventory)
			}
			id, err := Identify(t.Context(), device.Source(t, Kind()), address)
			if want := (Identity{r.Inventory.GetHostname(), hardware.GetVendor(), want.model, want.class}); id != want || err != nil {
				t.Errorf("identified as %+v (%v), want %+v", id, err, want)
			}
		})
	}
}

// readRecording also converts Brother's JSON, in which a list holds bytes in hexadecimal.
func readRecording(t *testing.T, path string) string {
	if text, err := os.ReadFile(path + ".snmprec"); err == nil {
		return string(text)
	}
	var values map[string]any
	if text, err := os.ReadFile(path + ".json"); err != nil || json.Unmarshal(text, &values) != nil {
		t.Fatalf("read %s: %v", path, err)
	}
	var out strings.Builder
	for _, oid := range slices.SortedFunc(maps.Keys(values), client.Compare) {
		value := hex.EncodeToString(fmt.Append(nil, values[oid]))
		if records, ok := values[oid].([]any); ok {
			value = fmt.Sprint(records...)
		}
		fmt.Fprintf(&out, "%s|4x|%s\n", oid, value)
	}
	return out.String()
}

// mustPoll fails unless the device is online and all of it is read.
func mustPoll(t testing.TB, p kind.Prober) *kind.Reading {
	t.Helper()
	r, err := pollWithin(t, p, 5*time.Minute)
	if err != nil || len(r.Inventory.GetUnread()) > 0 {
		t.Fatalf("poll: %v; unread: %v", err, r.Inventory.GetUnread())
	}
	return r
}

// none is the value of a series that has to be absent.
var none = math.NaN()

// expect compares series, named without "warren_", to three decimals.
func expect(t *testing.T, r *kind.Reading, want map[string]float64) {
	t.Helper()
	values := kindtest.Values(r)
	if len(values) != len(r.Series) {
		t.Errorf("%d series, of which %d differ", len(r.Series), len(values))
	}
	for name, value := range want {
		if got, ok := values["warren_"+name]; ok == math.IsNaN(value) || ok && math.Abs(got-value) > 0.0006 {
			t.Errorf("%s is %v (present: %t), want %v", name, got, ok, value)
		}
	}
}

func count(r *kind.Reading, metric string) (n int) {
	for _, s := range r.Series {
		if s.GetName() == "warren_"+metric {
			n++
		}
	}
	return n
}

func neighbours(i *fleetv1.Inventory) (out []string) {
	for _, n := range i.GetEquipment().GetNeighbours() {
		out = append(out, strings.Join([]string{n.GetPort(), n.GetChassisId(), n.GetName(), n.GetRemotePort(), n.GetAddress()}, " "))
	}
	return out
}
