package dialect

import (
	"fmt"
	"strings"
	"testing"

	"warren/programs/poller/mqtt/client"
)

func flatStand(t *testing.T, patterns ...string) *stand {
	s := newStand(t)
	s.flat.Patterns = patterns
	s.connect()
	return s
}

func TestFlatSensorsOfOneName(t *testing.T) {
	s := flatStand(t, "hall/+/state", "hall/+/info", "yard/+")
	s.live("hall/a/state", `{"n":1}`)
	s.live("hall/a/info", `{"model":7}`)
	s.live("yard/a", `{"n":2}`)
	same(t, "keys", s.devices.Keys(), []string{"json:hall/a", "json:yard/a"})
	same(t, "about", s.about("json:hall/a"), "a||7|")
	same(t, "command", s.set("json:hall/a", "n=1"), `hall/a/set {"n":1}`)
	same(t, "command below a name", s.set("json:yard/a", "n=1"), `yard/a/set {"n":1}`)
	s.flat.SetTopic = "hall/+/info"
	contains(t, s.set("json:hall/a", "n=1"), "would be read as a sensor's state")
}

func TestFlatCommandsAreTypedAndEscaped(t *testing.T) {
	s := newStand(t)
	const key = "json:sensors/a"
	s.live("sensors/a/state", `{"pin":"1234"}`)
	same(t, "settings", s.set(key, "n=60", "on=true", "mode=eco", `quoted="60"`, "zip=007", "pin=4321", `a"b=c"d`),
		`sensors/a/set {"n":60,"on":true,"mode":"eco","quoted":"60","zip":"007","pin":"4321","a\"b":"c\"d"}`)
	contains(t, s.update(key, "2", ""), "--update-topic and --update-payload")
	s.flat.UpdateTopic = "ota/+"
	for payload, want := range map[string]string{
		`{version} {url}`:                      `1"0 http://x/{version}`,
		`{"v":"v{version}","u":"{url}"}`:       `{"v":"v1\"0","u":"http://x/{version}"}`,
		`{"a":"\"","v":{version},"u":[{url}]}`: `{"a":"\"","v":"1\"0","u":["http://x/{version}"]}`,
	} {
		s.flat.UpdatePayload = payload
		same(t, payload, s.update(key, `1"0`, "http://x/{version}"), "ota/a "+want)
	}
	contains(t, s.update(key, "2", ""), "--url")

	s.retained(tasmotaConfig, strings.Replace(tasmotaDescription("1", "%prefix%/%topic%/"), "Kettle", "a/#", 1))
	contains(t, words(s.flat.Update(s.Get(tasmotaPlug), "2", "http://x")), "cannot be a level of a topic")
}

func TestFlatBadPayloadsLoseOnlyThemselves(t *testing.T) {
	s := newStand(t)
	const key = "json:sensors/a"
	for _, payload := range []string{"\xff\x00\x1b", "21.5", `{"n":1`, strings.Repeat(`{"a":`, 20_000) + "1" + strings.Repeat("}", 20_000), ""} {
		s.live("sensors/a/state", payload)
	}
	same(t, "keys", len(s.devices.Keys()), 0)
	same(t, "ignored", s.Ignored["is not a JSON object"].Count, 4)
	s.live("sensors/a/state", `{"a":1,"b":2,"c":3,"d":4,"battery":50,"model":"\u001b[2Jx"}`)
	s.live("sensors/a/state", `{"a":"broken","b":{"deep":1},"c":true,"d":1e999,"battery":"low"}`)
	same(t, "values", s.values(key), map[string]float64{"c": 1})
	same(t, "about", s.about(key), "a||[2Jx|")
}

func TestFlatSensorThatInventsKeysIsCut(t *testing.T) {
	s := newStand(t)
	for i := range 200 {
		s.live("sensors/a/state", fmt.Sprintf(`{"n":%d,"k%[1]d":1,"text%[1]d":"x"}`, i))
	}
	r, _ := s.read("json:sensors/a")
	if values := s.values("json:sensors/a"); len(values) != 64 || values["n"] != 199 || r.Omitted["series"] < 100 || r.Omitted["series"] > 137 {
		t.Errorf("%d values are kept and %d omitted, and n is %g", len(values), r.Omitted["series"], values["n"])
	}
}

// Each line of the input is a topic, a space and a payload. A topic that begins with ! is retained.
func FuzzDialects(f *testing.F) {
	oneLine := strings.NewReplacer("\n", "").Replace
	f.Add("zigbee2mqtt/bridge/devices " + oneLine(zigbeeList("a", "1", someExposes)) + "\nzigbee2mqtt/a {\"interval\":1,\"last_seen\":1}\n!zigbee2mqtt/a/availability offline")
	f.Add(tasmotaConfig + " " + oneLine(tasmotaDescription("1", "%prefix%/%topic%/")) + "\ntele/plug/SENSOR {\"A\":{\"B\":[1]}}\nstat/plug/POWER ON")
	f.Add(`homeassistant/number/a/b/config {"~":"x","stat_t":"~/s","cmd_t":"~/c","val_tpl":"{{ (value_json.a|int)/2 }}","avty_t":"x/+",` + boiler + "}\nx/s {\"a\":1}")
	f.Add("shellies/shelly1-a/relay/0 on\n" + `a/events/rpc {"src":"shellypro-1","params":{"switch:0":{"output":true},"sys":{"available_updates":{}}}}`)
	f.Fuzz(func(t *testing.T, input string) {
		s := newStand(t)
		for line := range strings.SplitSeq(input, "\n") {
			topic, payload, _ := strings.Cut(line, " ")
			topic, retained := strings.CutPrefix(topic, "!")
			if !strings.ContainsAny(topic, "+#") {
				s.deliver(client.Message{Topic: topic, Payload: payload, Retained: retained})
			}
		}
		for _, filter := range s.filters {
			if !client.ValidFilter(filter) {
				t.Errorf("it subscribes to %q", filter)
			}
		}
		for _, key := range s.devices.Keys() {
			r, _ := s.read(key)
			for _, setting := range r.Inventory.GetSensor().GetSettings() {
				if s.set(key, setting.GetName()+"=1") == "" {
					t.Errorf("the setting %q gives neither a command nor an error", setting.GetName())
				}
			}
			s.update(key, "1", "")
		}
	})
}

func TestFlatMessageThatEndsLikeAStringOfC(t *testing.T) {
	s := newStand(t)
	s.live("sensors/a/state", `{"value":15,"failed":-Infinity,"model":"nano \" nan"}`+"\x00")
	same(t, "values", s.values("json:sensors/a"), map[string]float64{"value": 15})
	same(t, "about", s.about("json:sensors/a"), `a||nano " nan|`)
	same(t, "a command", s.set("json:sensors/a", `x={"y":nan}`), `sensors/a/set {"x":"{\"y\":nan}"}`)
}
