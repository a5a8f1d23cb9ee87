package dialect

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func (s *stand) problems(key string) string {
	var texts []string
	for name := range s.values(key) {
		if text, is := strings.CutPrefix(name, "warren_device_problem "); is {
			texts = append(texts, text)
		}
	}
	slices.Sort(texts)
	return strings.Join(texts, "; ")
}

func TestShellyErrorsAreProblems(t *testing.T) {
	story(t, "later generations", func(t *testing.T, s *stand) {
		const both = "switch:0 reports overpower; temperature:100 reports read"
		s.live(plusID+"/online", "true")
		s.answer(plusID, `{"switch:0":{"errors":["overpower"]},"temperature:100":{"tC":null,"errors":["read"]},"em:0":{"errors":["no_load"]}}`, plusID)
		same(t, "in the status", s.problems(plusKey), both)
		s.live(plusID+"/events/rpc", plusEvent(plusID, `{"apower":0}`))
		same(t, "after another change", s.problems(plusKey), both)
		for _, none := range []string{"[]", "null"} {
			s.live(plusID+"/events/rpc", plusEvent(plusID, `{"errors":["overtemp","melting"]}`))
			same(t, "in a notification", s.problems(plusKey), "switch:0 reports melting; switch:0 reports overtemp; temperature:100 reports read")
			s.live(plusID+"/events/rpc", plusEvent(plusID, `{"errors":`+none+`}`))
			same(t, "after "+none, s.problems(plusKey), "temperature:100 reports read")
		}
		s.retained(plusID+"/status/switch:0", `{"errors":["overtemp"]}`)
		same(t, "after a retained status", s.problems(plusKey), "temperature:100 reports read")
		s.live(plusID+"/status/switch:0", `{"errors":["overpower"]}`)
		same(t, "in a component's status", s.problems(plusKey), both)
		s.live(plusID+"/status/switch:0", `{"output":true}`)
		same(t, "after a component's status without errors", s.problems(plusKey), "temperature:100 reports read")
		s.wait(statusInterval + 10*time.Second)
		s.answer(plusID, `{"switch:0":{"output":true}}`, plusID)
		same(t, "after a status without the component", s.problems(plusKey), "")
	})
	story(t, "the first generation", func(t *testing.T, s *stand) {
		const key, prefix = "shelly:shellyplug-s-1", "shellies/shellyplug-s-1/"
		const both = "relay_0 reports overpower; the device reports overtemperature"
		s.live(prefix+"relay/0", "on")
		s.live(prefix+"relay/0", "overpower")
		s.live(prefix+"overtemperature", "1")
		same(t, "on their topics", s.problems(key), both)
		on, known := s.values(key)["relay_0"]
		same(t, "whether the relay is known to be off", known && on == 0, true)
		s.live(prefix+"relay/0", "on")
		s.live(prefix+"overtemperature", "0")
		same(t, "afterwards", s.problems(key), "")
		s.live(prefix+"info", `{"relays":[{"ison":false,"overpower":true}],"overtemperature":true}`)
		same(t, "in its info", s.problems(key), both)
		for range 9 {
			time.Sleep(23 * time.Hour)
			s.live(prefix+"relay/0/power", "0")
		}
		same(t, "when they have not been repeated", s.problems(key), "")
	})
}
