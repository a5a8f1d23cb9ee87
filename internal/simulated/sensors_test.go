package simulated_test

import (
	"strings"
	"testing"

	"warren/internal/simulated"
	"warren/internal/testing/mqtttest"
	"warren/internal/testing/waittest"
)

func TestSensorsObeyThroughARealBroker(t *testing.T) {
	broker := mqtttest.Start(t)
	sensors, err := simulated.New(broker.Client(t), 2)
	if err != nil {
		t.Fatal(err)
	}
	sensors.With("s00002", func(s *simulated.Sensor) { s.Stubborn = true })
	person, heard := broker.Client(t), make(chan string, 1)
	if err := person.Subscribe("sensors/+/state", func(_ string, payload []byte) { heard <- string(payload) }); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ topic, command, want string }{
		{"sensors/s00001/set", `{"interval":60}`, `"interval":60`},
		{"sensors/s00001/update", "2.0", `"firmware":"2.0"`},
		{"sensors/s00002/update", "2.0", `"firmware":"1.4.2"`},
	} {
		person.Publish(c.topic, []byte(c.command))
		if got := waittest.Next(t, "a report", heard); !strings.Contains(got, c.want) {
			t.Errorf("after %s on %s the sensor reports %s, want %s", c.command, c.topic, got, c.want)
		}
	}
}
