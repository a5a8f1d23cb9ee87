package dialect

import (
	"fmt"
	"strings"
	"testing"

	"warren/programs/poller/mqtt/sensor"
)

const tasmotaConfig, tasmotaPlug = "tasmota/discovery/AABBCCDDEEFF/config", "tasmota:aabbccddeeff"

// tasmotaDescription is written after Tasmota's source, and is no recording.
func tasmotaDescription(version, fullTopic string) string {
	return fmt.Sprintf(`{"ip":"192.0.2.7","dn":"Kettle","hn":"plug-3839","mac":"AABBCCDDEEFF","md":"Sonoff Pow R2","ofln":"Offline","onln":"Online",
		"state":["OFF","ON","TOGGLE","HOLD"],"sw":%q,"t":"plug","ft":%q,"tp":["cmnd","stat","tele"],"rl":[1,0,0,0],"lt_st":0,"dslp":0,"ver":1}`, version, fullTopic)
}

func TestTasmotaValuesAndWill(t *testing.T) {
	s := newStand(t)
	s.live("tele/plug/STATE", `{"POWER":"ON"}`)
	same(t, "reasons to ignore", len(s.Ignored), 1)
	s.retained("tele/plug/LWT", "Offline")
	s.retained(tasmotaConfig, tasmotaDescription("13.1.0", "%prefix%/%topic%/"))
	same(t, "about", s.about(tasmotaPlug), "Kettle||Sonoff Pow R2|13.1.0")
	same(t, "after a will that came first", s.state(tasmotaPlug), offline)
	s.retained("tele/plug/LWT", "Online")
	same(t, "after a retained Online", s.state(tasmotaPlug), unknown)
	s.live("tele/plug/SENSOR", `{"Time":"2026-01-01T10:00:00","AM2301":{"Temperature":21.5,"Humidity":null},"ENERGY":{"Power":[3,4]},"Switch1":"ON","TempUnit":"C"}`)
	s.live("tele/plug/STATE", `{"UptimeSec":60,"Heap":25,"POWER":"OFF","Wifi":{"SSId":"x","Signal":-60}}`)
	same(t, "values", s.values(tasmotaPlug), map[string]float64{
		"am2301_temperature": 21.5, "energy_power_0": 3, "energy_power_1": 4, "switch1": 1, "uptimesec": 60, "power": 0, "wifi_signal": -60,
	})
	s.live("tele/plug/LWT", "Offline")
	same(t, "after its will", s.state(tasmotaPlug), offline)
	s.live(tasmotaConfig, "")
	same(t, "keys", len(s.devices.Keys()), 0)
}

func TestTasmotaCommands(t *testing.T) {
	s := newStand(t)
	s.retained(tasmotaConfig, tasmotaDescription("13.1.0", "home/%id%/%topic%/%prefix%"))
	const home = "home/AABBCCDDEEFF/plug/"
	same(t, "settings", s.set(tasmotaPlug, "TelePeriod=60", "power=true"), home+"cmnd/TelePeriod 60\n"+home+"cmnd/POWER ON")
	contains(t, s.set(tasmotaPlug, "reset=1"), "it has ledstate, power, poweronstate, teleperiod")
	s.live(home+"stat/RESULT", `{"TelePeriod":60}`)
	plug := s.Get(tasmotaPlug)
	same(t, "whether it agrees", plug.SettingEquals("teleperiod", "60.0"), true)
	same(t, "update", s.update(tasmotaPlug, "14.1.0", "http://ota.example/t.bin"), home+"cmnd/OtaUrl http://ota.example/t.bin\n"+home+"cmnd/Upgrade 1")

	restart := func(version string) {
		s.live(home+"tele/LWT", "Offline")
		s.live(home+"tele/LWT", "Online")
		s.live(home+"tele/INFO1", `{"Info1":{"Version":"`+version+`"}}`)
	}
	plug.Update = &sensor.Update{AwaitsConfirmation: true}
	restart("13.1.0(tasmota)")
	same(t, "after a will without a confirmation", plug.Update.Outcome, sensor.Missed)
	plug.Update = &sensor.Update{AwaitsConfirmation: true}
	s.live(home+"stat/RESULT", `{"Upgrade":"Version 13.1.0 from http://ota.example/t.bin"}`)
	restart("14.1.0(minimal)")
	same(t, "in the middle of the update", []any{plug.Update.Outcome, plug.RunsVersion("14.1.0")}, []any{sensor.Accepted, false})
	restart("14.1.0(tasmota)")
	s.connect()
	s.retained(tasmotaConfig, tasmotaDescription("13.1.0", "home/%id%/%topic%/%prefix%"))
	same(t, "at its end", plug.RunsVersion("14.1.0"), true)
	s.live(home+"stat/UPGRADE", `{"Upgrade":"Failed HTTP error: connection failed"}`)
	same(t, "after a failure", plug.Update.Outcome, sensor.Failed)
}

func TestTasmotaProbeThatFailsLosesOnlyItsOwnValue(t *testing.T) {
	s := newStand(t)
	s.retained(tasmotaConfig, tasmotaDescription("13.1.0", "%prefix%/%topic%/"))
	s.live("tele/plug/SENSOR", `{"DHT11":{"Temperature":20},"ENERGY":{"Power":3}}`)
	s.live("tele/plug/SENSOR", `{"DHT11":{"Temperature": nan},"ENERGY":{"Power":4}}`)
	same(t, "values", s.values(tasmotaPlug), map[string]float64{"energy_power": 4})
}

func TestTasmotaDevicesWithOneTopicAreNotMixedUp(t *testing.T) {
	s := newStand(t)
	const twinConfig, twin = "tasmota/discovery/AABBCC000001/config", "tasmota:aabbcc000001"
	description := tasmotaDescription("13.1.0", "%prefix%/%topic%/")
	s.retained(tasmotaConfig, description)
	s.retained(twinConfig, strings.ReplaceAll(description, "DDEEFF", "000001"))
	s.live("tele/plug/SENSOR", `{"ENERGY":{"Power":3}}`)
	for _, key := range []string{tasmotaPlug, twin} {
		same(t, "state", s.state(key), unknown)
		contains(t, s.set(key, "power=true"), "Topic of its own")
		contains(t, s.update(key, "14.1.0", ""), "Topic of its own")
	}
	same(t, "reasons to ignore", len(s.Ignored), 1)
	s.live(twinConfig, "")
	s.live("tele/plug/SENSOR", `{"ENERGY":{"Power":4}}`)
	same(t, "values of the one that is left", s.values(tasmotaPlug), map[string]float64{"energy_power": 4})
	same(t, "its command", s.set(tasmotaPlug, "power=true"), "cmnd/plug/POWER ON")
}
