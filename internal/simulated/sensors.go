package simulated

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"strings"
	"sync"
	"time"

	"warren/internal/retry"
)

// Firmware is the version that most sensors start with. Every fourth starts with OlderFirmware.
const Firmware, OlderFirmware = "1.4.2", "1.3.0"

// Flags returns the command-line flags of a source that reads and updates these sensors.
func Flags() []string {
	return []string{"--topic", "sensors/+/state", "--update-topic", "sensors/+/update", "--update-payload", "{version}"}
}

// Broker is a connection to an MQTT broker.
type Broker interface {
	// Publish sends a message without waiting for the broker. It may be called from a subscriber.
	Publish(topic string, payload []byte)
	// Subscribe calls onMessage for each message that matches filter, from any goroutine.
	Subscribe(filter string, onMessage func(topic string, payload []byte)) error
}

// Sensor is the state of one simulated sensor.
type Sensor struct {
	Name, Model, Firmware, Area string
	// Battery is in percent.
	Battery  int
	Settings map[string]any
	// A sensor that is Asleep neither reports nor receives commands. One that is Stubborn receives
	// commands and ignores them.
	Asleep, Stubborn bool
	// Sets and Updates count the set and update commands that the sensor has received.
	Sets, Updates int
}

// Sensors is a group of simulated sensors. Its methods may be called from any goroutine.
type Sensors struct {
	broker Broker

	mu     sync.Mutex
	all    []*Sensor
	byName map[string]*Sensor
}

// Name returns the name of the sensor with index i, such as "s00001" for 0.
func Name(i int) string { return fmt.Sprintf("s%05d", i+1) }

// New creates count sensors and subscribes them to their commands. They publish nothing until they
// get a command, or Run or Report is called.
func New(broker Broker, count int) (*Sensors, error) {
	s := &Sensors{broker: broker, byName: map[string]*Sensor{}}
	areas := []string{"cellar", "office", "roof", "warehouse", "workshop"}
	models := []string{"Simulated thermometer", "Simulated climate sensor"}

	for i := range count {
		sensor := &Sensor{
			Name: Name(i), Model: models[i%len(models)], Firmware: Firmware, Area: areas[i%len(areas)], Battery: 100 - i*7%60,
			Settings: map[string]any{"interval": 30},
		}
		if i%4 == 3 {
			sensor.Firmware = OlderFirmware
		}
		s.all = append(s.all, sensor)
		s.byName[sensor.Name] = sensor
	}

	if err := broker.Subscribe("sensors/+/set", s.applyCommand); err != nil {
		return nil, err
	}
	return s, broker.Subscribe("sensors/+/update", s.applyCommand)
}

// Run makes each sensor report once per interval until ctx ends. The reports are spread evenly over
// the interval.
func (s *Sensors) Run(ctx context.Context, interval time.Duration) {
	const minPause = 10 * time.Millisecond
	// After each pause, send the reports that have become due. due is how many should have been
	// sent since the beginning.
	for began, sent := time.Now(), 0; len(s.all) > 0 && retry.Pause(ctx, max(minPause, interval/time.Duration(len(s.all)))); {
		for due := int(float64(len(s.all)) * float64(time.Since(began)) / float64(interval)); sent < due; sent++ {
			s.Report(s.all[sent%len(s.all)].Name)
		}
	}
}

// Report publishes the named sensor's state now, unless the sensor is asleep.
func (s *Sensors) Report(name string) {
	var payload []byte
	s.With(name, func(sensor *Sensor) {
		if !sensor.Asleep {
			payload = sensor.encodeState(time.Now())
		}
	})
	if payload != nil {
		s.broker.Publish("sensors/"+name+"/state", payload)
	}
}

// With calls use with the named sensor, if it exists. use may read and change the sensor.
func (s *Sensors) With(name string, use func(*Sensor)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sensor := s.byName[name]; sensor != nil {
		use(sensor)
	}
}

func (s *Sensors) applyCommand(topic string, payload []byte) {
	name, command, _ := strings.Cut(strings.TrimPrefix(topic, "sensors/"), "/")
	s.With(name, func(sensor *Sensor) {
		switch {
		case sensor.Asleep:
		case command == "set":
			sensor.Sets++
			if !sensor.Stubborn {
				_ = json.Unmarshal(payload, &sensor.Settings) // a sensor ignores invalid JSON
			}
		default:
			sensor.Updates++
			if !sensor.Stubborn {
				sensor.Firmware = string(payload)
			}
		}
	})
	s.Report(name)
}

// encodeState returns the sensor's state as JSON. Temperature and humidity follow a sine wave with
// a period of ten minutes, whose phase differs from sensor to sensor.
func (s *Sensor) encodeState(now time.Time) []byte {
	wave := math.Sin(float64(now.Unix()%600)/600*2*math.Pi + float64(s.Battery))
	state := map[string]any{
		"model": s.Model, "firmware": s.Firmware, "area": s.Area, "battery": s.Battery,
		"temperature": math.Round(200+30*wave) / 10, "humidity": math.Round(45 - 8*wave),
	}
	maps.Copy(state, s.Settings)
	payload, _ := json.Marshal(state) // all values can be encoded
	return payload
}
