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

// Firmware is the version that sensors start with, and Older that of every fourth.
const Firmware, Older = "1.4.2", "1.3.0"

// Flags returns the command-line flags of a source that reads and updates these sensors.
func Flags() []string {
	return []string{"--topic", "sensors/+/state", "--update-topic", "sensors/+/update", "--update-payload", "{version}"}
}

// Broker is a connection to an MQTT broker.
type Broker interface {
	// Publish does not wait for the broker, and may be called from a subscriber.
	Publish(topic string, payload []byte)
	// Subscribe calls take for each message, from any goroutine.
	Subscribe(filter string, take func(topic string, payload []byte)) error
}

// Sensor is the state of one.
type Sensor struct {
	Name, Model, Firmware, Area string
	// Battery is in percent.
	Battery  int
	Settings map[string]any
	// A sensor that is Asleep neither reports nor hears. One that is Stubborn hears commands and
	// ignores them.
	Asleep, Stubborn bool
	// Sets and Updates count the commands that it has heard.
	Sets, Updates int
}

// Sensors are a number of them. The methods may be called from any goroutine.
type Sensors struct {
	broker Broker

	mu     sync.Mutex
	all    []*Sensor
	byName map[string]*Sensor
}

// Name returns the name of the sensor with an index: "s00001" for 0.
func Name(i int) string { return fmt.Sprintf("s%05d", i+1) }

// New makes count sensors that obey commands. They have reported nothing yet.
func New(broker Broker, count int) (*Sensors, error) {
	s := &Sensors{broker: broker, byName: map[string]*Sensor{}}
	areas := []string{"cellar", "office", "roof", "warehouse", "workshop"}
	models := []string{"Simulated thermometer", "Simulated climate sensor"}
	for i := range count {
		one := &Sensor{
			Name: Name(i), Model: models[i%len(models)], Firmware: Firmware, Area: areas[i%len(areas)], Battery: 100 - i*7%60,
			Settings: map[string]any{"interval": 30},
		}
		if i%4 == 3 {
			one.Firmware = Older
		}
		s.all = append(s.all, one)
		s.byName[one.Name] = one
	}
	if err := broker.Subscribe("sensors/+/set", s.obey); err != nil {
		return nil, err
	}
	return s, broker.Subscribe("sensors/+/update", s.obey)
}

// Run has each sensor report once in every interval, one after the other, until ctx ends.
func (s *Sensors) Run(ctx context.Context, every time.Duration) {
	const step = 10 * time.Millisecond
	for began, sent := time.Now(), 0; len(s.all) > 0 && retry.Pause(ctx, max(step, every/time.Duration(len(s.all)))); {
		for due := int(float64(len(s.all)) * float64(time.Since(began)) / float64(every)); sent < due; sent++ {
			s.Report(s.all[sent%len(s.all)].Name)
		}
	}
}

// Report has a sensor report now, unless it is asleep.
func (s *Sensors) Report(name string) {
	var payload []byte
	s.With(name, func(one *Sensor) {
		if !one.Asleep {
			payload = one.state(time.Now())
		}
	})
	if payload != nil {
		s.broker.Publish("sensors/"+name+"/state", payload)
	}
}

// With lets use read or change a sensor, if there is one of that name.
func (s *Sensors) With(name string, use func(*Sensor)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if one := s.byName[name]; one != nil {
		use(one)
	}
}

func (s *Sensors) obey(topic string, payload []byte) {
	name, command, _ := strings.Cut(strings.TrimPrefix(topic, "sensors/"), "/")
	s.With(name, func(one *Sensor) {
		switch {
		case one.Asleep:
		case command == "set":
			one.Sets++
			if !one.Stubborn {
				_ = json.Unmarshal(payload, &one.Settings) // a sensor ignores what it cannot read
			}
		default:
			one.Updates++
			if !one.Stubborn {
				one.Firmware = string(payload)
			}
		}
	})
	s.Report(name)
}

// state follows a wave of ten minutes, whose phase differs from sensor to sensor.
func (s *Sensor) state(now time.Time) []byte {
	wave := math.Sin(float64(now.Unix()%600)/600*2*math.Pi + float64(s.Battery))
	state := map[string]any{
		"model": s.Model, "firmware": s.Firmware, "area": s.Area, "battery": s.Battery,
		"temperature": math.Round(200+30*wave) / 10, "humidity": math.Round(45 - 8*wave),
	}
	maps.Copy(state, s.Settings)
	payload, _ := json.Marshal(state) // it has only what JSON has
	return payload
}
