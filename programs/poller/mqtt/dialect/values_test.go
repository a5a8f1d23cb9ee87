package dialect

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestEveryValueExpires(t *testing.T) {
	for key, messages := range map[string][4]string{
		"json:sensors/a":   {"sensors/a/state", `{"t":1,"battery":5}`, "sensors/a/state", `{"n":%d}`},
		zigbeeSensor:       {"zigbee2mqtt/a", `{"t":1,"battery":5}`, "zigbee2mqtt/a", `{"n":%d}`},
		tasmotaPlug:        {"tele/plug/STATE", `{"Vcc":3,"BatteryPercentage":5}`, "tele/plug/SENSOR", `{"n":%d}`},
		"shelly:shelly1-a": {"shellies/shelly1-a/sensor/battery", "5", "shellies/shelly1-a/sensor/n", "%d"},
		plusKey:            {plusID + "/events/rpc", plusEvent(plusID, `{"apower":1}`), plusID + "/events/rpc", plusEvent(plusID, `{"n":%d}`)},
		"ha:a":             {"a/t", "5", "a/n", "%d"},
	} {
		story(t, key, func(t *testing.T, s *stand) {
			s.bridge(someExposes)
			s.retained(tasmotaConfig, tasmotaDescription("13.1.0", "%prefix%/%topic%/"))
			s.retained("homeassistant/sensor/a/t/config", `{"stat_t":"a/t","dev_cla":"battery","dev":{"ids":"a"}}`)
			s.retained("homeassistant/sensor/a/n/config", `{"stat_t":"a/n","dev":{"ids":"a"}}`)
			s.live(messages[0], messages[1])
			for day := 1; day <= 9; day++ {
				time.Sleep(23 * time.Hour)
				s.live(messages[2], fmt.Sprintf(messages[3], day))
				same(t, fmt.Sprint("whether one value is left on day ", day), len(s.values(key)) == 1, day == 9)
			}
		})
	}
}

func TestValueThatReportsLeaveOutEnds(t *testing.T) {
	story(t, "Tasmota", func(t *testing.T, s *stand) {
		s.retained(tasmotaConfig, tasmotaDescription("13.1.0", "%prefix%/%topic%/"))
		s.live("tele/plug/STATE", `{"POWER":"ON"}`)
		s.live("tele/plug/SENSOR", `{"ZbReceived":{"door":{"Contact":1}}}`)
		s.live("tele/plug/SENSOR", `{"DS18B20":{"Id":"01","Temperature":-18.5},"ENERGY":{"Power":80}}`)
		for range 3 {
			s.wait(10 * time.Second)
			s.live("tele/plug/SENSOR", `{"ENERGY":{"Power":0}}`)
		}
		same(t, "values", s.values(tasmotaPlug), map[string]float64{"energy_power": 0, "power": 1, "zbreceived_door_contact": 1})
	})
	story(t, "Tasmota's only probe", func(t *testing.T, s *stand) {
		s.retained(tasmotaConfig, tasmotaDescription("13.1.0", "%prefix%/%topic%/"))
		for period := range 9 {
			s.live("tele/plug/STATE", `{"POWER":"ON"}`)
			if period < 5 {
				s.live("tele/plug/SENSOR", `{"DS18B20":{"Temperature":-18.5}}`)
			}
			s.wait(5 * time.Minute)
			_, has := s.values(tasmotaPlug)["ds18b20_temperature"]
			same(t, fmt.Sprint("whether it has a value in period ", period), has, period < 8)
		}
	})
	story(t, "a meter that sends its power between the whole reports", func(t *testing.T, s *stand) {
		s.retained(tasmotaConfig, tasmotaDescription("13.1.0", "%prefix%/%topic%/"))
		for period := range 3 {
			s.live("tele/plug/SENSOR", `{"SML":{"Total":5,"Power":80}}`)
			for range 30 {
				s.wait(10 * time.Second)
				s.live("tele/plug/SENSOR", `{"SML":{"Power":80}}`)
			}
			if period > 0 {
				same(t, "total", s.values(tasmotaPlug)["sml_total"], 5)
			}
		}
	})
	story(t, "Shelly", func(t *testing.T, s *stand) {
		s.live(plusID+"/online", "true")
		s.answer(plusID, `{"switch:0":{"apower":1},"temperature:100":{"tC":-18.5}}`, plusID)
		for range 60 {
			s.wait(20 * time.Second)
			s.answer(plusID, `{"switch:0":{"apower":1}}`, plusID)
		}
		same(t, "values", s.values(plusKey), map[string]float64{"switch_0_apower": 1})
	})
	for key, topic := range map[string]string{"json:sensors/a": "sensors/a/state", zigbeeSensor: "zigbee2mqtt/a", "ha:a": "a/state"} {
		story(t, key, func(t *testing.T, s *stand) {
			s.bridge(someExposes)
			for _, name := range []string{"t", "n", "rare"} {
				s.retained("homeassistant/sensor/a/"+name+"/config", `{"stat_t":"a/state","val_tpl":"{{ value_json.`+name+` }}","dev":{"ids":"a"}}`)
			}
			s.live(topic, `{"rare":1}`)
			for _, state := range []string{`{"t":-18.5,"n":1}`, `{"n":1}`} {
				for range 10 {
					s.wait(10 * time.Second)
					s.live(topic, state)
				}
			}
			same(t, "values", s.values(key), map[string]float64{"n": 1, "rare": 1})
		})
	}
	story(t, "a device that comes back", func(t *testing.T, s *stand) {
		s.retained(tasmotaConfig, tasmotaDescription("13.1.0", "%prefix%/%topic%/"))
		s.live("tele/plug/SENSOR", `{"DS18B20":{"Temperature":-18.5}}`)
		s.live("tele/plug/LWT", "Offline")
		s.wait(time.Hour)
		s.live("tele/plug/LWT", "Online")
		same(t, "values", s.values(tasmotaPlug), map[string]float64{})
	})
}

// battery is the charge and whether it is low, with "none" for a series that is absent.
func (s *stand) battery(key string) string {
	var words []string
	for _, name := range []string{"warren_battery_ratio", "warren_battery_low"} {
		word := "none"
		if v, has := s.values(key)[name]; has {
			word = fmt.Sprint(v)
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

func TestEmptierBatteryCountsAndVoltsAreNoPercent(t *testing.T) {
	s := newStand(t)
	entity := func(platform, device, name, unit string) {
		s.retained("homeassistant/"+platform+"/"+device+"/"+name+"/config",
			fmt.Sprintf(`{"dev_cla":"battery","unit_of_meas":%q,"stat_t":"%s/s","val_tpl":"{{ value_json.%s }}","dev":{"ids":[%[2]q]}}`, unit, device, name))
	}
	entity("sensor", "two", "b1", "%")
	entity("sensor", "two", "b2", "%")
	entity("sensor", "volt", "b1", "V")
	entity("number", "volt", "reserve", "%")
	entity("binary_sensor", "flags", "b1", "")
	entity("binary_sensor", "flags", "b2", "")
	s.live("two/s", `{"b1":4,"b2":95}`)
	s.live("volt/s", `{"b1":3,"reserve":10}`)
	s.live("flags/s", `{"b1":"ON","b2":"OFF"}`)
	s.live("sensors/two/state", `{"battery":95,"battery_2":4}`)
	s.live("sensors/volt/state", `{"battery":3.1}`)
	s.live("sensors/volt/state", `{"battery":3}`)
	s.live("sensors/fine/state", `{"battery":5.5}`)
	s.live("sensors/fine/state", `{"battery":4.5}`)
	s.live(plusID+"/events/rpc", `{"src":"`+plusID+`","params":{"devicepower:0":{"battery":{"percent":4}},"devicepower:1":{"battery":{"percent":95}}}}`)
	s.bridge(`[{"type":"numeric","property":"battery","unit":"V","access":1},{"type":"numeric","property":"sensor_battery","unit":"%","access":1}]`)
	s.live("zigbee2mqtt/a", `{"battery":3,"sensor_battery":50}`)
	for key, want := range map[string]string{
		"ha:two": "0.04 1", "ha:volt": "none none", "ha:flags": "none 1", plusKey: "0.04 1", zigbeeSensor: "0.5 0",
		"json:sensors/two": "0.04 1", "json:sensors/volt": "none none", "json:sensors/fine": "0.045 1",
	} {
		same(t, key, s.battery(key), want)
	}
	s.live("homeassistant/sensor/two/b1/config", "")
	same(t, "without the emptier one", s.battery("ha:two"), "0.95 0")
}

func TestHomeAssistantValuesAreAsItShowsThem(t *testing.T) {
	story(t, "off_delay", func(t *testing.T, s *stand) {
		s.retained("homeassistant/binary_sensor/pir/motion/config", `{"stat_t":"pir/m","off_dly":5,"dev":{"ids":["pir"]}}`)
		for range 2 {
			s.live("pir/m", "ON")
			s.wait(4 * time.Second)
			same(t, "in time", s.values("ha:pir"), map[string]float64{"motion": 1})
		}
		s.devices.TakeChanges()
		s.wait(2 * time.Second)
		same(t, "devices with news", len(s.devices.TakeChanges()), 1)
		same(t, "afterwards", s.values("ha:pir"), map[string]float64{"motion": 0})
	})
	story(t, "an entity that is unavailable", func(t *testing.T, s *stand) {
		s.retained("homeassistant/sensor/probe/a/config", `{"stat_t":"probe/a","dev_cla":"battery","avty_t":"probe/a/av","dev":{"ids":["probe"]}}`)
		s.retained("homeassistant/sensor/probe/b/config", `{"stat_t":"probe/b","avty_t":"probe/b/av","dev":{"ids":["probe"]}}`)
		s.retained("homeassistant/sensor/probe/c/config", `{"stat_t":"probe/b","avty_mode":"any","avty":[{"t":"probe/a/av"},{"t":"never"}],"dev":{"ids":["probe"]}}`)
		s.live("probe/a", "4")
		s.live("probe/b", "5")
		s.live("probe/a/av", "offline")
		s.live("probe/a", "4")
		same(t, "values", s.values("ha:probe"), map[string]float64{"b": 5})
	})
	story(t, "what is false in Jinja", func(t *testing.T, s *stand) {
		s.retained("homeassistant/binary_sensor/err/problem/config", `{"stat_t":"err/s","val_tpl":"{{ 'ON' if value_json.errors else 'OFF' }}","dev":{"ids":["err"]}}`)
		s.retained("homeassistant/sensor/err/n/config", `{"stat_t":"err/s","val_tpl":"{{ value_json.n }}","dev":{"ids":["err"]}}`)
		for errors, want := range map[string]float64{`[]`: 0, `[ ]`: 0, `{}`: 0, `""`: 0, `null`: 0, `0.0`: 0, `[0]`: 1, `{"a":0}`: 1, `"[]"`: 1} {
			s.live("err/s", `{"n":[],"errors":`+errors+`}`)
			same(t, errors, s.values("ha:err"), map[string]float64{"errors": want})
		}
	})
}

func TestPasswordIsNeitherKeptNorTold(t *testing.T) {
	const topic, config = "homeassistant/text/gate/pin/config", `{"mode":%q,"stat_t":"gate/pin","cmd_t":"gate/pin/set","dev":{"ids":["gate"]}}`
	s := newStand(t)
	s.retained(topic, fmt.Sprintf(config, "text"))
	s.live("gate/pin", "47110001")
	s.live("gate/pin", "47110002")
	gate := s.Get("ha:gate")
	same(t, "error", gate.SetDesired("pin", "47110003"), nil)
	earlier := s.known("ha:gate")
	s.live("gate/pin", "47110004")
	s.live(topic, fmt.Sprintf(config, "password"))
	s.live("homeassistant/sensor/gate/copy/config", `{"stat_t":"gate/pin","dev":{"ids":["gate"]}}`)
	s.live("gate/pin", "47110005")
	same(t, "the command", s.set("ha:gate", "pin=47110006"), "gate/pin/set 47110006")
	same(t, "error", gate.SetDesired("pin", "47110006"), nil)

	next := newStand(t)
	next.retained(topic, fmt.Sprintf(config, "password"))
	next.Recall(earlier)
	for _, s := range []*stand{s, next} {
		r, _ := s.read("ha:gate")
		if told := fmt.Sprint(r.Inventory, r.Events, r.Series); strings.Contains(told, "4711") || strings.Contains(told, "4.711") {
			t.Errorf("the password is in %s", told)
		}
		if asked := r.Inventory.GetSensor().GetSettings()[0].GetAsked(); asked <= earlier.GetInventory().GetSensor().GetSettings()[0].GetAsked() {
			t.Error("the earlier wish is not withdrawn, so controllers keep it")
		}
	}
}
