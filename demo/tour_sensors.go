package demo

import (
	"math"
	"strings"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/series"
	"warren/internal/retry"
	"warren/internal/simulated"
)

// tourBroker is the name of the bakery's broker, and so the end of each sensor's name.
const tourBroker = "bakehouse"

// namedSensor is a simulated sensor of the bakery, with the values around which it swings.
type namedSensor struct {
	name, area        string
	celsius, humidity float64
	batteryPercent    int
}

func namedSensors() []namedSensor {
	return []namedSensor{
		{"cold-room", "kitchen", 4, 78, 91},
		{"freezer", "kitchen", -19, 55, 64},
		{"dough-room", "kitchen", 29, 80, 88},
		{"flour-store", "cellar", 16, 52, 47},
		{"cake-counter", "shop", 6, 66, 73},
	}
}

// values returns what the sensor measures at a time. It is warmer while people open the doors.
func (s namedSensor) values(at time.Time) map[string]float64 {
	busy := activity(s.name, at)
	cycle := wave(s.name, at, 35*time.Minute)
	return map[string]float64{
		"temperature": math.Round(10*(s.celsius+1.5*busy+0.3*cycle)) / 10,
		"humidity":    math.Round(s.humidity - 5*busy - cycle),
	}
}

// key is how a poller tells the sensor from the others of its broker.
func (s namedSensor) key() string { return "json:sensors/" + s.name }

// series returns what a poller would have heard of the sensor at an earlier time.
func (s namedSensor) series(at time.Time) []*agentlessv1.Series {
	heard := []*agentlessv1.Series{{Name: series.Battery, Value: float64(s.batteryPercent) / 100}}
	for name, value := range s.values(at) {
		heard = append(heard, &agentlessv1.Series{Name: series.SensorValue, Labels: []string{"name", name}, Value: value})
	}
	return heard
}

// serveNamedSensors runs a broker with the bakery's sensors until the demo ends, and returns its URL.
func (d *Demo) serveNamedSensors() (string, error) {
	broker, url, err := d.serveBroker()
	if err != nil {
		return "", err
	}
	sensors, err := simulated.New(renamingBroker{broker}, len(namedSensors()))
	if err != nil {
		return "", err
	}
	d.group.Go(func() error {
		for retry.Pause(d.ctx, time.Second) {
			for i, named := range namedSensors() {
				sensors.With(simulated.Name(i), named.applyTo)
				sensors.Report(simulated.Name(i))
			}
		}
		return nil
	})
	return url, nil
}

// applyTo gives a simulated sensor the area and the present values of s. A sensor reports its
// settings in place of the values with the same names.
func (s namedSensor) applyTo(sensor *simulated.Sensor) {
	sensor.Area = s.area
	sensor.Battery = s.batteryPercent
	delete(sensor.Settings, "interval") // which the console would draw as a value
	for name, value := range s.values(time.Now()) {
		sensor.Settings[name] = value
	}
}

// renamingBroker puts the names of namedSensors into the topics, where package simulated has numbers.
type renamingBroker struct{ broker simulated.Broker }

func (b renamingBroker) Publish(topic string, payload []byte) {
	for i, s := range namedSensors() {
		topic = strings.Replace(topic, "/"+simulated.Name(i)+"/", "/"+s.name+"/", 1)
	}
	b.broker.Publish(topic, payload)
}

func (b renamingBroker) Subscribe(filter string, take func(string, []byte)) error {
	return b.broker.Subscribe(filter, func(topic string, payload []byte) {
		for i, s := range namedSensors() {
			topic = strings.Replace(topic, "/"+s.name+"/", "/"+simulated.Name(i)+"/", 1)
		}
		take(topic, payload)
	})
}
