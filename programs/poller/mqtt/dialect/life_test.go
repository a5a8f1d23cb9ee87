package dialect

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidwall/gjson"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
)

const (
	bridgeState, bridgeOnline = "zigbee2mqtt/bridge/state", `{"state":"online"}`
	lampExposes               = `[{"type":"light","features":[{"type":"binary","property":"state","access":7,"value_on":"ON","value_off":"OFF"}]}]`
	plusID, plusKey           = "shellyplus1pm-a1", "shelly:shellyplus1pm-a1"
	pastAnyLimit              = 27 * time.Hour
)

// story runs a test on a clock of its own.
func story(t *testing.T, name string, tell func(*testing.T, *stand)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { tell(t, newStand(t)) })
	})
}

// wait lets time pass as it does for a poller that listens.
func (s *stand) wait(d time.Duration) {
	step := max(time.Second, d/1000)
	for ; d > 0; d -= step {
		time.Sleep(step)
		s.Sweep()
		s.take()
	}
}

func (s *stand) bridge(exposes string) {
	s.retained(bridgeState, bridgeOnline)
	s.retained("zigbee2mqtt/bridge/devices", zigbeeList("a", "1.0", exposes))
}

func plusEvent(id, status string) string {
	return fmt.Sprintf(`{"src":%q,"method":"NotifyStatus","params":{"switch:0":%s}}`, id, status)
}

// answer has Shelly devices answer the calls so far on a prefix. Each is called as its ID ends.
func (s *stand) answer(prefix, status string, ids ...string) {
	asked := s.asked
	s.asked = nil
	for _, question := range asked {
		call, ours := strings.CutPrefix(question, prefix+"/rpc ")
		for _, id := range ids {
			results := map[string]string{
				"Shelly.GetDeviceInfo": fmt.Sprintf(`{"id":%q,"name":%q,"model":"SNSW"}`, id, id[len(id)-2:]),
				"Shelly.GetStatus":     status,
			}
			if result := results[gjson.Get(call, "method").Str]; ours && result != "" {
				s.live(gjson.Get(call, "src").Str+"/rpc", fmt.Sprintf(`{"id":%s,"src":%q,"result":%s}`, gjson.Get(call, "id").Raw, id, result))
			}
		}
	}
}

func TestNoStateOverridesTheOfflineOfABridge(t *testing.T) {
	story(t, "Zigbee2MQTT", func(t *testing.T, s *stand) {
		s.bridge(someExposes)
		s.retained("zigbee2mqtt/a/availability", "online")
		s.live("zigbee2mqtt/a", `{"temperature":-19}`)
		s.live("zigbee2mqtt/a/availability", "offline")
		s.live(bridgeState, bridgeOnline)
		for _, state := range []string{`{"temperature":-19}`, `{"temperature":-19,"state":"ON"}`, `{"temperature":-18}`} {
			s.live("zigbee2mqtt/a", state)
			same(t, "after "+state, s.state(zigbeeSensor), offline)
			s.wait(2 * time.Minute)
		}
		s.live("zigbee2mqtt/a", `{"temperature":-5}`)
		s.live("zigbee2mqtt/a/availability", "online")
		same(t, "a state just before it is available", s.values(zigbeeSensor), map[string]float64{"temperature": -5})
	})
	story(t, "Home Assistant", func(t *testing.T, s *stand) {
		s.retained("homeassistant/sensor/a/t/config", `{"stat_t":"gw/a","avty_t":"gw/a/status","dev":{"ids":"a"}}`)
		s.live("gw/a", "-19")
		s.live("gw/a/status", "offline")
		s.live("gw/a", "-19")
		same(t, "state", s.state("ha:a"), offline)
		s.wait(time.Minute)
		s.live("gw/a/status", "online")
		same(t, "values from before", s.values("ha:a"), map[string]float64{})
		s.live("gw/a/status", "offline")
		s.live("gw/a", "-5")
		s.live("gw/a/status", "online")
		same(t, "a state just before it is available", s.values("ha:a"), map[string]float64{"t": -5})
		s.retained("gw/a/status", "offline")
		same(t, "when its subscription comes after the state", s.state("ha:a"), offline)
		s.connect()
		s.live("gw/a", "-4")
		same(t, "when its online may have been missed", s.state("ha:a"), online)
	})
}

func TestCachedStateIsNoSignOfLife(t *testing.T) {
	const last = `{"temperature":-19,"linkquality":80,"action":"single"}`
	for name, repeat := range map[string]func(*stand){
		"the bridge restarts": func(s *stand) {
			s.live(bridgeState, "offline")
			s.live(bridgeState, bridgeOnline)
			s.live("zigbee2mqtt/a", `{"humidity":null,"temperature":-19}`)
		},
		"the bridge says again that it is online": func(s *stand) {
			s.live(bridgeState, bridgeOnline)
			s.live("zigbee2mqtt/a", `{"temperature":-19,"linkquality":76}`)
		},
		"Home Assistant starts": func(s *stand) {
			s.live("homeassistant/status", "online")
			s.wait(30 * time.Second)
			s.live("zigbee2mqtt/a", `{"temperature":-19,"linkquality":80,"update":{"state":"idle"}}`)
		},
	} {
		story(t, name, func(t *testing.T, s *stand) {
			s.bridge(someExposes)
			s.live("zigbee2mqtt/a", last)
			heard := time.Now()
			s.wait(time.Hour)
			repeat(s)
			same(t, "last heard", s.Get(zigbeeSensor).LastHeard(), heard)
			s.wait(pastAnyLimit)
			repeat(s)
			same(t, "when it is silent", s.state(zigbeeSensor), offline)
			s.live("zigbee2mqtt/a", `{"temperature":-18}`)
			same(t, "after a new value", s.state(zigbeeSensor), online)
		})
	}
	story(t, "a sensor whose value is steady stays online", func(t *testing.T, s *stand) {
		s.bridge(someExposes)
		for range 30 {
			s.live("zigbee2mqtt/a", `{"temperature":-19}`)
			time.Sleep(time.Hour)
			same(t, "state", s.state(zigbeeSensor), online)
		}
	})
	story(t, "commands to its group", func(t *testing.T, s *stand) {
		s.bridge(lampExposes)
		s.retained("zigbee2mqtt/bridge/groups", `[{"friendly_name":"hall","members":[{"ieee_address":"0x01","endpoint":1}]}]`)
		for i := range 30 {
			s.live("zigbee2mqtt/a", fmt.Sprintf(`{"state":%q,"linkquality":80}`, []string{"ON", "OFF"}[i%2]))
			time.Sleep(time.Hour)
		}
		same(t, "state", s.state(zigbeeSensor), offline)
		s.live("zigbee2mqtt/a", `{"state":"ON","linkquality":60}`)
		same(t, "when the bridge has heard it", s.state(zigbeeSensor), online)
	})
	story(t, "a gateway with Home Assistant's discovery", func(t *testing.T, s *stand) {
		for _, id := range []string{"a", "b"} {
			s.retained("homeassistant/sensor/"+id+"/t/config", `{"stat_t":"gw/`+id+`","avty_t":"gw/status","dev":{"ids":"`+id+`"}}`)
		}
		s.live("gw/a", "-19")
		s.wait(pastAnyLimit)
		s.live("gw/status", "offline")
		s.live("gw/status", "online")
		s.live("gw/a", "-19")
		same(t, "after the gateway's start", s.state("ha:a"), offline)
		s.wait(time.Hour)
		s.live("homeassistant/status", "online")
		s.live("gw/a", "-19")
		same(t, "after Home Assistant's start", s.state("ha:a"), offline)
		s.wait(time.Hour)
		s.live("gw/a", "-19")
		same(t, "later", s.state("ha:a"), online)
	})
}

func TestRetainedMessageThatABrokerForwardsAgainRevivesNobody(t *testing.T) {
	for key, message := range map[string][2]string{
		"json:sensors/a":   {"sensors/a/state", `{"t":7}`},
		tasmotaPlug:        {"tele/plug/LWT", "Online"},
		"shelly:shelly1-a": {"shellies/shelly1-a/relay/0", "on"},
		"ha:a":             {"a/t", "7"},
	} {
		story(t, key, func(t *testing.T, s *stand) {
			s.retained(tasmotaConfig, tasmotaDescription("13.1.0", "%prefix%/%topic%/"))
			s.retained("homeassistant/sensor/a/t/config", `{"stat_t":"a/t","dev":{"ids":"a"}}`)
			s.retained(message[0], message[1])
			for range 2 {
				s.wait(pastAnyLimit)
				s.live(message[0], message[1])
				same(t, "state", s.state(key), offline)
			}
			s.wait(time.Minute)
			s.live(message[0], message[1])
			same(t, "when it goes on sending that", s.state(key), online)
		})
	}
}

func TestLastWillThatWasNeverSentKeepsNobodyOnline(t *testing.T) {
	for key, report := range map[string]func(*stand){
		plusKey:            func(s *stand) { s.live(plusID+"/events/rpc", plusEvent(plusID, `{"apower":120.5}`)) },
		"shelly:shelly1-a": func(s *stand) { s.live("shellies/shelly1-a/relay/0", "on") },
		tasmotaPlug:        func(s *stand) { s.live("tele/plug/STATE", `{"POWER":"ON"}`) },
		"ha:a":             func(s *stand) { s.live("a/relay", "ON") },
		zigbeeSensor:       func(s *stand) { s.live("zigbee2mqtt/a", `{"temperature":1}`) },
	} {
		story(t, key, func(t *testing.T, s *stand) {
			stored := func() {
				s.bridge(someExposes)
				s.retained("zigbee2mqtt/a/availability", "online")
				s.retained(plusID+"/online", "true")
				s.retained("shellies/shelly1-a/online", "true")
				s.retained(tasmotaConfig, tasmotaDescription("13.1.0", "%prefix%/%topic%/"))
				s.retained("tele/plug/LWT", "Online")
				s.retained("homeassistant/switch/a/relay/config", `{"stat_t":"a/relay","avty_t":"a/status","dev":{"ids":"a"}}`)
				s.retained("a/status", "online")
			}
			stored()
			report(s)
			s.wait(400 * time.Second)
			same(t, "while the broker runs", s.state(key), online)
			s.connect()
			stored()
			s.wait(400 * time.Second)
			same(t, "after its restart", s.state(key), unknown)
			report(s)
			same(t, "when it is heard", s.state(key), online)
		})
	}
	story(t, "a bridge that is heard answers for its devices", func(t *testing.T, s *stand) {
		s.bridge(someExposes)
		s.retained("zigbee2mqtt/a/availability", "online")
		s.live("zigbee2mqtt/a", `{"temperature":1}`)
		s.connect()
		s.live(bridgeState, bridgeOnline)
		same(t, "state", s.state(zigbeeSensor), online)
	})
	story(t, "the poller has restarted too", func(t *testing.T, s *stand) {
		inventory := &fleetv1.Inventory{Origin: &fleetv1.Origin{Key: plusKey}, Sensor: &fleetv1.Sensor{Dialect: "shelly"}}
		s.Recall(&agentlessv1.KnownDevice{Inventory: inventory, QuietMs: new(uint64(60_000))})
		same(t, "state", s.state(plusKey), unknown)
	})
}

func TestShellyThatStopsAnsweringIsOffline(t *testing.T) {
	const status = `{"switch:0":{"id":0,"apower":120.5}}`
	for name, end := range map[string]func(*stand){"by itself": func(*stand) {}, "with its broker": (*stand).connect} {
		story(t, name, func(t *testing.T, s *stand) {
			s.live(plusID+"/online", "true")
			for range 60 {
				s.answer(plusID, status, plusID)
				s.wait(20 * time.Second)
				same(t, "while it answers", s.values(plusKey), map[string]float64{"switch_0_apower": 120.5})
			}
			end(s)
			s.wait(6 * time.Minute)
			same(t, "state", s.state(plusKey), offline)
			s.answer(plusID, status, plusID)
			same(t, "when it answers again", s.state(plusKey), online)
		})
	}
}
