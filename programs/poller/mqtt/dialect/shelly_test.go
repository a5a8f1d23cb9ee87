package dialect

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"warren/programs/poller/mqtt/sensor"
)

func TestShellyFirstGeneration(t *testing.T) {
	s, recorded := newStand(t), recording(t, "shelly/gen1-plug-s.json")
	const key, prefix = "shelly:shellyplug-s-ddeeff", "shellies/shellyplug-s-DDEEFF/"
	s.retained(prefix+"online", "true")
	same(t, "after a retained online", s.state(key), unknown)
	s.live("shellies/announce", fmt.Sprintf(`{"id":"shellyplug-s-DDEEFF","model":"SHPLG-S","mac":"AABBCCDDEEFF","new_fw":false,"fw_ver":%s}`, gjson.Get(recorded, "shelly.fw").Raw))
	s.live(prefix+"info", gjson.Get(recorded, "status").Raw)
	same(t, "about", s.about(key), "shellyplug-s-DDEEFF|Shelly|SHPLG-S|v1.14.0")
	same(t, "values", s.values(key), map[string]float64{"relay_0": 0, "relay_0_power": 0, "relay_0_energy": 2632, "temperature": 24.14, "wifi_rssi": -76})
	s.live(prefix+"relay/0", "on")
	s.live(prefix+"relay/0/power", "41.50")
	same(t, "values of their own topics", s.values(key)["relay_0"]+s.values(key)["relay_0_power"], 42.5)
	same(t, "setting", s.set(key, "relay_0=false"), prefix+"relay/0/command off")
	same(t, "update", s.update(key, "1.15.0", ""), prefix+"command update_fw")
	s.live(prefix+"info", `{"update":{"has_update":true,"new_version":"20240101-000000/v1.14.2-gabc"}}`)
	contains(t, s.update(key, "1.15.0", ""), "which is v1.14.2")
	s.live(prefix+"online", "false")
	same(t, "after its will", s.state(key), offline)
	s.connect()
	same(t, "questions", s.asked, []string{"shellies/command announce"})
}

func TestShellyThatSleepsIsNotOfflineByItsWill(t *testing.T) {
	s := newStand(t)
	s.live("shellies/shellyht-1/sensor/temperature", "21.5")
	s.live("shellies/shellyht-1/sensor/battery", "50")
	s.live("shellies/shellyht-1/online", "false")
	same(t, "values", s.values("shelly:shellyht-1"), map[string]float64{"temperature": 21.5, "battery": 50, "warren_battery_ratio": 0.5, "warren_battery_low": 0})
	same(t, "its question", s.asked[1:], []string{"shellies/shellyht-1/command announce"})
}

func TestShellyLaterGenerations(t *testing.T) {
	s, recorded := newStand(t), recording(t, "shelly/gen2-plus-1pm.json")
	const id, key = "shellyplus1pm-aabbccddeeff", "shelly:shellyplus1pm-aabbccddeeff"
	s.retained("lamp/online", "true")
	s.retained(id+"/online", "true")
	same(t, "keys", s.devices.Keys(), []string{key})
	same(t, "after a retained online", s.state(key), unknown)
	var src string
	for i := 1; i < len(s.asked); i++ { // which grows with the answers
		topic, call, _ := strings.Cut(s.asked[i], " ")
		part := map[string]string{"Shelly.GetDeviceInfo": "shelly", "Shelly.GetStatus": "status", "Switch.GetConfig": "config.switch:0"}[gjson.Get(call, "method").Str]
		if topic != id+"/rpc" || part == "" || i > 3 {
			t.Fatalf("it asks %s", s.asked[i])
		}
		src = gjson.Get(call, "src").Str
		s.live(src+"/rpc", fmt.Sprintf(`{"id":%s,"src":%q,"result":%s}`, gjson.Get(call, "id").Raw, id, gjson.Get(recorded, part).Raw))
	}
	s.live(id+"/events/rpc", `{"src":"`+id+`","method":"NotifyStatus","params":{"ts":1,"switch:0":{"id":0,"apower":7.5}}}`)
	s.live(id+"/status/input:0", `{"id":0,"state":true}`)
	same(t, "about", s.about(key), "Test Name|Shelly|SNSW-001P16EU|1.1.0")
	same(t, "values", s.values(key), map[string]float64{
		"input_0_state": 1, "switch_0_output": 0, "switch_0_apower": 7.5, "switch_0_current": 0, "switch_0_voltage": 232.8,
		"switch_0_temperature_tc": 30.3, "switch_0_aenergy_total": 110.046, "wifi_rssi": -64,
	})
	r, _ := s.read(key)
	same(t, "what is offered beside a beta", r.Inventory.GetSensor().GetAvailableFirmware(), "")
	same(t, "a recorded setting", s.Get(key).SettingEquals("switch_0_auto_off_delay", "60"), true)
	contains(t, s.set(key, "switch_0_output=on"), `"method":"Switch.Set","params":{"id":0,"on":true}}`)
	contains(t, s.set(key, "switch_0_auto_off_delay=30"), `"method":"Switch.SetConfig","params":{"id":0,"config":{"auto_off_delay":30}}}`)
	contains(t, s.update(key, "1.2.0-beta1", ""), `"method":"Shelly.Update","params":{"stage":"beta"}}`)
	contains(t, s.update(key, "1.3.0", "http://ota.example/a?b&c"), `"params":{"url":"http://ota.example/a?b&c"}}`)
	s.Get(key).Update = &sensor.Update{}
	s.live(src+"/rpc", fmt.Sprintf(`{"id":%d,"src":%q,"error":{"code":-114,"message":"No update info"}}`, callUpdate, id))
	same(t, "the answer", s.Get(key).Update.Detail, "No update info")

	s.live("hall/lamp/events/rpc", `{"src":"`+id+`","method":"NotifyEvent","params":{"events":[]}}`)
	contains(t, s.set(key, "switch_0_output=on"), "hall/lamp/rpc ")
	s.live("hall/lamp/online", "false")
	same(t, "after the will below a prefix of its own", s.state(key), offline)
}

func TestShellyProbeThatIsUnpluggedHasNoValue(t *testing.T) {
	s := newStand(t)
	s.live("shellies/shelly1-1/ext_temperature/0", "21.5")
	for _, topic := range []string{"ext_temperature/0", "ext_humidity/0", "sensor/temperature", "relay/0/power"} {
		s.live("shellies/shelly1-1/"+topic, "999")
	}
	same(t, "values", s.values("shelly:shelly1-1"), map[string]float64{"relay_0_power": 999})
}
