package snmp

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gosnmp/gosnmp"

	"warren/programs/poller/kind/kindtest"
	"warren/programs/poller/snmp/snmptest"
)

// The tests of this file give the fake agent the quirks that users of other monitors have met.

// answeringFrom relays requests to an agent, and sends its replies from another address.
func answeringFrom(t *testing.T, other, agent string) string {
	in, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	out, err := net.ListenPacket("udp4", other+":0")
	if err != nil {
		t.Fatal(err)
	}
	behind, err := net.Dial("udp4", agent)
	if err != nil {
		t.Fatal(err)
	}
	var relaying sync.WaitGroup
	relaying.Go(func() {
		buffer := make([]byte, 64<<10)
		for n, from, err := in.ReadFrom(buffer); err == nil; n, from, err = in.ReadFrom(buffer) {
			_, _ = behind.Write(buffer[:n]) // what is lost makes the poll fail
			n, _ = behind.Read(buffer)
			_, _ = out.WriteTo(buffer[:n], from)
		}
	})
	t.Cleanup(func() {
		in.Close()
		out.Close()
		behind.Close()
		relaying.Wait()
	})
	return in.LocalAddr().String()
}

func TestAnAgentMayAnswerFromAnotherAddressIfTheSourceSaysSo(t *testing.T) {
	t.Parallel()
	d := kindtest.Device{Target: answeringFrom(t, "127.0.0.2", snmptest.NewFake(t, "1.3.6.1.2.1.1.5.0|4|router").Address)}
	if _, err := pollWithin(t, kindtest.Open(t, Kind(), d), 300*time.Millisecond); err == nil || !strings.HasPrefix(err.Error(), "timeout") {
		t.Errorf("without the option: %v", err)
	}
	d.Options = options("multihomed", "true")
	if r := mustPoll(t, kindtest.Open(t, Kind(), d)); r.Inventory.GetHostname() != "router" {
		t.Errorf("found %v", r.Findings)
	}
	kindtest.Run(t, Kind(), d)
}

func TestAnAgentThatMishandlesGetBulkLosesNothing(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*gosnmp.SnmpPacket) bool{
		"ignored": func(*gosnmp.SnmpPacket) bool { return false },
		"refused": func(reply *gosnmp.SnmpPacket) bool { reply.Error = gosnmp.GenErr; return true },
		"empty":   func(reply *gosnmp.SnmpPacket) bool { reply.Variables = nil; return true },
		"cut within a row": func(reply *gosnmp.SnmpPacket) bool {
			reply.Variables = reply.Variables[:min(len(reply.Variables), 5)]
			return true
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t, kindtest.Device{}, upFor(9), ports(8), toner, volume(1, "2", "RAM", 1024, 100, 50), sensor(30, "Inlet", 8, 9, 1, 235, 1), neighbour(1, "core", "20"))
			b.Break(func(request, reply *gosnmp.SnmpPacket) bool {
				return request.PDUType != gosnmp.GetBulkRequest || fault(reply)
			})
			for poll := range 2 {
				r, err := pollWithin(t, b, 20*time.Second)
				if err != nil || len(unread(r)) > 0 || count(r, "interface_up") != 8 || count(r, "supply_remaining_ratio") != 1 {
					t.Fatal(poll, err, r.Findings)
				}
			}
		})
	}
}

func TestQuirksRaiseNoFalseAlertAndHideNoTrueOne(t *testing.T) {
	const (
		onBattery    = "m.33.1.2.1.0|2|2\nm.33.1.4.1.0|2|5\nm.33.1.4.4.1.2.1|2|230\nm.33.1.6.2.1.2.1|6|1.3.6.1.2.1.33.1.6.3.2\n"
		apcOnBattery = "e.318.1.1.1.4.1.1.0|2|3\ne.318.1.1.1.4.2.1.0|66|230\n"
	)
	ricoh := func(index int, name string, level int) string {
		return fmt.Sprintf("e.367.3.2.1.2.24.1.1.2.%[1]d|4|%[2]s\ne.367.3.2.1.2.24.1.1.5.%[1]d|2|%[3]d", index, name, level)
	}
	for name, d := range map[string]struct {
		class     string
		recording []string
		values    map[string]float64
	}{
		"a self-test":                     {"ups", []string{onBattery, "m.33.1.7.3.0|2|5\nm.33.1.3.3.1.3.1|2|228"}, map[string]float64{"on_battery": 0}},
		"a blackout during a test":        {"ups", []string{onBattery, "m.33.1.7.3.0|2|5\nm.33.1.3.3.1.3.1|2|0"}, map[string]float64{"on_battery": 1}},
		"a test, and no input voltage":    {"ups", []string{onBattery, "m.33.1.7.3.0|2|5"}, map[string]float64{"on_battery": 1}},
		"bad mains after a test":          {"ups", []string{onBattery, "m.33.1.7.3.0|2|1\nm.33.1.3.3.1.3.1|2|228"}, map[string]float64{"on_battery": 1}},
		"APC's self-test":                 {"ups", []string{apcOnBattery, "e.318.1.1.1.7.2.3.0|2|4\ne.318.1.1.1.3.2.1.0|66|231"}, map[string]float64{"on_battery": 0}},
		"APC's brownout during a test":    {"ups", []string{apcOnBattery, "e.318.1.1.1.7.2.3.0|2|4\ne.318.1.1.1.3.2.1.0|66|150"}, map[string]float64{"on_battery": 1}},
		"a failed self-test":              {"ups", []string{"m.33.1.2.1.0|2|2\nm.33.1.7.3.0|2|3"}, map[string]float64{"component_failing Self-test": 2}},
		"APC's failed self-test":          {"ups", []string{"e.318.1.1.1.4.1.1.0|2|2\ne.318.1.1.1.7.2.3.0|2|2"}, map[string]float64{"component_failing Self-test": 2}},
		"RouterOS without a UPS":          {"router", []string{"m.1.2.0|6|1.3.6.1.4.1.14988.1\nm.33.1.3.2.0|2|1\nm.33.1.4.3.0|2|1"}, nil},
		"an empty slot for a transceiver": {"other", []string{sensor(1, "SFP 2 Temperature Sensor", 8, 9, 0, 0, 3)}, map[string]float64{"device_problem SFP 2 Temperature Sensor: the sensor is broken": none}},
		"Arista's caches": {
			"other",
			[]string{volume(1, "2", "RAM", 1024, 1000, 970), volume(2, "2", "RAM (Buffers)", 1024, 1000, 70), volume(3, "2", "RAM (Cache)", 1024, 1000, 400)},
			map[string]float64{"memory_used_ratio": 0.5},
		},
		"mounts that are always full": {
			"other",
			[]string{volume(1, "4", "/rom", 1024, 45, 45), volume(2, "4", "/dev", 512, 2, 2), volume(3, "4", "/snap/core/1", 1024, 9, 9), volume(4, "4", "/overlay", 1024, 512, 256)},
			map[string]float64{"disk_used_ratio /rom": none, "disk_used_ratio /dev": none, "disk_used_ratio /snap/core/1": none, "disk_used_ratio /overlay": 0.5},
		},
		"Ricoh's own levels": {
			"printer",
			[]string{
				"m.1.2.0|6|1.3.6.1.4.1.367.1.1", supply("1.1", "Black Toner", 3, -2, -3), supply("1.2", "Waste Toner", 4, -2, -3),
				supply("1.3", "Cyan Toner", 3, -2, -3), supply("1.4", "Magenta Toner", 3, -2, -3), supply("1.5", "Yellow Toner", 3, 100, 65),
				ricoh(1, "Black Toner", 90), ricoh(2, "Cyan Toner", -100), ricoh(3, "Magenta Toner", -3), ricoh(4, "Yellow Toner", 60), ricoh(5, "", 0),
			},
			map[string]float64{
				"supply_remaining_ratio Black Toner": 0.9, "supply_remaining_ratio Cyan Toner": none, "supply_low Cyan Toner": 1,
				"supply_remaining_ratio Magenta Toner": none, "supply_low Magenta Toner": 0, "supply_remaining_ratio Yellow Toner": 0.65, "supply_low Waste Toner": 0,
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newBench(t, kindtest.Device{}, d.recording...).poll(t)
			expect(t, r, d.values)
			if r.Inventory.GetClass() != d.class || len(unread(r)) > 0 {
				t.Errorf("want a %s, found %v", d.class, r.Findings)
			}
		})
	}
}
