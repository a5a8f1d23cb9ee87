package dialect

import (
	"fmt"
	"testing"
)

func TestAProbesErrorCodesAreNoTemperatures(t *testing.T) {
	for _, c := range []struct {
		key, name, topic, payload string
		fahrenheit                bool
	}{
		{tasmotaPlug, "ds18b20-1_temperature", "tele/plug/SENSOR", `{"DS18B20-1":{"Temperature":%.1f},"TempUnit":"C"}`, false},
		{tasmotaPlug, "ds18b20_temperature", "tele/plug/SENSOR", `{"DS18B20":{"Temperature":%.1f},"TempUnit":"F"}`, true},
		{"shelly:shelly1-1", "ext_temperature_0", "shellies/shelly1-1/ext_temperature/0", "%.1f", false},
		{plusKey, "temperature_100_tc", plusID + "/events/rpc", `{"src":"` + plusID + `","params":{"temperature:100":{"tC":%.1f}}}`, false},
	} {
		s := newStand(t)
		s.retained(tasmotaConfig, tasmotaDescription("13.1.0", "%prefix%/%topic%/"))
		var kept []float64
		for _, celsius := range []float64{85, 4, 85, 85, 4.5, -127, 5, 84, 85, 85, 86} {
			sent := celsius
			if c.fahrenheit {
				sent = celsius*1.8 + 32
			}
			s.live(c.topic, fmt.Sprintf(c.payload, sent))
			if _, has := s.values(c.key)[c.name]; has {
				kept = append(kept, celsius)
			}
		}
		same(t, c.name, kept, []float64{4, 4.5, 5, 84, 85, 85, 86})
	}
	s := newStand(t)
	s.live(plusID+"/events/rpc", plusEvent(plusID, `{"temperature":{"tC":85}}`))
	same(t, "another thermometer", s.values(plusKey), map[string]float64{"switch_0_temperature_tc": 85})
}
