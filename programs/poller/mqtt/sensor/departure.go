package sensor

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/poller/kind"
)

// departedRetention is how long the table remembers a sensor that has left. Controllers keep the
// sensor's desired settings and events for the same time.
const departedRetention = 30 * 24 * time.Hour

// The kinds of the events for a sensor that leaves or returns.
const (
	sensorLeft     = "sensor.left"
	sensorReturned = "sensor.returned"
)

// Leave takes a sensor off all lists because its description has gone from the broker. The
// description may have been deleted by accident, so the sensor keeps its desired settings in case
// it is claimed again.
func (t *Table) Leave(key string) {
	s := t.sensors[key]
	if s == nil {
		return
	}

	s.events = append(s.events, &fleetv1.Event{Kind: sensorLeft, Summary: "left: its description has gone from the broker"})
	if len(t.newDepartureNames) < maxEvents {
		t.newDepartureNames = append(t.newDepartureNames, cmp.Or(s.Fact(Name), key))
	}
	t.newDepartures++

	t.moveToDeparted(s)
	t.devices.Leave(key)
	t.devices.PollAgain()
}

// TakeEvents returns the source's own events, which say that sensors have left. It returns each
// event only once.
func (t *Table) TakeEvents() []*fleetv1.Event {
	var events []*fleetv1.Event
	for _, name := range t.newDepartureNames {
		summary := fmt.Sprintf("%.100s has left; its settings and events are kept for 30 days", name)
		events = append(events, &fleetv1.Event{Kind: sensorLeft, Subject: name, Summary: kind.Text(summary)})
	}
	if more := t.newDepartures - len(t.newDepartureNames); more > 0 {
		events = append(events, &fleetv1.Event{Kind: sensorLeft, Summary: fmt.Sprintf("%d more sensors have left", more)})
	}

	t.newDepartureNames = nil
	t.newDepartures = 0
	return events
}

// moveToDeparted moves a sensor from t.sensors to t.departed.
func (t *Table) moveToDeparted(s *Sensor) {
	t.unlistSensor(s)
	s.leftAt = time.Now()
	if len(t.departed) < t.maxSensors { // Beyond the limit, only the controllers remember the sensor.
		t.departed[s.key] = s
	}
}

// resetForReturn prepares a sensor that had left to be described anew by its dialect.
func (s *Sensor) resetForReturn() {
	s.claimed = false
	s.seenLive = false
	s.unconfirmed = true
	s.expireAllButBattery()
	s.waitingSince = time.Now()
	s.downtimeAtWaitStart = s.table.totalDowntime()
	s.addReturnEvent()
}

func (s *Sensor) addReturnEvent() {
	s.events = s.events[:min(len(s.events), maxEvents)]
	s.events = append(s.events, &fleetv1.Event{Kind: sensorReturned, Summary: "returned after it had left"})
	s.notifyChanged()
}

// recallDeparted merges a controller's record of a sensor that has left. The sensor may have
// returned in the meantime.
func (t *Table) recallDeparted(key string, record *fleetv1.Sensor) {
	s := cmp.Or(t.sensors[key], t.departed[key])
	switch {
	// This poller has never known the sensor, so it only keeps the desired settings in case the
	// sensor returns.
	case s == nil:
		s = &Sensor{table: t, key: strings.Clone(key)}
		t.moveToDeparted(s)
	case s.isListed() && !s.claimed: // Only an earlier call of Recall has listed the sensor.
		t.moveToDeparted(s)
		t.devices.Leave(key)
	case s.leftAt.IsZero(): // The sensor has returned, and this poller did not know that it had left.
		s.leftAt = time.Now()
		s.addReturnEvent()
	}

	for _, recalledSetting := range record.GetSettings() {
		s.recallSetting(recalledSetting)
	}
}

// pruneDeparted forgets the sensors that left more than departedRetention ago.
func (t *Table) pruneDeparted(now time.Time) {
	maps.DeleteFunc(t.departed, func(_ string, s *Sensor) bool { return now.Sub(s.leftAt) > departedRetention })
}

// InheritSettings copies the desired settings from earlier, which is the same device under its
// previous key.
func (s *Sensor) InheritSettings(earlier *Sensor) {
	for _, set := range earlier.settings {
		s.recallSetting(&fleetv1.Setting{Name: set.name, Desired: set.desired, Asked: set.desiredAtMs})
	}
}
