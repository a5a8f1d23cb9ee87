package dialect

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The descriptions are written after Home Assistant's documentation, and are no recordings.
const boiler = `"dev":{"ids":["b1"],"name":"Boiler","mf":"Acme","mdl":"B2","sw":"1.0","sa":"Cellar"}`

func TestHomeAssistantEntities(t *testing.T) {
	s := newStand(t)
	s.retained("homeassistant/sensor/boilerT/config", `{"~":"acme/b1","stat_t":"~/state","unit_of_meas":"°C","val_tpl":"{{ value_json.temperature }}","avty_t":"~/status",`+boiler+`}`)
	s.retained("homeassistant/sensor/boilerB/config", `{"name":"Boiler Charge","state_topic":"acme/b1/charge","device_class":"battery","device":{"identifiers":"b1"}}`)
	s.retained("homeassistant/binary_sensor/b1/flame/config", `{"stat_t":"+/b1/flame","pl_on":"yes","pl_off":"no",`+boiler+`}`)
	s.retained("homeassistant/sensor/b1/odd/config", `{"stat_t":"acme/b1/state","val_tpl":"{{ states('sensor.x') }}",`+boiler+`}`)
	s.retained("acme/b1/status", "online")
	s.retained("acme/b1/state", `{"temperature":50}`)
	same(t, "about", s.about("ha:b1"), "Boiler|Acme|B2|1.0")
	same(t, "after retained messages", s.state("ha:b1"), unknown)
	same(t, "refused templates", *s.Ignored[badTemplateReason], MessageCount{1, "homeassistant/sensor/b1/odd/config"})
	s.connect() // to a broker that has lost its retained messages
	s.live("acme/b1/state", `{"temperature":"60.5"}`)
	s.live("acme/b1/state", `{"other":1}`)
	s.live("acme/b1/charge", "40")
	s.live("gateway/b1/flame", "yes")
	same(t, "values", s.values("ha:b1"), map[string]float64{"temperature": 60.5, "boiler_charge": 40, "flame": 1, "warren_battery_ratio": 0.4, "warren_battery_low": 0})
	s.live("acme/b1/state", `{"temperature":null}`)
	s.live("homeassistant/binary_sensor/b1/flame/config", "")
	same(t, "how many values are left", len(s.values("ha:b1")), 3)
	s.live("acme/b1/status", "offline")
	same(t, "when it is unavailable", s.state("ha:b1"), offline)
	for _, id := range []string{"boilerT", "boilerB", "b1/odd"} {
		same(t, "keys", s.devices.Keys(), []string{"ha:b1"})
		s.live("homeassistant/sensor/"+id+"/config", "")
	}
	same(t, "keys at the end", len(s.devices.Keys()), 0)
}

func TestHomeAssistantDeviceWithSettingsAndUpdate(t *testing.T) {
	s := newStand(t)
	s.retained("homeassistant/device/b1/config", `{`+boiler+`,"stat_t":"b1/state","cmps":{
		"interval":{"p":"number","cmd_t":"b1/set","cmd_tpl":"{\"interval\":{{ value }}}","val_tpl":"{{ value_json.interval }}","min":1,"max":600},
		"mode":{"p":"select","cmd_t":"b1/mode/set","stat_t":"b1/mode","ops":["eco","boost"]},
		"pump":{"platform":"switch","command_topic":"b1/pump/set","value_template":"{{ value_json.pump }}","state_on":true,"state_off":false},
		"label":{"p":"text","cmd_t":"b1/set","cmd_tpl":"{\"label\":\"{{value}}\"}","val_tpl":"{{ value_json.label }}"},
		"echo":{"p":"text","cmd_t":"b1/echo","stat_t":"b1/echo"},
		"removed":{"p":"sensor"},
		"firmware":{"p":"update","stat_t":"b1/firmware","cmd_t":"b1/install","pl_inst":"go"}}}`)
	same(t, "commands", s.set("ha:b1", "interval=60.0", "mode=ECO", "pump=true", `label=a"b`),
		`b1/set {"interval":60}`+"\nb1/mode/set eco\nb1/pump/set ON\n"+`b1/set {"label":"a\"b"}`)
	contains(t, s.set("ha:b1", "echo=1"), "it has interval, label, mode, pump")
	contains(t, s.set("ha:b1", "mode=off"), "takes one of eco, boost")
	s.retained("b1/firmware", `{"installed_version":1.10,"latest_version":"1.11"}`)
	s.live("b1/state", `{"interval":60,"pump":true}`)
	same(t, "values", s.values("ha:b1"), map[string]float64{"interval": 60, "pump": 1})
	same(t, "about", s.about("ha:b1"), "Boiler|Acme|B2|1.10")
	same(t, "update", s.update("ha:b1", "1.11", ""), "b1/install go")
	contains(t, s.update("ha:b1", "2.0", ""), "which is 1.11")
	s.live("b1/firmware", "1.11")
	same(t, "whether it runs the version", s.Get("ha:b1").RunsVersion("1.11"), true)
}

func TestHomeAssistantExpiryAndSharedAvailability(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStand(t)
		describe := func(id string) {
			s.retained("homeassistant/sensor/"+id+"/config", strings.ReplaceAll(`{"stat_t":"ID/t","exp_aft":60,"avty_mode":"all",
				"avty":[{"t":"gateway/status","val_tpl":"{{ value_json.state }}"},{"topic":"ID/status"}]}`, "ID", id))
		}
		describe("a")
		describe("b")
		s.live("gateway/status", `{"state":"online"}`)
		same(t, "behind a gateway that is online", s.state("ha:sensor/a"), unknown)
		s.live("a/t", "1")
		time.Sleep(59 * time.Second)
		same(t, "in time", s.state("ha:sensor/a"), online)
		time.Sleep(2 * time.Second)
		same(t, "too late", s.state("ha:sensor/a"), offline)
		s.live("gateway/status", `{"state":"offline"}`)
		describe("c")
		same(t, "behind a gateway that was offline before", s.state("ha:sensor/c"), offline)
	})
}

func TestTemplates(t *testing.T) {
	const message = `{"a":215,"b":{"c d":[1,"2.5"]},"on":true,"mode":"eco","x.y":3}`
	for text, want := range map[string]string{
		"":                                                   message,
		"{{value_json.a}}":                                   "215",
		`{{ value_json["b"]['c d'][1] }}`:                    "2.5",
		"{{ value_json['x.y'] }}":                            "3",
		"{{ value_json.get('a') | int }}":                    "215",
		"{{ value_json.none | float(0) }}":                   "",
		"{{ value_json.a / 0 }}":                             "",
		"{{ value_json.a | is_defined }}":                    "215",
		"{{ value_json.mode | upper }}":                      "ECO",
		"{{ float(value_json.a) * -2 + 1 }}":                 "-429",
		"{{ value_json.a / 100 | round(1) }}":                "2.15",
		"{{ (value_json.a | float / 1000) | round(1) }}":     "0.2",
		"{{ 'ON' if value_json.mode == 'eco' else 'OFF' }}":  "ON",
		"{{ 'ON' if value_json.a != 215 else 'OFF' }}":       "OFF",
		"{% if value_json.on %} ON {% else %}OFF{% endif %}": "ON",
		"{% if value_json.none %}ON{% else %}OFF{% endif %}": "",
		"{{value_json.a if value_json.a is defined else 0}}": "215",
		"{{value_json.z if value_json.z is defined else 0}}": "",
		"{{ 'ON' if value_json.z is defined else 'OFF' }}":   "OFF",
		"{{ value_json.a if value_json.on else None }}":      "215",
		"{{ value_json.a }} W":                               "refused",
		"{{ value_json.a ** 2 }}":                            "refused",
		"{{ value_json[key] }}":                              "refused",
		"{{ value.split(',')[0] }}":                          "refused",
		"{{ value_json.a | timestamp_utc }}":                 "refused",
		"{{ (((":                                             "refused",
	} {
		got := "refused"
		if compiled := newTemplateCache().compile(text); compiled != nil {
			got = jinjaText(compiled.render(payload{message, parseJSON(message)}))
		}
		same(t, text, got, want)
	}
}
