package dialect

import (
	"fmt"
	"testing"
	"time"

	"warren/programs/poller/mqtt/sensor"
)

const (
	zigbeeSensor = "zigbee:0x01"
	someExposes  = `[{"type":"numeric","property":"temperature","access":1},{"type":"numeric","property":"interval","access":3}]`
)

func zigbeeList(name, build, exposes string) string {
	return fmt.Sprintf(`[{"ieee_address":"0x00","type":"Coordinator"},{"ieee_address":"0x01","friendly_name":%q,"software_build_id":%q,
		"definition":{"vendor":"Acme","model":"T1","exposes":%s}}]`, name, build, exposes)
}

func TestZigbeeRecordedDevices(t *testing.T) {
	s := newStand(t)
	s.retained("zigbee2mqtt/bridge/devices", recording(t, "zigbee2mqtt/bridge-devices.json"))
	const light, climate = "zigbee:0x00178d0009876543", "zigbee:0x00158d0001234567"
	same(t, "the light", s.about(light), "test_light|Philips|8718696449691|")
	same(t, "the sensor", s.about(climate), "test_sensor|Aqara|WSDCGQ12LM|")
	s.live("zigbee2mqtt/test_sensor", `{"temperature":21.5,"battery":9,"linkquality":80}`)
	same(t, "values", s.values(climate), map[string]float64{"temperature": 21.5, "battery": 9, "linkquality": 80, "warren_battery_ratio": 0.09, "warren_battery_low": 1})
	r, _ := s.read(climate)
	same(t, "unit", r.Inventory.GetSensor().GetUnits()["temperature"], "°C")
	same(t, "command", s.set(light, "state=true", "brightness=10"), `zigbee2mqtt/test_light/set {"state":"ON","brightness":10}`)
	contains(t, s.set(light, "brightness=300"), "from 0 to 254")
	contains(t, s.set(climate, "temperature=3"), "it has none")

	s.retained("other/bridge/devices", zigbeeList("plug", "", recording(t, "zigbee2mqtt/tuya-ts011f_plug_1.json")))
	s.live("other/plug", `{"state":"ON","power":12,"child_lock":"UNLOCK","indicator_mode":"off/on"}`)
	same(t, "the plug", s.values(zigbeeSensor), map[string]float64{"state": 1, "power": 12, "child_lock": 0})
	same(t, "command", s.set(zigbeeSensor, "child_lock=on", "power_outage_memory=on"), `other/plug/set {"child_lock":"LOCK","power_outage_memory":"on"}`)
	contains(t, s.set(zigbeeSensor, "power=1"), "it has child_lock, countdown,")
	same(t, "ON is true", s.Get(zigbeeSensor).SettingEquals("state", "true"), true)

	s.live("other/bridge/devices", zigbeeList("door", "", recording(t, "zigbee2mqtt/aqara-mccgq11lm.json")))
	s.live("other/door", `{"contact":true}`)
	same(t, "a closed contact", s.values(zigbeeSensor)["contact"], 1)
}

func TestZigbeeDeviceOutlastsItsNameAndLeavesWithTheList(t *testing.T) {
	s := newStand(t)
	s.retained("zigbee2mqtt/bridge/devices", zigbeeList("old", "1.0", someExposes))
	s.live("zigbee2mqtt/bridge/devices", zigbeeList("hall/north/set-1", "1.0", someExposes))
	s.connect() // to a broker that has lost its retained messages
	s.live("zigbee2mqtt/old", `{"temperature":1}`)
	same(t, "state", s.state(zigbeeSensor), unknown)
	s.live("zigbee2mqtt/hall/north/set-1", `{"temperature":2}`)
	same(t, "keys", s.devices.Keys(), []string{zigbeeSensor})
	same(t, "about", s.about(zigbeeSensor), "hall/north/set-1|Acme|T1|1.0")
	same(t, "values", s.values(zigbeeSensor), map[string]float64{"temperature": 2})
	same(t, "whether its commands are heard", s.follows("zigbee2mqtt/hall/north/set-1/set"), false)
	s.live("zigbee2mqtt/bridge/devices", `{"broken"`)
	same(t, "keys after a broken list", len(s.devices.Keys()), 1)
	s.live("zigbee2mqtt/bridge/devices", `[]`)
	same(t, "keys after an empty list", len(s.devices.Keys()), 0)
}

func TestZigbeeBridgeCannotMakeADeviceLookAlive(t *testing.T) {
	s := newStand(t)
	s.retained("zigbee2mqtt/bridge/devices", zigbeeList("a", "1.0", someExposes))
	s.retained("zigbee2mqtt/a/availability", `{"state":"online"}`)
	s.retained("zigbee2mqtt/a", `{"temperature":1}`)
	same(t, "after retained messages", s.state(zigbeeSensor), unknown)
	s.live("zigbee2mqtt/bridge/state", "offline")
	s.live("zigbee2mqtt/bridge/state", `{"state":"online"}`)
	s.live("zigbee2mqtt/a/availability", "online")
	s.live("zigbee2mqtt/a", `{"temperature":1}`)
	same(t, "after the cached state", s.state(zigbeeSensor), unknown)
	s.live("zigbee2mqtt/a", `{"temperature":1,"last_seen":"2020-01-01T10:00:00+01:00"}`)
	same(t, "after an old last_seen", s.state(zigbeeSensor), unknown)
	s.live("zigbee2mqtt/a", fmt.Sprintf(`{"temperature":1,"last_seen":%d}`, time.Now().UnixMilli()))
	same(t, "after its own message", s.values(zigbeeSensor), map[string]float64{"temperature": 1})
	s.live("zigbee2mqtt/bridge/state", "offline")
	same(t, "without its bridge", s.state(zigbeeSensor), unknown)
	same(t, "bridges", s.OfflineBridges, map[string]bool{"zigbee2mqtt": true})
	s.live("zigbee2mqtt/bridge/state", "online")
	same(t, "with its bridge", s.state(zigbeeSensor), online)
	s.live("zigbee2mqtt/a/availability", `{"state":"offline"}`)
	same(t, "when it is unavailable", s.state(zigbeeSensor), offline)
}

func TestZigbeeUpdate(t *testing.T) {
	s := newStand(t)
	s.retained("zigbee2mqtt/bridge/devices", zigbeeList("a", "1.0", someExposes))
	s.live("zigbee2mqtt/a", `{"update":{"installed_version":16,"latest_version":17,"state":"available"}}`)
	contains(t, s.update(zigbeeSensor, "18", ""), "which is 17; nothing was sent")
	same(t, "command", s.update(zigbeeSensor, "1.1", ""), `zigbee2mqtt/bridge/request/device/ota_update/update {"id":"0x01","transaction":"warren-0x01"}`)
	a := s.Get(zigbeeSensor)
	a.Update = &sensor.Update{}
	for why, want := range map[string]sensor.Outcome{
		"Update of 'a' failed (Device didn't respond to OTA request)": sensor.Missed,
		"Update or check for update already in progress for 'a'":      sensor.Accepted,
		"Device 'a' does not support OTA updates":                     sensor.Failed,
	} {
		s.live("zigbee2mqtt"+updateResponseSuffix, fmt.Sprintf(`{"data":{},"status":"error","error":%q,"transaction":"warren-0x01"}`, why))
		same(t, why, a.Update.Outcome, want)
	}
	s.live("zigbee2mqtt/a", `{"update":{"installed_version":17,"latest_version":17,"state":"idle"}}`)
	s.live("zigbee2mqtt/bridge/devices", zigbeeList("a", "1.1", someExposes))
	same(t, "versions", []bool{a.RunsVersion("17"), a.RunsVersion("1.1"), a.RunsVersion("1.0")}, []bool{true, true, false})
}

func TestDeviceThatTwoDialectsAnnounceIsOne(t *testing.T) {
	natives := func(s *stand) {
		s.retained("zigbee2mqtt/bridge/devices", zigbeeList("a", "1.0", someExposes))
		s.retained(tasmotaConfig, tasmotaDescription("13.1.0", "%prefix%/%topic%/"))
	}
	discovery := func(s *stand) {
		s.retained("homeassistant/sensor/0x01/temperature/config", `{"stat_t":"zigbee2mqtt/a","val_tpl":"{{ value_json.temperature }}","dev":{"ids":["zigbee2mqtt_0x01"],"name":"A"}}`)
		s.retained("homeassistant/sensor/b/version/config", `{"stat_t":"zigbee2mqtt/bridge/info","dev":{"ids":["zigbee2mqtt_bridge_0x00"]}}`)
		s.retained("homeassistant/switch/DDEEFF/config", `{"stat_t":"stat/plug/POWER","dev":{"ids":["DDEEFF"],"cns":[["mac","AA:BB:CC:DD:EE:FF"]]}}`)
	}
	for _, order := range [][]func(*stand){{natives, discovery}, {discovery, natives}} {
		s := newStand(t)
		order[0](s)
		order[1](s)
		s.live("zigbee2mqtt/a", `{"temperature":1}`)
		s.live("stat/plug/POWER", "ON")
		s.live("homeassistant/sensor/0x01/temperature/config", "")
		same(t, "keys", s.devices.Keys(), []string{tasmotaPlug, zigbeeSensor})
		same(t, "about", s.about(zigbeeSensor), "a|Acme|T1|1.0")
	}
}
