package dialect

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
)

const refused = "nothing was sent"

// known is what a controller would recall.
func (s *stand) known(key string) *agentlessv1.KnownDevice {
	r, status := s.read(key)
	r.Inventory.Origin = &fleetv1.Origin{Key: key, Name: status.Name}
	return &agentlessv1.KnownDevice{Inventory: r.Inventory}
}

// keys are by the sensors' names.
func (s *stand) keys() map[string]string {
	keys := map[string]string{}
	for _, key := range s.devices.Keys() {
		_, status := s.read(key)
		keys[status.Name] = key
	}
	return keys
}

func relayConfig(node, device string) (topic, payload string) {
	return "homeassistant/switch/" + node + "/relay/config", fmt.Sprintf(`{"stat_t":"%s/relay","cmd_t":"%[1]s/relay/set","dev":%s}`, node, device)
}

func TestShellyDevicesWithOnePrefixGetNoCommand(t *testing.T) {
	const (
		status    = `{"switch:0":{"id":0,"output":true}}`
		server    = "shellyplus1pm-a2"
		serverKey = "shelly:shellyplus1pm-a2"
	)
	for name, meet := range map[string]func(*stand){
		"both notify":                func(s *stand) { s.live("plugs/events/rpc", plusEvent(server, `{"output":true}`)) },
		"the other one only answers": func(s *stand) { s.answer("plugs", status, plusID, server) },
	} {
		story(t, name, func(t *testing.T, s *stand) {
			s.live("plugs/events/rpc", plusEvent(plusID, `{"output":true}`))
			meet(s)
			s.live("plugs/status/switch:0", `{"output":false}`)
			for _, key := range []string{plusKey, serverKey} {
				contains(t, s.set(key, "switch_0_output=false"), refused)
				contains(t, s.update(key, "2", ""), refused)
				same(t, "values", s.values(key), map[string]float64{"switch_0_output": 1})
			}
			s.live("plugs/online", "false")
			s.wait(time.Second)
			s.answer("plugs", status, plusID)
			same(t, "after the will of one", []any{s.state(plusKey), s.state(serverKey)}, []any{online, unknown})
			s.live("server/events/rpc", plusEvent(server, `{}`))
			contains(t, s.set(plusKey, "switch_0_output=false"), "plugs/rpc ")
		})
	}
	story(t, "the first generation", func(t *testing.T, s *stand) {
		announce := func(mac string) {
			s.live("shellies/announce", `{"id":"plug","mac":"`+mac+`","fw_ver":"1"}`)
			s.live("shellies/plug/relay/0", "on")
		}
		announce("AABBCC000001")
		s.live("shellies/plug/online", "false")
		announce("AABBCC000002")
		same(t, "a replacement's command", s.set("shelly:plug", "relay_0=off"), "shellies/plug/relay/0/command off")
		announce("AABBCC000003")
		contains(t, s.set("shelly:plug", "relay_0=off"), refused)
		contains(t, s.update("shelly:plug", "2", ""), refused)
		same(t, "state", s.state("shelly:plug"), unknown)
	})
}

func TestShellyPrefixWithSeveralLevels(t *testing.T) {
	for _, id := range []string{"office/blind", "office/sensor", "a/b/c/shelly1-d"} {
		s := newStand(t)
		s.live("shellies/announce", `{"id":"`+id+`","mac":"AABBCC000001","fw_ver":"1"}`)
		s.live("shellies/"+id+"/relay/0", "on")
		s.live("shellies/"+id+"/temperature", "30")
		same(t, "values", s.values("shelly:"+id), map[string]float64{"relay_0": 1, "temperature": 30})
		same(t, "command", s.set("shelly:"+id, "relay_0=off"), "shellies/"+id+"/relay/0/command off")
		same(t, "whether its commands are heard", s.follows("shellies/"+id+"/relay/0/command"), false)
		s.live("shellies/"+id+"/online", "false")
		same(t, "after its will", s.state("shelly:"+id), offline)
		same(t, "keys", len(s.devices.Keys()), 1)
	}
	announcement := `{"id":"` + plusID + `","gen":2,"fw_id":"1"}`
	for last, payload := range map[string]string{"announce": announcement, "events/rpc": plusEvent(plusID, `{}`)} {
		s := newStand(t)
		s.live("shellies/announce", announcement)
		s.live("site/hall/lamp/"+last, payload)
		s.answer("site/hall/lamp", `{"switch:0":{"output":true}}`, plusID)
		s.retained(plusID+"/online", "false") // from before it had that prefix
		contains(t, s.set(plusKey, "switch_0_output=off"), "site/hall/lamp/rpc ")
	}
}

func TestHomeAssistantDevicesWithOneIdentifierAreKeptApart(t *testing.T) {
	var keys []map[string]string
	for _, order := range [][]string{{"pi1", "pi2"}, {"pi2", "pi1"}} {
		s := newStand(t)
		for i, name := range order {
			s.live(relayConfig(name, fmt.Sprintf(`{"ids":["gpio",%q],"name":%[1]q}`, name)))
			if i == 0 {
				same(t, "error", s.Get("ha:gpio").SetDesired("area", "roof"), nil)
			}
		}
		s.live("pi1/relay", "ON")
		s.live("pi2/relay", "OFF")
		keys = append(keys, s.keys())
		for name, want := range map[string]float64{"pi1": 1, "pi2": 0} {
			same(t, "values", s.values(s.keys()[name]), map[string]float64{"relay": want})
			same(t, "command", s.set(s.keys()[name], "relay=off"), name+"/relay/set OFF")
			same(t, "whether it has the area", s.known(s.keys()[name]).GetInventory().GetArea() == "roof", name == order[0])
		}
	}
	same(t, "keys in the other order", keys[1], keys[0])
}

func TestHomeAssistantEntitiesWithOneIDAreKeptApart(t *testing.T) {
	s := newStand(t)
	for _, node := range []string{"inlet", "outlet"} {
		s.retained("homeassistant/sensor/"+node+"/temperature/config", `{"stat_t":"hx/`+node+`","val_tpl":"{{ value_json.temperature }}","dev":{"ids":["hx"]}}`)
		s.retained(relayConfig(node, `{"ids":["hx","`+node+`"],"name":"hx"}`))
	}
	s.live("hx/inlet", `{"temperature":70}`)
	s.live("hx/outlet", `{"temperature":30}`)
	same(t, "keys", s.devices.Keys(), []string{"ha:hx"})
	same(t, "values", s.values("ha:hx"), map[string]float64{"inlet_temperature": 70, "outlet_temperature": 30})
	contains(t, s.set("ha:hx", "relay=off"), "it has inlet_relay, outlet_relay")
	same(t, "command", s.set("ha:hx", "outlet_relay=off"), "outlet/relay/set OFF")
}

func TestCommandThatAnotherDeviceWouldObeyIsRefused(t *testing.T) {
	story(t, "Home Assistant", func(t *testing.T, s *stand) {
		for id, off := range map[string]string{"a": "OFF", "b": "OFF", "c": "C0"} {
			s.retained("homeassistant/device/"+id+"/config", fmt.Sprintf(`{"dev":{"ids":%q},"cmps":{
				"relay":{"p":"switch","cmd_t":"rf/send","pl_off":%q},"fw":{"p":"update","stat_t":"%[1]s/fw","cmd_t":"ota"}}}`, id, off))
		}
		contains(t, s.set("ha:a", "relay=off"), refused)
		contains(t, s.update("ha:a", "2", ""), refused)
		same(t, "a payload of its own", s.set("ha:c", "relay=off"), "rf/send C0")
		s.live("homeassistant/device/b/config", "")
		same(t, "once the other is gone", s.set("ha:a", "relay=off"), "rf/send OFF")
	})
	plug := tasmotaDescription("13.1.0", "%prefix%/%topic%/")
	for name, change := range map[string][2]string{
		"Tasmota with other prefixes": {`"stat","tele"`, `"s","t"`},
		"Tasmota below another":       {`"t":"plug"`, `"t":"plug/2"`},
		"Tasmota on the group topic":  {`"t":"plug"`, `"t":"tasmotas"`},
	} {
		story(t, name, func(t *testing.T, s *stand) {
			s.retained(tasmotaConfig, strings.Replace(plug, change[0], change[1], 1))
			s.retained("tasmota/discovery/AABBCC000001/config", strings.ReplaceAll(plug, "DDEEFF", "000001"))
			contains(t, s.set(tasmotaPlug, "power=off"), refused)
		})
	}
	story(t, "flat JSON", func(t *testing.T, _ *stand) {
		s := flatStand(t, "hall/+/state", "yard/+/state")
		s.flat.SetTopic = "hall/+/set"
		s.flat.UpdateTopic = "ota/+"
		s.flat.UpdatePayload = "{version}"
		s.live("hall/a/state", `{"n":1}`)
		s.live("yard/a/state", `{"n":1}`)
		contains(t, s.set("json:yard/a", "n=2"), refused)
		contains(t, s.update("json:hall/a", "2", ""), refused)
		same(t, "below its own topic", s.set("json:hall/a", "n=2"), `hall/a/set {"n":2}`)
		s.Remove("json:yard/a")
		same(t, "once the other is gone", s.update("json:hall/a", "2", ""), "ota/a 2")
	})
	story(t, "Zigbee devices of one name", func(t *testing.T, s *stand) {
		s.retained("zigbee2mqtt/bridge/devices", strings.Replace(zigbeeList("a", "1", someExposes), `"0x00","type":"Coordinator"`, `"0x02","friendly_name":"a"`, 1))
		s.live("zigbee2mqtt/a", `{"temperature":1}`)
		same(t, "state", s.state(zigbeeSensor), unknown)
		contains(t, s.set(zigbeeSensor, "interval=1"), refused)
	})
	story(t, "a Zigbee device that two bridges list", func(t *testing.T, s *stand) {
		s.retained("new/bridge/devices", zigbeeList("a", "1", someExposes))
		s.retained("old/bridge/devices", zigbeeList("a", "1", someExposes))
		s.retained("old/a/availability", "offline")
		contains(t, s.set(zigbeeSensor, "interval=1"), refused)
		s.live("new/a", `{"temperature":1}`)
		same(t, "command", s.set(zigbeeSensor, "interval=1"), `new/a/set {"interval":1}`)
		s.live("old/bridge/devices", "[]")
		same(t, "state", s.state(zigbeeSensor), online)
	})
}

func TestTasmotaTopicsAreResolvedAsTheFirmwareDoes(t *testing.T) {
	for fullTopic, topics := range map[string][2]string{
		"%id%/%prefix%/":            {"AABBCCDDEEFF/tele", "AABBCCDDEEFF/cmnd"},
		"home//%prefix%/%hostname%": {"home/tele/plug-3839", "home/cmnd/plug-3839"},
		"home/%topic%/":             {"home/plug", "home/plug/cmnd"},
	} {
		s := newStand(t)
		s.retained(tasmotaConfig, tasmotaDescription("14.2.0", fullTopic))
		s.live(topics[0]+"/SENSOR", `{"AM2301":{"Temperature":21}}`)
		same(t, "values", s.values(tasmotaPlug), map[string]float64{"am2301_temperature": 21})
		same(t, "command", s.set(tasmotaPlug, "power=off"), topics[1]+"/POWER OFF")
	}
}

func TestSensorThatLeavesAndReturnsKeepsWhatWasSet(t *testing.T) {
	for key, of := range map[string]struct{ topic, description, none, setting, stateTopic, state string }{
		zigbeeSensor: {"zigbee2mqtt/bridge/devices", zigbeeList("a", "1", someExposes), "[]", "interval", "zigbee2mqtt/a", `{"interval":10}`},
		tasmotaPlug:  {tasmotaConfig, tasmotaDescription("1", "%prefix%/%topic%/"), "", "teleperiod", "stat/plug/RESULT", `{"TelePeriod":10}`},
		"ha:a":       {"homeassistant/number/a/level/config", `{"stat_t":"a/level","cmd_t":"a/set","dev":{"ids":"a"}}`, "", "level", "a/level", "10"},
	} {
		story(t, key, func(t *testing.T, s *stand) {
			s.retained(of.topic, of.description)
			same(t, "error", s.Get(key).SetDesired("area", "cellar"), nil)
			same(t, "error", s.Get(key).SetDesired(of.setting, "20"), nil)
			stale := s.known(key)
			s.live(of.topic, of.none)
			s.Recall(stale)
			s.wait(29 * 24 * time.Hour)
			same(t, "keys while it is away", len(s.devices.Keys()), 0)
			s.retained(of.topic, of.description)
			s.live(of.stateTopic, of.state)
			r, _ := s.read(key)
			same(t, "area", r.Inventory.GetArea(), "cellar")
			same(t, "drift", s.values(key)["warren_sensor_drift "+of.setting], 1)
			same(t, "whether an event says so", slices.ContainsFunc(r.Events, func(e *fleetv1.Event) bool { return e.GetKind() == "sensor.returned" }), true)
		})
	}
}
