package snmp

import (
	"strings"
	"testing"

	"warren/programs/poller/kind/kindtest"
)

func TestWhatSmallFirmsOwnIsKnown(t *testing.T) {
	const (
		bridge = "m.17.1.4.1.2.1|2|1"
		host   = "m.25.1.1.0|67|500\nm.25.3.3.1.2.1|2|7"
	)
	system := func(objectID, description string) string {
		return "m.1.2.0|6|1.3.6.1.4.1." + objectID + "\nm.1.1.0|4|" + description
	}
	for _, c := range []struct {
		recording []string
		// is has the class, vendor, model, serial number and firmware.
		is     string
		values map[string]float64
	}{
		{
			[]string{
				system("14988.1", "RouterOS RB750Gr3"), host, bridge, "e.14988.1.1.4.4.0|4|7.16\ne.14988.1.1.7.3.0|4|S1\ne.14988.1.1.3.11.0|2|440",
				"e.14988.1.1.3.100.1.2.13|4|voltage\ne.14988.1.1.3.100.1.3.13|2|243\ne.14988.1.1.3.100.1.4.13|2|3",
				"e.14988.1.1.3.100.1.2.14|4|temperature\ne.14988.1.1.3.100.1.3.14|2|38\ne.14988.1.1.3.100.1.4.14|2|1",
			},
			"router|MikroTik|RB750Gr3|S1|7.16",
			map[string]float64{"sensor_celsius temperature": 38, "sensor_celsius cpu-temperature": 44, "sensor_celsius voltage": none, "sensor_value voltage (V)": 24.3, "cpu_used_ratio": 0.07},
		},
		{[]string{system("14988.1", "router"), host}, "router|MikroTik|||", nil},
		{[]string{system("14988.1", "RouterOS CRS326-24G-2S+"), host}, "switch|MikroTik|CRS326-24G-2S+||", nil},
		{[]string{system("14988.2", "CSS106-1G-4P-1S SwOS v2.11")}, "switch|MikroTik|CSS106-1G-4P-1S||", nil},
		{[]string{system("14988.1", "RouterOS RBcAPGi-5acD2nD"), bridge}, "access point|MikroTik|RBcAPGi-5acD2nD||", nil},
		{
			[]string{
				system("12356.101.1.644", ""), ports(10), "e.12356.100.1.1.1.0|4|FGT60F1\ne.12356.101.4.1.1.0|4|v7.2.6,build1575,230926 (GA.F)",
				"e.12356.101.4.1.3.0|66|42\ne.12356.101.4.1.4.0|66|33\ne.12356.101.4.1.5.0|66|2048",
				"e.12356.101.4.3.2.1.2.1|4|CPU Temperature\ne.12356.101.4.3.2.1.3.1|4|51.5\ne.12356.101.4.3.2.1.2.2|4|+5V\ne.12356.101.4.3.2.1.3.2|4|5.08",
			},
			"firewall|Fortinet||FGT60F1|v7.2.6,build1575,230926 (GA.F)",
			map[string]float64{"cpu_used_ratio": 0.42, "memory_used_ratio": 0.33, "memory_total_bytes": 2 << 20, "sensor_celsius CPU Temperature": 51.5, "sensor_celsius +5V": none},
		},
		{[]string{system("12356.106.1.1", "FortiSwitch"), ports(10)}, "switch|Fortinet|FortiSwitch||", nil},
		{[]string{system("25461.2.3.54", "PA-400 series firewall"), ports(10)}, "firewall|Palo Alto Networks|||", nil},
		{[]string{sample(t, "pfsense-disk-full")}, "firewall|Netgate|pfSense||2.7.2-RELEASE", nil},
		{[]string{system("12325.1.1.2.1.1", "FreeBSD 14.1-RELEASE"), host}, "server||||", nil},
		{[]string{system("8072.3.2.10", "U6-Lite 6.6.77.15402"), host, bridge}, "access point|Ubiquiti|U6-Lite||6.6.77.15402", nil},
		{[]string{system("10002.1", "Linux 3.3.8"), "e.41112.1.6.3.3.0|4|UAP-LR\ne.41112.1.6.3.6.0|4|3.7"}, "access point|Ubiquiti|UAP-LR||3.7", nil},
		{[]string{system("890.1.15", "USG110")}, "other|Zyxel|||", nil},
		{[]string{system("4413", "USW-24P-250, 3.7.17.5220, Linux 3.6.5")}, "switch|Ubiquiti|USW-24P-250||3.7.17.5220", nil},
		{[]string{system("8072.3.2.10", "Ubiquiti UniFi UDM-Pro 4.0.6 Linux 4.19.152 al324"), host}, "router|Ubiquiti|UDM-Pro||4.0.6", nil},
		{
			[]string{system("318.1.3.4.6", "APC Web/SNMP Management Card"), apcPDU, "e.318.1.1.12.1.6.0|4|S2\ne.318.1.1.12.1.16.0|2|1230\ne.318.1.1.26.6.3.1.5.1|2|65"},
			"pdu|APC|AP8641|S2|",
			map[string]float64{"power_watts": 1230, "sensor_value Phase 1 (A)": 6.5},
		},
	} {
		b := newBench(t, kindtest.Device{}, c.recording...)
		r := b.poll(t)
		h := r.Inventory.GetHardware()
		if is := strings.Join([]string{r.Inventory.GetClass(), h.GetVendor(), h.GetModel(), h.GetSerial(), h.GetFirmware()}, "|"); is != c.is || len(alarms(r)) > 0 {
			t.Errorf("it is %s with the alarms %v, want %s", is, alarms(r), c.is)
		}
		expect(t, r, c.values)
		id, err := Identify(t.Context(), kindtest.Device{Target: b.Address}.Source(t, Kind()), b.Address)
		if err != nil || id.Class != r.Inventory.GetClass() && c.is != "switch|Fortinet|FortiSwitch||" { // a sweep counts no ports
			t.Errorf("%s is identified as %+v (%v)", c.is, id, err)
		}
	}
}

func TestADeviceOfWhichOnlyPortsAreReadSaysSo(t *testing.T) {
	for more, want := range map[string]bool{
		"": true, "m.47.1.1.1.1.11.1|4|SN1\nm.105.1.3.1.1.2.1|66|370\nm.105.1.3.1.1.3.1|2|1": true,
		"e.9.9.13.1.4.1.3.1|2|1": false, toner: false, upsMIB: false, volume(1, "4", "/", 1024, 10, 5): false,
	} {
		r := newBench(t, kindtest.Device{}, upFor(9), ports(2), more).poll(t)
		said := strings.Contains(strings.Join(r.Findings, " "), "health is not monitored")
		if r.Inventory.GetEquipment().GetPortsOnly() != want || said != want {
			t.Errorf("with %q: %v", more, r.Findings)
		}
	}
}
